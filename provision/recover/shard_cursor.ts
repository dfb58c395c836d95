import { ShardDamagedError } from '../../shards/errors.ts';
import type { ShardStat } from '../../shards/shard_storage.ts';
import type { SurvivingNode } from './host.ts';

export interface FoundShard {
  readonly node: SurvivingNode;
  readonly stat: ShardStat;
}

interface Listing {
  readonly node: SurvivingNode;
  /** Undefined before the first page, and empty after the last. */
  page: readonly ShardStat[] | undefined;
  at: number;
}

const shardsPerPage = 1000;

/** Goes through the shards of several nodes in the order of their content IDs, with one page of each in memory. */
export class ShardCursor {
  readonly #listings: readonly Listing[];

  constructor(nodes: readonly SurvivingNode[]) {
    this.#listings = nodes.map((node) => ({ node, page: undefined, at: 0 }));
  }

  /** Returns all shards of a content. Each call must name a higher ID than the one before. */
  async shardsOf(contentId: Uint8Array): Promise<FoundShard[]> {
    const shards: FoundShard[] = [];
    for (const listing of this.#listings) {
      for (; ; listing.at++) {
        const stat = listing.page?.[listing.at] ?? (await turnPage(listing));
        const order = stat === undefined ? 1 : Buffer.compare(stat.contentId, contentId);
        if (stat === undefined || order > 0) break;
        if (order === 0) shards.push({ node: listing.node, stat });
      }
    }
    return shards;
  }
}

async function turnPage(listing: Listing): Promise<ShardStat | undefined> {
  if (listing.page?.length === 0) return undefined;
  const startAfter = listing.page?.at(-1);
  listing.page = await listing.node.storage.scan({ limit: shardsPerPage, ...(startAfter && { startAfter }) });
  listing.at = 0;
  return listing.page[0];
}

/** Reads the shards, and returns those whose checksums are right. */
export async function intactShards(shards: readonly FoundShard[]): Promise<FoundShard[]> {
  const areIntact = await Promise.all(shards.map(isIntact));
  return shards.filter((_, at) => areIntact[at]);
}

async function isIntact({ node, stat }: FoundShard): Promise<boolean> {
  try {
    let sizeBytes = 0;
    for await (const piece of (await node.storage.get(stat)).body) sizeBytes += piece.length;
    return sizeBytes === stat.sizeBytes;
  } catch (error) {
    if (error instanceof ShardDamagedError) return false;
    throw error;
  }
}
