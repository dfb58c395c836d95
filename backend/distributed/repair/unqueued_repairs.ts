import { lastArchiveId } from '../../state/archive_ids.ts';
import { decodeLocator, type ContentLayout } from '../locator.ts';
import { comparePage } from './page_comparison.ts';
import type { RepairPorts } from '../transfer/repair_ports.ts';
import { positionOf, type QueuedRepair } from './repair_sample.ts';
import { readRequests } from './scan_cursor.ts';

const sampledContents = 500;
/** Somebody waits for the answer. */
const callMs = 1000;

type Ports = Pick<RepairPorts, 'state' | 'contents' | 'nodes' | 'clock'>;

/**
 * Estimates the repairs that the scan after a loss has not queued yet. It compares the content that the scan will read
 * next with the nodes that have lost shards. The result is exact for a small store, and empty without a loss.
 */
export async function sampleUnqueued(ports: Ports): Promise<readonly QueuedRepair[]> {
  const { requests, left, at } = await readRequests(ports.state);
  const isAsked = (id: number): boolean => requests.some(({ node, isLoss }) => node === id && isLoss);
  if (!ports.nodes().some(({ id }) => isAsked(id))) return [];
  const { contents, share } = await sampleAfter(ports, at);
  const { missing, silent } = await comparePage(contents, { ...ports, isAsked, callMs });
  const weight = share > 0 ? left / share : 0;
  return contents.flatMap((content) => {
    // A node that has lost shards and doesn't answer counts as empty.
    const unknown = content.placement.flatMap((id, index) => (id !== null && silent.has(id) ? [index] : []));
    const indexes = [...(missing.get(content) ?? []), ...unknown];
    return indexes.length === 0 ? [] : [{ content, missing: indexes, weight }];
  });
}

/**
 * Adds the shards on nodes that are down to the known repairs. Nothing queues them, because the nodes may come back. The
 * result is exact for a small store.
 */
export async function withAbsentShards(
  ports: Pick<Ports, 'contents'>,
  { known, down }: { readonly known: readonly QueuedRepair[]; readonly down: readonly number[] },
): Promise<readonly QueuedRepair[]> {
  if (down.length === 0) return known;
  const absentOf = ({ placement }: ContentLayout): number[] =>
    placement.flatMap((id, index) => (id !== null && down.includes(id) ? [index] : []));
  const { contents, share } = await sampleAfter(ports, undefined);
  const affected = contents.filter((content) => absentOf(content).length > 0);
  const knownAffected = known.filter(({ content }) => absentOf(content).length > 0);
  const knownIds = new Set(knownAffected.map(({ content }) => idOf(content)));
  const others = affected.filter((content) => !knownIds.has(idOf(content)));
  // Both lists may be samples, so their overlap is taken from the sums.
  const rest = knownAffected.reduce((left, { weight }) => left - weight, affected.length / share);
  const weight = share === 1 ? 1 : Math.max(rest, 0) / others.length;
  return [
    ...known.map((one) => ({ ...one, missing: [...new Set([...one.missing, ...absentOf(one.content)])] })),
    ...others.map((content) => ({ content, missing: absentOf(content), weight })),
  ];
}

/** Returns whether the store is small enough to be compared with all nodes at once, and lacks no shard. */
export async function isSmallAndWhole(ports: Ports): Promise<boolean> {
  const { contents, share } = await sampleAfter(ports, undefined);
  if (share < 1) return false;
  const { missing, silent } = await comparePage(contents, { ...ports, isAsked: () => true, callMs });
  return missing.size === 0 && silent.size === 0;
}

export function idOf({ contentId }: ContentLayout): string {
  return Buffer.from(contentId).toString('hex');
}

/** Returns a page of the content that needs its shards, and the share of all content IDs that the page covers. */
async function sampleAfter(
  ports: Pick<Ports, 'contents'>,
  at: Uint8Array | undefined,
): Promise<{ readonly contents: readonly ContentLayout[]; readonly share: number }> {
  const startAfter = at !== undefined && Buffer.compare(at, lastArchiveId) > 0 ? at : lastArchiveId;
  const page = await ports.contents.list({ startAfter, limit: sampledContents });
  const listed = page.contents.map(({ locator }) => decodeLocator(locator));
  const isDeleted = await ports.contents.areDeleted(listed.map(({ contentId }) => contentId));
  return {
    contents: listed.filter(({ sizeBytes }, i) => sizeBytes > 0 && isDeleted[i] !== true),
    share: (page.next === undefined ? 1 : positionOf(page.next)) - (at === undefined ? 0 : positionOf(at)),
  };
}
