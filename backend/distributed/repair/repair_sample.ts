import { given } from '../../../base/given.ts';
import type { GlobalState } from '../../global_state.ts';
import { scanPages } from '../../state_rows.ts';
import { decodeLocator, type ContentLayout } from '../locator.ts';
import { crowdedPrefix, decodeRepairRow, repairPrefix, type RepairRow } from './repair_rows.ts';

/** Content in the repair queue. */
export interface QueuedRepair extends Pick<RepairRow, 'missing'> {
  readonly content: ContentLayout;
  /** Number of objects that this one stands for. It is 1 if all were read. */
  readonly weight: number;
}

/** Maximum number of rows to read of those whose content can lose the same number of shards. */
const maxRows = 5000;
const rowsPerPage = 1000;

/**
 * Returns the content in the repair queue, the most endangered first. Of a long queue, it returns a sample. Content IDs
 * are evenly distributed, so the range of IDs in the sample tells how much it stands for.
 */
export async function sampleRepairs(
  state: Pick<GlobalState, 'scan'>,
  { limit = maxRows }: { readonly limit?: number } = {},
): Promise<readonly QueuedRepair[]> {
  const repairs: QueuedRepair[] = [];
  // Content may have several rows. The first one is the most urgent.
  const seen = new Set<string>();
  let group: Omit<QueuedRepair, 'weight'>[] = [];
  let spare: number | undefined;
  let rows = 0;
  const endGroup = (covered: number): void => {
    repairs.push(...group.map((repair) => ({ ...repair, weight: 1 / covered })));
    group = [];
    rows = 0;
  };
  let startAfter: Uint8Array | undefined;
  do {
    const request = { table: 'state', prefix: repairPrefix, limit: Math.min(rowsPerPage, limit) } as const;
    const page = await state.scan({ ...request, ...given({ startAfter }) });
    startAfter = page.next;
    for (const { key, value } of page.items) {
      const level = key[repairPrefix.length];
      if (level !== spare) endGroup(1);
      spare = level;
      rows++;
      const { locator, missing } = decodeRepairRow(value);
      const content = decodeLocator(locator);
      const name = Buffer.from(content.contentId).toString('base64');
      if (seen.has(name)) continue;
      seen.add(name);
      group.push({ content, missing });
    }
    if (startAfter === undefined || spare === undefined || rows < limit) continue;
    endGroup(positionOf(startAfter.subarray(repairPrefix.length + 1)));
    // Continue with the content that can lose one shard more.
    startAfter = Buffer.concat([repairPrefix, Buffer.of(spare), Buffer.alloc(33, 0xff)]);
  } while (startAfter !== undefined);
  endGroup(1);
  return repairs;
}

/** Returns the content that is queued because it is crowded in one failure domain. Of much, it returns a sample. */
export async function sampleCrowded(
  state: Pick<GlobalState, 'scan'>,
  { limit = maxRows }: { readonly limit?: number } = {},
): Promise<readonly QueuedRepair[]> {
  const contents: ContentLayout[] = [];
  let covered = 1;
  const request = { table: 'state', prefix: crowdedPrefix, limit: Math.min(rowsPerPage, limit) } as const;
  for await (const { items, next } of scanPages(state, request)) {
    contents.push(...items.map(({ value }) => decodeLocator(decodeRepairRow(value).locator)));
    if (next === undefined || contents.length < limit) continue;
    covered = positionOf(next.subarray(crowdedPrefix.length));
    break;
  }
  return contents.map((content) => ({ content, missing: [], weight: 1 / covered }));
}

/** Returns the share of all content IDs that are not above this one. It is more than 0. */
export function positionOf(contentId: Uint8Array): number {
  return Math.max(Buffer.from(contentId).readUInt32BE(0) / 2 ** 32, 1e-6);
}
