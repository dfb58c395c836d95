import { lineageKey, summarizeLineage } from '../../backend/state/lineage.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { survivorOf, withReplica, type Survivor } from '../../s3db/backup/recover.ts';
import { bytesEqual } from '../../s3db/key_bytes.ts';
import { latestConfiguration } from '../../s3db/raft/configuration_codec.ts';
import type { KnownPosition } from '../../s3db/raft/peer_memory.ts';
import type { Entry } from '../../s3db/raft/types.ts';
import { PeerMemoryFile } from '../../s3db/replica/peer_memory_file.ts';
import { clockOffsetIn } from '../../s3db/time/clock_marks.ts';
import { commandForms } from '../../s3db/wire/command.ts';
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
}

/**
 * Opens and checks each replica of this host. One that is damaged is left out, with a warning.
 * @throws UsageError if one of them runs
 */
export async function surveyReplicas(
  { found }: Pick<Host, 'found'>,
  warn: (text: string) => void,
): Promise<ReplicaSurvey[]> {
  const surveys: ReplicaSurvey[] = [];
  for (const replica of found.replicas.filter(({ database }) => database !== undefined)) {
    try {
      surveys.push(await survey(replica, warn));
    } catch (error) {
      refuseUnlessLost(error);
      warn(`the replica in ${replica.path} can't be used: ${messageOf(error)}`);
    }
  }
  return surveys;
}

function survey(
  { path: directory, slot, isSetAside }: FoundReplica,
  warn: (text: string) => void,
): Promise<ReplicaSurvey> {
  return withReplica(directory, slot, async (files, start, clusterId) => {
    if (files.state.cluster.restore !== undefined) throw new Error('it has only a part of a backup');
    const survivor = survivorOf(files, { start, directory, clusterId });
    const origin = originOf(await files.state.getMany(originRows));
    const { memory } = await PeerMemoryFile.open(directory, {
      warn: (_, text) => warn(`${directory}: ${text}`),
    });
    const unapplied = start.log.entries.filter(({ index }) => index > files.state.applied.index);
    return {
      ...survivor,
      ...origin,
      markedMs: Math.max(origin.markedMs, lastMarkMs(unapplied)),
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
  let markedMs = 0;
  for (const { data } of entries.filter(({ type }) => type === 'command')) {
    for (const one of commandForms.decode(data).batch.operations) {
      if (one.type === 'put' && one.table === 'state' && bytesEqual(one.key, lineageKey))
        markedMs = Math.max(markedMs, summarizeLineage(one.value).markedMs);
    }
  }
  return markedMs;
}

function clockOffsetMs(entries: readonly Entry[]): number {
  for (const { type, data } of entries.toReversed()) {
    const offsetMs = type === 'command' ? clockOffsetIn(commandForms.decode(data)) : undefined;
    if (offsetMs !== undefined) return offsetMs;
  }
  return 0;
}
