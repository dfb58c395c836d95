import type { Suggestion } from '../../../admin/cluster/api.ts';
import type { MemberSet } from '../../../backend/distributed/members/members.ts';
import type { Membership } from '../../../backend/distributed/ports.ts';
import { abortable } from '../../../base/async/waiting.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import type { OwnDisks } from '../../disks/own_disks.ts';
import { formatGate } from '../../history/format_gate.ts';
import type { ProcessContext } from '../../process/context.ts';
import { domainNodes } from '../../status/tolerance.ts';
import type { ConnectedDatabase } from '../../database/databases.ts';
import { ReplicaHost } from './replica_host.ts';
import { ReplicaMover, type MoverOptions } from './replica_mover.ts';

interface MoveSources extends Pick<MoverOptions, 'state' | 'directories' | 'failedDisks'> {
  readonly database: ConnectedDatabase;
  readonly disks: OwnDisks;
  readonly members: () => MemberSet;
  readonly nodes: Membership;
  /** Whether the metadata may be outdated. A replica that is away may then have the newer state, and must stay. */
  readonly mustWait: () => boolean;
}

export interface Moves extends Pick<ReplicaMover, 'vacate' | 'isUnderWay'> {
  readonly suggestions: () => Promise<readonly Suggestion[]>;
}

const retryMs = 2000;
const turnOn: Suggestion = {
  problem: 'no other disk takes over a database replica whose disk fails',
  remedy: "to let replicas move, run 's3d admin config set metadata.move_replicas=true'",
};

/** Moves replicas to this process's disks until it stops. Returns undefined with PostgreSQL, which has none. */
export function startMoves(context: ProcessContext, sources: MoveSources): Moves | undefined {
  const { settings, logger, shutdown, clock } = context;
  const { state, database, disks, directories, failedDisks } = sources;
  const { control } = database;
  if (control === undefined) return undefined;
  const idsOf = (all: readonly { readonly id: number }[]): number[] => all.map(({ id }) => id);
  const mover = new ReplicaMover({
    ...{ state, directories, failedDisks, logger },
    host: new ReplicaHost(context, disks),
    statuses: () => control.answers(),
    post: (slot, path, body) => control.post(slot, path, body),
    nodes: () => domainNodes(sources.members()),
    // Without this setting, the operator places the replicas.
    growth: () => (settings.current.metadata.move_replicas ? sources.members().growth : undefined),
    nodesUp: () => idsOf(sources.nodes().filter((node) => node.state() === 'up')),
    slots: () => ({ own: idsOf(context.roles.dbs), configured: idsOf(context.config.db) }),
    settings: () => settings.current,
    monotonicMs: () => performance.now(),
    requireFormat: formatGate(state, clock),
  });
  let lastFailure: string | undefined;
  const loop = new WorkLoop({
    name: 'the moves of replicas',
    turn: async (signal) => (sources.mustWait() ? retryMs : abortable(signal, () => mover.turn())),
    failed: (error) => {
      // Other parts report a database that is away.
      const isNews = !(error instanceof UnavailableError) && String(error) !== lastFailure;
      logger[isNews ? 'warn' : 'debug']({ err: error }, 'a step of a replica move failed; will retry');
      lastFailure = String(error);
      return retryMs;
    },
  });
  disks.onChange(() => loop.wake());
  settings.onChange(() => loop.wake(), loop.signal);
  shutdown.add('moves of replicas', () => loop.close());
  loop.start();
  return {
    vacate: (slot, options) => mover.vacate(slot, options).finally(() => loop.wake()),
    isUnderWay: async () => !sources.mustWait() && mover.isUnderWay(),
    suggestions: async () => {
      const voters = database.replicas().filter(({ readReplica }) => readReplica !== true).length;
      const couldMove = voters >= 3 && sources.nodes().length > voters;
      return [...mover.notes, ...(couldMove && !settings.current.metadata.move_replicas ? [turnOn] : [])];
    },
  };
}
