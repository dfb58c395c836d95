import { decodeLocator } from '../locator.ts';
import { comparePage } from './page_comparison.ts';
import type { RepairPorts } from './repair_ports.ts';
import { positionOf, type QueuedRepair } from './repair_sample.ts';
import { readRequests } from './scan_cursor.ts';

const sampledContents = 500;
/** Somebody waits for the answer. */
const callMs = 1000;

/**
 * Estimates the repairs that the scan after a loss has not queued yet. It compares the content that the scan will read
 * next with the nodes that have lost shards. The result is exact for a small store, and empty without a loss.
 */
export async function sampleUnqueued(
  ports: Pick<RepairPorts, 'state' | 'contents' | 'nodes' | 'clock'>,
): Promise<readonly QueuedRepair[]> {
  const { requests, left, at } = await readRequests(ports.state);
  const isAsked = (id: number): boolean => requests.some(({ node, isLoss }) => node === id && isLoss);
  if (!ports.nodes().some(({ id }) => isAsked(id))) return [];
  const page = await ports.contents.list({ startAfter: at, limit: sampledContents });
  const listed = page.contents.map(({ locator }) => decodeLocator(locator));
  const isDeleted = await ports.contents.areDeleted(listed.map(({ contentId }) => contentId));
  const contents = listed.filter(({ sizeBytes }, i) => sizeBytes > 0 && isDeleted[i] !== true);
  const { missing, silent } = await comparePage(contents, { ...ports, isAsked, callMs });
  const sampled =
    (page.next === undefined ? 1 : positionOf(page.next)) - (at === undefined ? 0 : positionOf(at));
  const weight = sampled > 0 ? left / sampled : 0;
  return contents.flatMap((content) => {
    // A node that has lost shards and doesn't answer counts as empty.
    const unknown = content.placement.flatMap((id, index) => (id !== null && silent.has(id) ? [index] : []));
    const indexes = [...(missing.get(content) ?? []), ...unknown];
    return indexes.length === 0 ? [] : [{ content, missing: indexes, weight }];
  });
}
