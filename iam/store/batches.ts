/** Turns the steps of a transaction into batches of the database. See "Large changes" in ../FORMAT.md. */
import { isDeepStrictEqual } from 'node:util';
import { essential, type Batch, type Condition, type Operation } from '../../s3db/database.ts';
import type { EntityChange } from './audit.ts';
import type { Entities, Kind } from './entities.ts';
import { rowKeys } from './entity_rows.ts';
import { isSame, type RowValue } from './rows.ts';
import { inSafeOrder, type Step } from './step_order.ts';
import { UserRefusedError } from './user_refusals.ts';

/** Leave room below the database's limits of 20,000 items and 8 MiB. */
const maxBatch = { items: 19_900, bytes: 6 * 1024 * 1024 };
/** A full batch holds up all other requests to the database, so a change that needs parts anyway gets small ones. */
const smallBatch = { items: 2000, bytes: 1024 * 1024 };

export interface Part {
  readonly batch: Batch;
  readonly changes: readonly EntityChange[];
}

interface PartOptions {
  /** The rows that the transaction has read. */
  readonly stored: ReadonlyMap<string, RowValue>;
  readonly mayHaveParts: boolean;
  readonly hasAdded: boolean;
  readonly randomBytes: (length: number) => Uint8Array;
}

/**
 * Returns the batches that commit the steps: one, if they fit. Each holds only directly after the one before it.
 * @throws UserRefusedError TooLarge
 */
export function partsOf(steps: readonly Step[], options: PartOptions): Part[] {
  const stored = new Map(options.stored);
  const join = (all: readonly Step[]): { rows: Step['rows']; batch: Batch } => {
    const rows = new Map(all.flatMap((step) => [...step.rows])).set(
      rowKeys.lastChange,
      options.randomBytes(16),
    );
    const sessions = new Map(all.flatMap((step) => [...step.sessions]));
    return { rows, batch: batchOf({ rows, sessions }, { ...options, stored }) };
  };
  const split = (units: readonly (readonly Step[])[]): Part[] => {
    const all = units.flat();
    const { rows, batch } = join(all);
    if (fits(batch, units.length === 1 ? maxBatch : smallBatch)) {
      for (const [key, value] of rows) stored.set(key, value);
      return [{ batch, changes: all.flatMap(({ change }) => change ?? []) }];
    }
    const half = Math.floor(units.length / 2);
    if (half > 0) return [...split(units.slice(0, half)), ...split(units.slice(half))];
    throw new UserRefusedError(
      'TooLarge',
      options.mayHaveParts
        ? 'too many users, groups, roles and policies that exist would have to change at one moment; change the users and the others in two steps, first those that gain a Deny'
        : 'these are too many changes for one transaction; split them',
    );
  };
  if (!options.mayHaveParts || fits(join(steps).batch, maxBatch)) return split([steps]);
  const { ordered, heads } = inSafeOrder(steps, stored);
  const units = unitsOf(ordered);
  for (const length of new Set(heads)) {
    const count = units.findIndex((unit) => unit.some((step) => step === ordered[length - 1])) + 1;
    const head = units.slice(0, count).flat();
    if (count > 0 && fits(join(head).batch, maxBatch)) return split([head, ...units.slice(count)]);
  }
  return split(units);
}

/**
 * Groups the steps that must be committed together. A Deny can move from a group or a policy to those who have it. So once
 * such an entity has changed, all further changes of existing entities belong to it.
 */
function unitsOf(steps: readonly Step[]): (readonly Step[])[] {
  const singles = steps.map((step) => [step]);
  const first = steps.findIndex(({ change }) => change !== undefined && affectsOthers(change));
  if (first < 0) return singles;
  const end = steps.findLastIndex(({ change }) => change?.before !== undefined) + 1;
  return singles.toSpliced(first, end - first, steps.slice(first, end));
}

function affectsOthers({ kind, before, after }: EntityChange): boolean {
  return kind !== 'user' && before !== undefined && after !== undefined && !isSameButForArn(before, after);
}

export function isSameButForArn(one: Entities[Kind], other: Entities[Kind]): boolean {
  return isDeepStrictEqual({ ...one, name: other.name, path: other.path }, other);
}

/**
 * The condition on `lastChange` orders a batch among all other transactions and imports. Any other write of an earlier
 * version reads and changes one row `user:`, so it conflicts only by that row, even if it is a placeholder that stays.
 */
function batchOf({ rows, sessions }: Omit<Step, 'change'>, { stored, hasAdded }: PartOptions): Batch {
  // Even a new policy can revoke access, so a full disk refuses only changes that add an entity or a key.
  const conditions: Condition[] = hasAdded ? [] : [essential];
  const operations: Operation[] = [...sessions.values()];
  for (const [key, value] of rows) {
    const place = { table: 'users', key: Buffer.from(key) };
    const old = stored.get(key);
    if (key === rowKeys.lastChange || key.startsWith(rowKeys.user('')))
      conditions.push(old === undefined ? { ...place, exists: false } : { ...place, equals: old });
    if (!stored.has(key) || !isSame(old, value))
      operations.push(value === undefined ? { type: 'delete', ...place } : { type: 'put', ...place, value });
  }
  return { conditions, operations };
}

function fits({ conditions, operations }: Batch, max: typeof maxBatch): boolean {
  let bytes = 0;
  for (const each of conditions) bytes += 'equals' in each ? each.equals.length : 0;
  for (const each of operations) bytes += each.key.length + ('value' in each ? each.value.length : 0);
  return conditions.length + operations.length <= max.items && bytes <= max.bytes;
}
