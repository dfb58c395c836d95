import { messageOf } from '../../../base/text/error_causes.ts';
import { survivorOf, withReplica, type Survivor } from '../../../s3db/backup/recover.ts';
import { latestConfiguration } from '../../../s3db/raft/configuration_codec.ts';
import type { Entry } from '../../../s3db/raft/types.ts';
import { clockOffsetIn } from '../../../s3db/time/clock_marks.ts';
import { commandForms } from '../../../s3db/wire/command.ts';
import type { FoundReplica } from './find_disks.ts';
import { refuseUnlessLost, type Host } from './host.ts';
import { originOf, originRows, type Origin } from './origin.ts';

/** Summary of a stopped replica. It is plain JSON, so that it can be sent to another host. */
export interface ReplicaSurvey extends Survivor, Origin {
  readonly isSetAside: boolean;
  readonly replicaId: string;
  readonly voterIds: readonly string[];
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
      surveys.push(await survey(replica));
    } catch (error) {
      refuseUnlessLost(error);
      warn(`the replica in ${replica.path} can't be used: ${messageOf(error)}`);
    }
  }
  return surveys;
}

function survey({ path: directory, slot, isSetAside }: FoundReplica): Promise<ReplicaSurvey> {
  return withReplica(directory, slot, async (files, start, clusterId) => {
    if (files.state.cluster.restore !== undefined) throw new Error('it has only a part of a backup');
    const survivor = survivorOf(files, { start, directory, clusterId });
    const origin = originOf(await files.state.getMany(originRows));
    return {
      ...survivor,
      ...origin,
      former: files.identity.cluster?.former ?? [],
      isSetAside,
      replicaId: String(files.identity.replicaId),
      voterIds: latestConfiguration(start.log).voters.map(String),
      timeMs: Math.max(survivor.lastWriteMs + clockOffsetMs(start.log.entries), origin.markedMs),
    };
  });
}

function clockOffsetMs(entries: readonly Entry[]): number {
  for (const { type, data } of entries.toReversed()) {
    const offsetMs = type === 'command' ? clockOffsetIn(commandForms.decode(data)) : undefined;
    if (offsetMs !== undefined) return offsetMs;
  }
  return 0;
}
