import type { ContentLayout } from '../locator.ts';
import type { ShardNode } from '../ports.ts';
import { contentIdBefore } from '../shard_order.ts';
import { shardLength } from '../stripes.ts';
import { withDeadline } from '../waiting.ts';
import type { RepairPorts } from '../transfer/repair_ports.ts';

/** Number of shards to read from a node beyond those that it should have, for shards that no metadata references. */
const moreShards = 20;

export interface PageComparison {
  /** Indexes of the missing shards of each content that lacks any. */
  readonly missing: ReadonlyMap<ContentLayout, readonly number[]>;
  /** Errors of the nodes that should have shards of the page and didn't answer. Undefined for one that isn't up. */
  readonly silent: ReadonlyMap<number, unknown>;
}

interface ExpectedShard {
  readonly content: ContentLayout;
  readonly index: number;
}

interface ComparisonOptions extends Pick<RepairPorts, 'nodes' | 'clock'> {
  /** Returns whether the node is asked. The shards of other members count as present. */
  readonly isAsked: (node: number) => boolean;
  readonly callMs: number;
}

/**
 * Finds the shards that a page of content lacks. Metadata and nodes both list content in order of ID, so one request to
 * each node is usually enough. The rows must have been read before: a row is written after its shards, so they must exist.
 */
export async function comparePage(
  contents: readonly ContentLayout[],
  options: ComparisonOptions,
): Promise<PageComparison> {
  const members = options.nodes();
  const expected = new Map(members.map(({ id }): [number, ExpectedShard[]] => [id, []]));
  const missing = new Map<ContentLayout, number[]>();
  const lacks = ({ content, index }: ExpectedShard): void =>
    void missing.set(content, [...(missing.get(content) ?? []), index]);
  for (const content of contents) {
    content.placement.forEach((id, index) => {
      const shards = id === null ? undefined : expected.get(id);
      if (shards === undefined) lacks({ content, index });
      else shards.push({ content, index });
    });
  }
  const silent = new Map<number, unknown>();
  await Promise.all(
    members.map(async (node) => {
      const shards = expected.get(node.id) ?? [];
      if (shards.length === 0 || !options.isAsked(node.id)) return;
      try {
        if (node.state() === 'up') (await absentFrom(node, { ...options, shards })).forEach(lacks);
        else silent.set(node.id, undefined);
      } catch (error) {
        silent.set(node.id, error);
      }
    }),
  );
  return { missing, silent };
}

/** Returns those of the shards, which are in the order of their keys, that the node lacks or has with another size. */
async function absentFrom(
  { storage }: ShardNode,
  { shards, clock, callMs }: ComparisonOptions & { readonly shards: readonly ExpectedShard[] },
): Promise<ExpectedShard[]> {
  const absent: ExpectedShard[] = [];
  let at = 0;
  let startAfter: { readonly contentId: Uint8Array; readonly index: number } | undefined;
  for (let next = shards[0]; next !== undefined; next = shards[at]) {
    // Start after index 255 of the previous content ID, so that all shards of the first content are included.
    startAfter ??= {
      contentId: contentIdBefore(next.content.contentId) ?? next.content.contentId,
      index: 255,
    };
    const limit = shards.length + moreShards;
    const stats = await withDeadline(storage.scan({ startAfter, limit }), { clock, ms: callMs });
    for (const stat of stats) {
      for (let shard = shards[at]; shard !== undefined; shard = shards[at]) {
        const order = Buffer.compare(shard.content.contentId, stat.contentId) || shard.index - stat.index;
        if (order > 0) break;
        if (order < 0 || stat.sizeBytes !== shardLength(shard.content)) absent.push(shard);
        at += 1;
      }
    }
    const last = stats.at(-1);
    if (last === undefined || stats.length < limit) break;
    startAfter = { contentId: last.contentId, index: last.index };
  }
  return [...absent, ...shards.slice(at)];
}
