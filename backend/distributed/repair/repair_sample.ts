import { given } from '../../../base/given.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { partitionCount } from '../../jobs/partitions.ts';
import { scanPages, type Row } from '../../state/state_rows.ts';
import { isArchiveId, lastArchiveId } from '../../state/archive_ids.ts';
import { decodeLocator, type ContentLayout } from '../locator.ts';
import {
  afterPartition,
  contentIdOfRow,
  crowdedPrefix,
  levelOf,
  readPartition,
  repairPrefix,
  repairRows,
  type RepairRow,
} from '../transfer/repair_rows.ts';

/** Content in the repair queue. */
export interface QueuedRepair extends Pick<RepairRow, 'missing'> {
  readonly content: ContentLayout;
  /** Number of objects that this one stands for. It is 1 if all were read. */
  readonly weight: number;
}

/** Maximum number of rows to read of the crowded content. */
const maxRows = 5000;
const rowsPerPage = 1000;
/** Number of rows to read of each partition of a long queue. */
const rowsPerPartition = 80;
/** A level with more rows is a backlog. */
export const backlogRows = 100;

interface WeighedRow {
  readonly row: Row;
  readonly weight: number;
}

/** Returns the objects in the repair queue, the most endangered first. Of a long queue, it returns a sample. */
export async function sampleRepairs(state: Pick<GlobalState, 'scan'>): Promise<readonly QueuedRepair[]> {
  const repairs = new Map<string, QueuedRepair>();
  for await (const { rows, longLevel } of levelStarts(state, rowsPerPage)) {
    const whole = rows.filter(({ key }) => levelOf(key) !== longLevel).map((row) => ({ row, weight: 1 }));
    const sampled = longLevel === undefined ? [] : await sampleLevel(state, longLevel);
    for (const { row, weight } of [...whole, ...sampled]) {
      const { locator, missing } = repairRows.decode(row.value);
      const content = decodeLocator(locator);
      if (isArchiveId(content.contentId)) continue;
      const name = Buffer.from(content.contentId).toString('base64');
      // Content may have several rows. The first one is the most urgent.
      if (!repairs.has(name)) repairs.set(name, { content, missing, weight });
    }
  }
  return [...repairs.values()];
}

/**
 * Returns the nodes whose shards are missing in a sample of the queue. A node that lacks many shards is among them. The
 * front of the queue would not do, because a scan for another node fills it.
 */
export async function nodesInQueue(state: Pick<GlobalState, 'scan'>): Promise<Set<number>> {
  const repairs = await sampleRepairs(state);
  return new Set(
    repairs.flatMap(({ content, missing }) => missing.flatMap((index) => content.placement[index] ?? [])),
  );
}

/**
 * Returns a text that is cheap to read, and changes with everything in the queue except the rows of its backlogs.
 * Undefined if there is no backlog.
 */
export async function outlineOfBacklog(state: Pick<GlobalState, 'scan'>): Promise<string | undefined> {
  const pages = await Array.fromAsync(levelStarts(state, backlogRows));
  if (pages.every(({ longLevel }) => longLevel === undefined)) return undefined;
  return pages
    .flatMap(({ rows, longLevel }) => [
      ...rows.flatMap(({ key, value }) =>
        levelOf(key) === longLevel ? [] : Buffer.from(value).toString('base64'),
      ),
      longLevel,
    ])
    .join();
}

/** Yields pages of the queue. The rest of the level in which a page ends, its `longLevel`, is skipped. */
async function* levelStarts(
  state: Pick<GlobalState, 'scan'>,
  limit: number,
): AsyncGenerator<{ readonly rows: readonly Row[]; readonly longLevel: number | undefined }> {
  const request = { table: 'state', prefix: repairPrefix, limit } as const;
  let startAfter: Uint8Array | undefined;
  do {
    const page = await state.scan({ ...request, ...given({ startAfter }) });
    const longLevel = page.next && levelOf(page.next);
    yield { rows: page.items, longLevel };
    startAfter = longLevel === undefined ? undefined : afterPartition(longLevel);
  } while (startAfter !== undefined);
}

/**
 * Samples each partition by itself, because a scan fills them one after the other, and repairs empty each from its
 * front. Content IDs are evenly distributed, so the distance between the first rows tells how many follow.
 */
export async function sampleLevel(state: Pick<GlobalState, 'scan'>, level: number): Promise<WeighedRow[]> {
  const samples = await Promise.all(
    Array.from({ length: partitionCount }, async (_, partition) => {
      const startAfter = partition === 0 ? repairRows.at(Buffer.of(level), lastArchiveId).key : undefined;
      const { rows, next } = await readPartition(state, {
        level,
        partition,
        startAfter,
        limit: rowsPerPartition,
      });
      const [first = 0, last = 0] = [rows[0], rows.at(-1)].map(
        (row) => row && positionOf(contentIdOfRow(row.key)),
      );
      const rest =
        next === undefined || last === first ? 0 : ((partition + 1) / partitionCount - last) / (last - first);
      return rows.map((row) => ({ row, weight: 1 + (rest * (rows.length - 2)) / rows.length }));
    }),
  );
  return samples.flat();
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
    const queued = items.map(({ value }) => decodeLocator(repairRows.decode(value).locator));
    contents.push(...queued.filter(({ contentId }) => !isArchiveId(contentId)));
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
