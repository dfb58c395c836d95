import { auditHaltedKey, lineageKey, summarizeLineage } from '../../backend/state/lineage.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { survivorOf, withReplica, type Survivor } from '../../s3db/backup/recover.ts';
import { reasonOfOutdated } from '../../s3db/backup/restore.ts';
import { readGivenUp } from '../../s3db/cluster/log_comparison.ts';
import type { Operation } from '../../s3db/database.ts';
import { bytesEqual } from '../../s3db/key_bytes.ts';
import { latestConfiguration } from '../../s3db/raft/configuration_codec.ts';
import type { KnownPosition } from '../../s3db/raft/peer_memory.ts';
import type { Entry } from '../../s3db/raft/types.ts';
import { PeerMemoryFile } from '../../s3db/replica/peer_memory_file.ts';
import { replacedCopies } from '../../s3db/replica/set_aside.ts';
import { clockOffsetIn } from '../../s3db/time/clock_marks.ts';
import { commandForms } from '../../s3db/wire/command.ts';
import { outlineOf, type LogOutline } from './branches.ts';
import type { FoundReplica } from './find_disks.ts';
import { refuseUnlessLost, type Host } from './host.ts';
import { originOf, originRows, type Origin } from './origin.ts';

/** Summary of a stopped replica. It is plain JSON, so that it can be sent to another host. */
export interface ReplicaSurvey extends Survivor, Origin {
  readonly isSetAside: boolean;
  readonly replicaId: string;
  readonly voterIds: readonly string[];
  readonly vote: string;
  /** The votes and entries that other replicas have confirmed to this one. */
  readonly peers: readonly (Omit<KnownPosition, 'vote'> & Pick<ReplicaSurvey, 'replicaId' | 'vote'>)[];
  /** Wall-clock time of the last write. It may be too early if the database was never archived. */
  readonly timeMs: number;
  readonly outline?: LogOutline;
  /** IDs of the replicas that were away when an operator accepted this one's state. */
  readonly givenUp?: readonly string[];
}

type Folder = Pick<FoundReplica, 'path' | 'slot' | 'isSetAside'>;

/**
 * Opens and checks each replica of this host. One that is damaged is left out, with a warning.
 * @throws UsageError if one of them runs
 */
export async function surveyReplicas(
  { found }: Pick<Host, 'found'>,
  warn: (text: string) => void,
): Promise<ReplicaSurvey[]> {
  const surveys: ReplicaSurvey[] = [];
  const unlessLost = async (path: string, step: () => Promise<unknown>): Promise<void> => {
    try {
      await step();
    } catch (error) {
      refuseUnlessLost(error);
      warn(`the replica in ${path} can't be used: ${messageOf(error)}`);
    }
  };
  const all: Folder[] = found.replicas.filter(({ database }) => database !== undefined);
  // A database that has given way to a recovered one may have later changes, and the operator can go back to it.
  for (const { path, slot } of found.replicas)
    await unlessLost(path, async () => {
      for (const below of await replacedCopies(path, slot)) all.push({ path: below, slot, isSetAside: true });
    });
  for (const replica of all)
    await unlessLost(replica.path, async () => surveys.push(await survey(replica, warn)));
  return surveys;
}

function survey(
  { path: directory, slot, isSetAside }: Folder,
  warn: (text: string) => void,
): Promise<ReplicaSurvey> {
  return withReplica(directory, slot, async (files, start, clusterId) => {
    if (files.state.cluster.restore !== undefined) throw new Error('it has only a part of a backup');
    const survivor = survivorOf(files, { start, directory, clusterId });
    const origin = originOf(await files.state.getMany(originRows));
    const { memory, terms } = await PeerMemoryFile.open(directory, {
      warn: (_, text) => warn(`${directory}: ${text}`),
    });
    terms.align(start.log, start.log.snapshot.index);
    const unapplied = start.log.entries.filter(({ index }) => index > files.state.applied.index);
    const halt = writesOf(auditHaltedKey, unapplied).at(-1);
    return {
      ...survivor,
      ...origin,
      markedMs: Math.max(origin.markedMs, lastMarkMs(unapplied)),
      ...(halt && { isOutdated: halt.type === 'put' && reasonOfOutdated(halt.value) !== undefined }),
      outline: outlineOf(start.log, terms.runs),
      givenUp: (await readGivenUp(files.state)).map(String),
      former: files.identity.cluster?.former ?? [],
      isSetAside,
      replicaId: String(files.identity.replicaId),
      voterIds: latestConfiguration(start.log).voters.map(String),
      vote: String(start.hardState.vote),
      peers: memory
        .entries()
        .map(([id, known]) => ({ ...known, replicaId: String(id), vote: String(known.vote) })),
      timeMs: Math.max(survivor.lastWriteMs + clockOffsetMs(start.log.entries), origin.markedMs),
    };
  });
}

/** After a crash, the newest marks may be only in the log. */
function lastMarkMs(entries: readonly Entry[]): number {
  return writesOf(lineageKey, entries).reduce(
    (markedMs, one) => Math.max(markedMs, one.type === 'put' ? summarizeLineage(one.value).markedMs : 0),
    0,
  );
}

function writesOf(key: Uint8Array, entries: readonly Entry[]): Operation[] {
  return entries
    .filter(({ type }) => type === 'command')
    .flatMap(({ data }) => commandForms.decode(data).batch.operations)
    .filter((one) => one.table === 'state' && bytesEqual(one.key, key));
}

function clockOffsetMs(entries: readonly Entry[]): number {
  for (const { type, data } of entries.toReversed()) {
    const offsetMs = type === 'command' ? clockOffsetIn(commandForms.decode(data)) : undefined;
    if (offsetMs !== undefined) return offsetMs;
  }
  return 0;
}
