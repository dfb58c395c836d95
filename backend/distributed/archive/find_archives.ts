import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { byteString } from '../../../base/bytes/byte_string.ts';
import { foregroundClock, type Clock } from '../../../base/time/clock.ts';
import {
  archivePrefix,
  ArchiveDamagedError,
  ArchiveRefusedError,
  ArchiveUnavailableError,
  type ArchiveStore,
} from '../../../s3db/backup/archive/archive_store.ts';
import { CodecFactory } from '../erasure/codec_factory.ts';
import {
  countDistinct,
  surveyFiles,
  type ArchiveNode,
  type FileShards,
  type ShardSurvey,
} from './archive_shards.ts';
import { factsOf, historyPrefixOf } from './file_id.ts';
import { FileReader } from './file_reader.ts';

/** A file whose name can't be read. It may be lost, or left over from a write or a deletion that was cut short. */
interface UnreadableFile {
  readonly writtenMs: number;
  /** Number of different shards that were found. */
  readonly shards: number;
  readonly needed: number;
  readonly reason: string;
}

interface FoundHistory {
  /** Undefined if none of its files can be read. */
  readonly history: string | undefined;
  /** The files whose names could be read. It refuses changes. */
  readonly store: ArchiveStore;
  /** When its newest file was written, readable or not, by the writer's clock. */
  readonly newestMs: number;
  readonly unreadable: readonly UnreadableFile[];
}

interface FindOptions {
  readonly nodes: readonly ArchiveNode[];
  /** The secret in `cluster.secret`. */
  readonly secret: Uint8Array;
  readonly clock?: Clock;
  /** Limit for each call to a node. Default: 30 s. */
  readonly callMs?: number;
}

export const archiveLocation = 'the archive on the disks';
const labelsAtOnce = 8;

/** Finds the histories that are archived on these nodes, the newest first. It needs no database and changes nothing. */
export async function findArchives(
  options: FindOptions,
): Promise<{ readonly histories: readonly FoundHistory[]; readonly silent: ShardSurvey['silent'] }> {
  const { nodes, secret, clock = foregroundClock, callMs = 30_000 } = options;
  const deadline = { clock, ms: callMs };
  const reader = new FileReader({ secret, deadline, codecs: await CodecFactory.open() });
  const { files, silent } = await surveyFiles(nodes, { prefix: archivePrefix, deadline });
  const groups = Map.groupBy(files.values(), ({ contentId }) => byteString(historyPrefixOf(contentId)));
  const histories: FoundHistory[] = [];
  for (const group of groups.values()) histories.push(await readHistory(reader, group));
  return { histories: histories.sort((a, b) => b.newestMs - a.newestMs), silent };
}

/** Reads the names of files of one history, which are given in the order of their IDs. */
export async function readHistory(reader: FileReader, files: readonly FileShards[]): Promise<FoundHistory> {
  const unreadable: UnreadableFile[] = [];
  const labelled = await mapConcurrently(files, labelsAtOnce, async (file) => {
    const { writtenMs, data: needed } = factsOf(file.contentId);
    const shards = countDistinct(file.shards);
    let reason = `only ${shards} of the ${needed} shards that it needs were found`;
    try {
      if (shards >= needed) return [{ ...file, ...(await reader.label(file)) }];
    } catch (error) {
      if (!(error instanceof ArchiveDamagedError || error instanceof ArchiveUnavailableError)) throw error;
      reason = error.message;
    }
    unreadable.push({ writtenMs, shards, needed, reason });
    return [];
  });
  const readable = labelled.flat();
  // If a name was written more than once, the newest file is used.
  const byName = new Map(readable.map((file) => [file.name, file]));
  const refuse = (): Promise<never> =>
    Promise.reject(new ArchiveRefusedError(`only a running store can change ${archiveLocation}`));
  const newest = files.at(-1);
  return {
    history: readable[0]?.history,
    newestMs: newest === undefined ? 0 : factsOf(newest.contentId).writtenMs,
    unreadable: unreadable.sort((a, b) => a.writtenMs - b.writtenMs),
    store: {
      location: archiveLocation,
      list: async () => [...byName.keys()],
      get: async (name) => {
        const file = byName.get(name);
        return file && reader.body(file, name);
      },
      put: refuse,
      delete: refuse,
    },
  };
}
