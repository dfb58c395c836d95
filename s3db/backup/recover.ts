import { randomBytes } from 'node:crypto';
import { UsageOfDirectoryError } from '../driver/driver_errors.ts';
import { decodeCommand, encodeBatch, encodeBatchCommand } from '../wire/command.ts';
import { encodeConfiguration, latestConfiguration } from '../raft/configuration_codec.ts';
import type { LogEnd } from '../raft/return_check.ts';
import type { Entry } from '../raft/types.ts';
import { openUndamaged, type ReplicaFiles, type StartingPoint } from '../replica/replica_files.ts';
import { mintIdentity, saveIdentity } from '../replica/replica_identity.ts';
import { mintRequestId } from '../request_id.ts';
import { auditHalted } from './restore.ts';
import { noteDamage } from '../replica/set_aside.ts';

/** State of a stopped replica, for choosing the one to recover the cluster from. */
export interface Survivor {
  readonly slot: number;
  readonly directory: string;
  readonly clusterId: string;
  readonly term: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** Highest index that this replica knows to be committed. Later entries of its log may be committed too. */
  readonly commit: number;
  /**
   * Time of the last write in milliseconds since 1970, by the clock of the leader at that time; 0 if there was none.
   */
  readonly lastWriteMs: number;
  readonly voters: number;
  /** Whether the replica is a learner, such as a read replica, which does not count for a majority. */
  readonly isLearner: boolean;
}

/**
 * Inspects the directory of a replica, whose process must be stopped.
 * @throws Error if the directory is in use, damaged, or does not belong to a replica
 */
export async function inspectReplica(directory: string, slot: number): Promise<Survivor> {
  return withReplica(directory, slot, async (files, start, clusterId) =>
    survivorOf(files, { start, directory, clusterId }),
  );
}

/** Describes a replica that `withReplica` has opened. */
export function survivorOf(
  files: ReplicaFiles,
  { start, ...place }: Pick<Survivor, 'directory' | 'clusterId'> & { readonly start: StartingPoint },
): Survivor {
  const last = start.log.entries.at(-1) ?? start.log.snapshot;
  return {
    ...place,
    slot: files.identity.slot,
    term: start.hardState.term,
    lastIndex: last.index,
    lastTerm: last.term,
    commit: Math.max(start.hardState.commit, files.state.applied.index),
    lastWriteMs: lastWriteMs(files, start),
    voters: latestConfiguration(start.log).voters.length,
    isLearner: latestConfiguration(start.log).learners.includes(files.identity.replicaId),
  };
}

/** Returns the replica with the most up-to-date log, by the rule that voters use for candidates (paper 5.4.1). */
export function mostAdvanced<T extends LogEnd>(survivors: readonly T[]): T | undefined {
  return survivors.toSorted((a, b) => b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex)[0];
}

/**
 * Makes a replica the only voter of a new cluster. The new cluster starts with everything in the replica's log,
 * committed or not, because the majority that would know is lost for good. The cluster and the replica get new IDs. So
 * a replica of the old cluster that comes back cannot vote here; it quarantines its data. The caller must make sure
 * that the operator really wants this.
 */
export async function recoverFrom(survivor: Survivor, nowMs: number): Promise<void> {
  const { directory, slot } = survivor;
  await withReplica(directory, slot, async ({ storage, identity }, start, clusterId) => {
    const last = start.log.entries.at(-1) ?? start.log.snapshot;
    const { replicaId } = mintIdentity(slot);
    const { voters, learners, removed } = latestConfiguration(start.log);
    const configuration = {
      voters: [replicaId],
      learners: [],
      removed: [...removed, ...voters, ...learners],
    };
    const term = start.hardState.term + 1;
    // Log time continues from where it was, whatever this machine's clock shows.
    const timestampMs = survivor.lastWriteMs === 0 ? nowMs : survivor.lastWriteMs;
    const halt = encodeBatchCommand({
      timestampMs,
      requestId: mintRequestId(timestampMs),
      body: encodeBatch({ conditions: [], operations: [auditHalted] }),
    });
    const entries: Entry[] = [
      { term, index: last.index + 1, type: 'config', data: encodeConfiguration(configuration) },
      { term, index: last.index + 2, type: 'command', data: halt },
    ];
    // Write the log first. If a crash follows, the old replica ID is not a voter in this log, and the recovery can be
    // repeated.
    await storage.append({ hardState: { term, vote: replicaId, commit: start.hardState.commit }, entries });
    const self = { slot, replicaId };
    const former = [...(identity.cluster?.former ?? []), clusterId];
    const cluster = { id: randomBytes(16).toString('hex'), founders: [self], former };
    await saveIdentity(directory, { ...identity, replicaId, cluster, members: [self], setAside: undefined });
  });
}

/**
 * Makes another survivor join the new cluster: marks its data as damaged, so that its next start quarantines the data
 * and begins with an empty replica.
 */
export async function supersede(survivor: Survivor, by: Survivor, nowMs: number): Promise<void> {
  await noteDamage(survivor.directory, `a new cluster was made from db ${by.slot}, which has more`, nowMs);
}

/** Opens the directory of a stopped replica for as long as `run` takes. */
export async function withReplica<T>(
  directory: string,
  slot: number,
  run: (files: ReplicaFiles, start: StartingPoint, clusterId: string) => Promise<T>,
): Promise<T> {
  const files = await openUndamaged(directory, slot);
  try {
    const { start, identity } = files;
    if (start === undefined || identity.cluster === undefined) {
      throw new UsageOfDirectoryError(`${directory}: this replica belongs to no cluster yet`);
    }
    return await run(files, start, identity.cluster.id);
  } finally {
    await files.state.close();
    await files.storage.close();
  }
}

function lastWriteMs({ state }: ReplicaFiles, { log }: StartingPoint): number {
  const command = log.entries.findLast((entry) => entry.type === 'command');
  const loggedMs = command === undefined ? 0 : decodeCommand(command.data).timestampMs;
  return Math.max(loggedMs, state.applied.logTimeMs);
}
