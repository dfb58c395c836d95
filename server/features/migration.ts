import { unread, type Problem } from '../../admin/cluster/verdict.ts';
import type { MigrationPorts } from '../../control/move_in/ports.ts';
import { migrationRoutes } from '../../admin/migration/routes.ts';
import { formerFilesRow } from '../../backend/distributed/former_files.ts';
import { sseFor } from '../../backend/engine/content/protection.ts';
import { migrationUses, type MigrationStatus } from '../../backend/migration/control.ts';
import type { Freeing } from '../../backend/migration/disks/freeing.ts';
import { idleRulesNote } from '../../backend/migration/held_rules.ts';
import { recordChange } from '../../backend/migration/tombstones.ts';
import { MigrationWorker } from '../../backend/migration/worker.ts';
import { disksRemote } from '../../backend/remotes/remote.ts';
import { userNotesInForce } from '../../control/move_in/user_notes.ts';
import { counted } from '../../base/text/counted.ts';
import { sharedReading } from '../metrics/reading.ts';
import { healthReading, type Feature, type FeatureGateway } from './feature.ts';
import { diskPartsOf, disksViewOf, exposureWarnings, moveInAtStart, openFreeing } from './minio_disks.ts';
import { movedPolicyNotes } from './policy_warnings.ts';

/** Moves buckets in from other stores. */
export const migration: Feature<MigrationWorker, Freeing | undefined> = {
  observer:
    ({ state }) =>
    (change) =>
      recordChange(change, state.timeMs()),
  worker: (engine, { context }) => new MigrationWorker(engine, diskPartsOf(engine, context)),
  open: openFreeing,
  warnings: (gateway) => {
    const { worker, engine } = gateway;
    const read = sharedReading(
      () => Promise.all([worker.control.list(), disksViewOf(gateway), formerFilesRow.read(engine.state)]),
      healthReading,
    );
    const ofProgress = async (): Promise<readonly Problem[]> => {
      const [statuses, disks, formerFiles] = (await read()) ?? [];
      if (statuses === undefined) return [unread('the state of migrations')];
      const others = [...(disks?.warnings ?? [])];
      if (formerFiles !== undefined && gateway.context.settings.code.parity > 0)
        others.push(...recodeWarnings(statuses));
      const stuck = statuses.filter(({ error, isPaused }) => error !== undefined && !isPaused);
      if (stuck.length === 0) return others;
      return [
        `the migration of ${counted(stuck.length, 'bucket')} does not advance; see 's3d admin migrate status'`,
        ...others,
      ];
    };
    // Good news about shards must not be old.
    const readShards = sharedReading(() => exposureWarnings(gateway), {
      ...healthReading,
      keepMs: () => 500,
    });
    const ofShards = async (): Promise<Problem[]> =>
      (await readShards()) ?? [unread("the state of MinIO's shards")];
    return async () => (await Promise.all([ofProgress(), ofShards()])).flat();
  },
  suggestions: (gateway) => {
    const { worker, engine } = gateway;
    const readDisks = sharedReading(() => disksViewOf(gateway), { waitMs: 1000 });
    const readStatuses = sharedReading(() => worker.control.list(), healthReading);
    const ofPolicies = movedPolicyNotes(engine);
    return async () => {
      const [disks, statuses = [], policies] = await Promise.all([
        readDisks(),
        engine.dialect().rulesOfMovingBucket ? readStatuses() : [],
        ofPolicies(),
      ]);
      const idle = statuses.filter(({ remote, showsIdleRules }) => showsIdleRules && remote !== disksRemote);
      return [
        ...(disks?.steps ?? []).map(({ problem, remedy }) => ({ problem, remedy })),
        ...(idle.length === 0 ? [] : [idleRulesNote(counted(idle.length, 'bucket'))]),
        ...policies,
      ];
    };
  },
  prepare: ({ s3 }, gateway) =>
    moveInAtStart(gateway, { s3, directory: gateway.identities.directory, ...portsOf(gateway) }),
  routes: (admin, gateway) =>
    migrationRoutes(admin, {
      ...portsOf(gateway),
      viewDisks: async () => {
        const view = await disksViewOf(gateway);
        const store = { users: gateway.state, dialect: gateway.engine.dialect() };
        return view && { ...view, notes: await userNotesInForce(view.notes, store) };
      },
      freeing: gateway.part,
      source: gateway.remotes.disks,
    }),
  remoteUses: migrationUses,
};

/** The recoder leaves a migrating bucket alone, and nothing finishes a migration by itself. */
function recodeWarnings(statuses: readonly MigrationStatus[]): string[] {
  const open = statuses.filter(({ state }) => state !== 'finished');
  if (open.length === 0) return [];
  const resume = open.some(({ isPaused }) => isPaused) ? "'s3d admin migrate resume', and then " : '';
  return [
    `objects from the time when the store had one disk get parity only after the migration of ${counted(open.length, 'bucket')} is finished; run ${resume}'s3d admin migrate finish -wait'`,
  ];
}

function portsOf({ worker, engine }: FeatureGateway<MigrationWorker>): MigrationPorts {
  return {
    control: worker.control,
    remotes: engine.remotes,
    checkEncryption: (encryption, owner) => void sseFor(engine, encryption, owner),
  };
}
