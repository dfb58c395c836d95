import { unread, type Problem } from '../../admin/cluster/verdict.ts';
import { migrationRoutes } from '../../admin/migration/routes.ts';
import { sseFor } from '../../backend/engine/content/protection.ts';
import { migrationUses } from '../../backend/migration/control.ts';
import { recordChange } from '../../backend/migration/tombstones.ts';
import { MigrationWorker } from '../../backend/migration/worker.ts';
import { counted } from '../../base/text/counted.ts';
import { sharedReading } from '../metrics/reading.ts';
import { healthReading, type Feature } from './feature.ts';
import { policyWarnings } from './policy_warnings.ts';

/** Moves buckets in from other stores. */
export const migration: Feature<MigrationWorker> = {
  observer: () => recordChange,
  worker: (engine) => new MigrationWorker(engine),
  warnings: ({ worker, engine }) => {
    const read = sharedReading(() => worker.control.list(), healthReading);
    const ofProgress = async (): Promise<Problem[]> => {
      const statuses = await read();
      if (statuses === undefined) return [unread('the state of migrations')];
      const stuck = statuses.filter(({ error, isPaused }) => error !== undefined && !isPaused);
      if (stuck.length === 0) return [];
      return [
        `the migration of ${counted(stuck.length, 'bucket')} does not advance; see 's3d admin migrate status'`,
      ];
    };
    const ofPolicies = policyWarnings(engine);
    return async () => (await Promise.all([ofProgress(), ofPolicies()])).flat();
  },
  routes: (admin, { worker, engine }) =>
    migrationRoutes(admin, {
      control: worker.control,
      remotes: engine.remotes,
      checkEncryption: (encryption) => void sseFor(engine, encryption),
    }),
  remoteUses: migrationUses,
};
