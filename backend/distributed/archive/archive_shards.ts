import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { byteString } from '../../../base/bytes/byte_string.ts';
import type { ShardStat, ShardStorage } from '../../../shards/shard_storage.ts';
import type { ContentId } from '../../data_store.ts';
import { shardsWithPrefix } from '../audit/shard_listing.ts';
import type { Deadline } from '../waiting.ts';

/** The part of a shard node that is needed to read the archive. */
export interface ArchiveNode {
  readonly id: number;
  readonly storage: Pick<ShardStorage, 'scan' | 'get'>;
}

/** A file with the places of its shards. A shard that was moved may have several. */
export interface FileShards {
  readonly contentId: ContentId;
  readonly shards: readonly (Pick<ShardStat, 'index' | 'blockSizeBytes'> & { readonly node: ArchiveNode })[];
}

interface ListedFile extends FileShards {
  readonly shards: readonly (ShardStat & { readonly node: ArchiveNode })[];
}

export interface ShardSurvey {
  /** The files by the `byteString` of their IDs, in the order of the IDs. */
  readonly files: ReadonlyMap<string, ListedFile>;
  /** Nodes that could not be listed. */
  readonly silent: readonly { readonly node: number; readonly error: unknown }[];
}

const nodesAtOnce = 32;

/** Asks the nodes for their shards of the files whose IDs have this prefix. */
export async function surveyFiles(
  nodes: readonly ArchiveNode[],
  request: { readonly prefix: Uint8Array; readonly deadline: Deadline },
): Promise<ShardSurvey> {
  const silent: ShardSurvey['silent'][number][] = [];
  const listed = await mapConcurrently(nodes, nodesAtOnce, async (node) => {
    try {
      return (await shardsWithPrefix(node.storage, request)).map((shard) => ({ ...shard, node }));
    } catch (error) {
      silent.push({ node: node.id, error });
      return [];
    }
  });
  const sorted = listed.flat().sort((a, b) => Buffer.compare(a.contentId, b.contentId) || a.index - b.index);
  const files = new Map<string, ListedFile>();
  for (const [id, shards] of Map.groupBy(sorted, ({ contentId }) => byteString(contentId)))
    files.set(id, { contentId: Buffer.from(id, 'latin1'), shards });
  return { files, silent };
}

/** Returns the number of different shards, without further copies of one. */
export function countDistinct(shards: readonly { readonly index: number }[]): number {
  return new Set(shards.map(({ index }) => index)).size;
}
