import { given } from '../../../base/given.ts';

import { essential, type Operation } from '../../../s3db/database.ts';
import { ConditionFailedError } from '../../../s3db/errors.ts';
import type { Locator } from '../../data_store.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { beforePartition, partitionCount, partitionOf } from '../../jobs/partitions.ts';
import { unchanged, type Row } from '../../state/state_rows.ts';
import { decodeLocator, type ContentLayout } from '../locator.ts';
import { stateKey } from '../../state/keys.ts';
import { arrayOf, bytes, converted, number } from '../../state/fields.ts';
import { defineRow } from '../../state/row.ts';

/** Content with missing or damaged shards, as known when the damage was noticed. */
export interface RepairRow {
  readonly locator: Locator;
  readonly missing: readonly number[];
}

/** The repair queue. The most endangered content comes first. */
export const repairRows = defineRow<RepairRow>({
  key: 'repair/',
  kind: 'repair',
  version: 1,
  format: 'list',
  fields: {
    locator: bytes,
    missing: converted(arrayOf(number), {
      read: (all) => all,
      write: (all) => all.toSorted((a, b) => a - b),
    }),
  },
});

export const repairPrefix: Uint8Array = repairRows.key;

/**
 * Key prefix of the second part of the repair queue: content that has too many shards in one failure domain. These rows
 * are apart so that they never delay a rebuild, and so that earlier versions, which can't handle them, don't see them.
 */
export const crowdedPrefix: Uint8Array = stateKey('crowded/');

/** Key prefixes of both parts of the repair queue. */
export const queuePrefixes: readonly Uint8Array[] = [repairPrefix, crowdedPrefix];

const pausePerRowMs = 2;
const longestPauseMs = 10 * 60_000;

/**
 * Returns the minimum pause after a pass that left this number of rows waiting. Each pass reads all rows, and there can
 * be one for every object while a node is down.
 */
export function rereadPauseMs(waiting: number): number {
  return Math.min(pausePerRowMs * waiting, longestPauseMs);
}

/** Returns whether any content lacks shards or is crowded in one failure domain. */
export async function hasRepairs(state: Pick<GlobalState, 'scan'>): Promise<boolean> {
  // A repair can queue its content as crowded before its own row goes. Read in this order, that is never missed.
  for (const prefix of queuePrefixes) {
    if ((await state.scan({ table: 'state', prefix, limit: 1 })).items.length > 0) return true;
  }
  return false;
}

/** Returns the operation that queues a repair. The same damage always writes the same row. */
export function repairOperation(content: ContentLayout, row: RepairRow): Operation {
  return repairRows.withKey(repairKey(content, row.missing.length)).put(row);
}

/**
 * Queues a shard together with those of its content that are queued already, because each node knows only its own damage.
 * Resolves with false if the most urgent row of the content has it.
 */
export async function addToRepair(
  state: Pick<GlobalState, 'get' | 'batch'>,
  { locator, index }: { readonly locator: Locator; readonly index: number },
): Promise<boolean> {
  const content = decodeLocator(locator);
  const keys = repairKeys(content);
  for (let attempt = 1; ; attempt += 1) {
    const values = await Promise.all(keys.map((key) => state.get('state', key)));
    const queued = values.flatMap((value) => (value === undefined ? [] : [repairRows.decode(value).missing]));
    if (queued[0]?.includes(index) === true) return false;
    const missing = [...new Set([...queued.flat(), index])];
    try {
      await state.batch({
        conditions: [essential, ...keys.map((key, at) => unchanged(key, values[at]))],
        operations: [repairOperation(content, { locator, missing })],
      });
      return true;
    } catch (error) {
      // Each of the other nodes may come first once.
      if (!(error instanceof ConditionFailedError) || attempt >= content.placement.length) throw error;
    }
  }
}

/** Returns the operation that queues content whose placement has too many shards in one failure domain. */
export function crowdedOperation(content: ContentLayout, locator: Locator): Operation {
  return repairRows.withKey(crowdedKey(content)).put({ locator, missing: [] });
}

export function crowdedKey({ contentId }: ContentLayout): Uint8Array {
  return Buffer.concat([crowdedPrefix, contentId]);
}

/** Returns every key that the content can have in both parts of the queue. */
export function queueKeysOf(content: ContentLayout): Uint8Array[] {
  return [...repairKeys(content), crowdedKey(content)];
}

/** Returns the content's key at each level, the most urgent first. */
function repairKeys(content: ContentLayout): Uint8Array[] {
  const levels = Math.max(content.parity, 1);
  return Array.from({ length: levels }, (_, spare) => repairKey(content, levels - spare));
}

/** Returns the row's key. Keys sort by the number of shards that can still be lost before the content is lost. */
function repairKey(content: ContentLayout, missing: number): Uint8Array {
  return repairKeyAt(Math.max(content.parity - missing, 0), content.contentId);
}

/** Returns the key that the content has in one level of the queue. */
export function repairKeyAt(level: number, contentId: Uint8Array): Uint8Array {
  return Buffer.concat([repairPrefix, Buffer.of(level), contentId]);
}

/** Returns the level of a row: the number of spare shards in its key. */
export function levelOf(key: Uint8Array): number {
  return key[repairPrefix.length] ?? 0;
}

export function contentIdOfRow(key: Uint8Array): Uint8Array {
  return key.subarray(repairPrefix.length + 1);
}

/** Returns a key after all rows of this partition and level, and before the later ones. */
export function afterPartition(level: number, partition = partitionCount - 1): Uint8Array {
  return Buffer.concat([repairPrefix, Buffer.of(level), beforePartition(partition + 1)]);
}

/** Returns the partitions that have rows, for each level in ascending order. It reads one row of each. */
export async function filledPartitions(state: Pick<GlobalState, 'scan'>): Promise<Map<number, number[]>> {
  const filled = new Map<number, number[]>();
  let startAfter: Uint8Array | undefined;
  for (;;) {
    const { items } = await state.scan({
      table: 'state',
      prefix: repairPrefix,
      limit: 1,
      ...given({ startAfter }),
    });
    const key = items[0]?.key;
    if (key === undefined) return filled;
    const [level, partition] = [levelOf(key), partitionOf(contentIdOfRow(key))];
    filled.set(level, [...(filled.get(level) ?? []), partition]);
    startAfter = afterPartition(level, partition);
  }
}

/** Reads a page of the rows of one partition and level. `next` is undefined after the last one. */
export async function readPartition(
  state: Pick<GlobalState, 'scan'>,
  request: {
    readonly level: number;
    readonly partition: number;
    readonly startAfter?: Uint8Array | undefined;
    readonly limit: number;
  },
): Promise<{ readonly rows: readonly Row[]; readonly next: Uint8Array | undefined }> {
  const { level, partition, limit } = request;
  const prefix = Buffer.concat([repairPrefix, Buffer.of(level)]);
  const startAfter = request.startAfter ?? Buffer.concat([prefix, beforePartition(partition)]);
  const { items, next } = await state.scan({ table: 'state', prefix, startAfter, limit });
  const rows = items.filter(({ key }) => partitionOf(contentIdOfRow(key)) === partition);
  return { rows, next: rows.length === items.length ? next : undefined };
}
