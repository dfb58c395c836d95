import { byteString } from '../../base/bytes/byte_string.ts';
import { essential, type Batch, type Condition } from '../database.ts';
import { ConditionFailedError } from '../errors.ts';
import { bytesEqual, startsWith } from '../key_bytes.ts';
import {
  encodeKey,
  openValue,
  prefixRange,
  toLevelOperation,
  validateBatch,
  type BytesLevel,
  type RowSource,
  type LevelOperation,
} from './level_tables.ts';

/**
 * Evaluates batches one after another. Each one sees the Level database and the effects of earlier batches in the same
 * round. So one synced Level batch can write the effects of all. Nobody else may write to the tables during a round:
 * everything that the round has read must still be valid when its operations are written.
 */
export class BatchRound {
  readonly #level: RowSource;
  readonly #effects = new Map<string, LevelOperation>();
  readonly #rows = new Map<string, Uint8Array | undefined>();
  /**
   * Sorted keys of all rows that earlier batches of the round have put. Created when a condition on a prefix needs
   * them.
   */
  #putKeys: Uint8Array[] | undefined;

  constructor(level: RowSource) {
    this.#level = level;
  }

  /** Reads the rows for all conditions at once. This is optional, but one read is cheaper than many. */
  async prefetch(conditions: Iterable<Condition>): Promise<void> {
    const keys: Uint8Array[] = [];
    const names: string[] = [];
    for (const condition of conditions) {
      if ('prefix' in condition) continue;
      const key = encodeKey(condition.table, condition.key);
      const name = byteString(key);
      if (this.#rows.has(name)) continue;
      this.#rows.set(name, undefined);
      keys.push(key);
      names.push(name);
    }
    if (keys.length === 0) return;
    const stored = await this.#level.getMany(keys);
    names.forEach((name, i) => this.#rows.set(name, stored[i]));
  }

  /**
   * Applies the whole batch or nothing. Returns the index of the first condition that does not hold. If all hold,
   * returns undefined, and the batch's operations are part of the round's effects.
   * @throws ValueDamagedError
   */
  async evaluate(batch: Batch): Promise<number | undefined> {
    await this.prefetch(batch.conditions);
    for (const [position, condition] of batch.conditions.entries()) {
      const holds =
        'prefix' in condition
          ? !(await this.#anyUnder(condition.table, condition.prefix))
          : this.#rowHolds(condition);
      if (!holds) return position;
    }
    if (batch.operations.length > 0) this.#putKeys = undefined;
    for (const operation of batch.operations) {
      const effect = toLevelOperation(operation);
      this.#effects.set(byteString(effect.key), effect);
    }
    return undefined;
  }

  /** Returns one operation for each row that the round changes. */
  operations(): LevelOperation[] {
    return [...this.#effects.values()];
  }

  #rowHolds(condition: Exclude<Condition, { prefix: Uint8Array }>): boolean {
    const key = encodeKey(condition.table, condition.key);
    const name = byteString(key);
    const effect = this.#effects.get(name);
    const stored =
      effect === undefined ? this.#rows.get(name) : effect.type === 'put' ? effect.value : undefined;
    if ('exists' in condition) return (stored !== undefined) === condition.exists;
    return stored !== undefined && bytesEqual(openValue(key, stored), condition.equals);
  }

  #anyPutUnder(levelPrefix: Uint8Array): boolean {
    this.#putKeys ??= [...this.#effects.values()]
      .filter((effect) => effect.type === 'put')
      .map((effect) => effect.key)
      .sort((a, b) => Buffer.compare(a, b));
    let low = 0;
    let high = this.#putKeys.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const key = this.#putKeys[middle];
      if (key !== undefined && Buffer.compare(key, levelPrefix) < 0) low = middle + 1;
      else high = middle;
    }
    const first = this.#putKeys[low];
    return first !== undefined && startsWith(first, levelPrefix);
  }

  async #anyUnder(table: string, prefix: Uint8Array): Promise<boolean> {
    // This table never has rows.
    if (table === essential.table) return false;
    const { gte, lt } = prefixRange(table, prefix);
    if (this.#anyPutUnder(gte)) return true;
    await this.#level.flushRange?.({ gte, lt });
    const keys = this.#level.keys({ gte, lt });
    try {
      for (;;) {
        const page = await keys.nextv(16);
        if (page.length === 0) return false;
        if (page.some((key) => this.#effects.get(byteString(key))?.type !== 'del')) return true;
      }
    } finally {
      await keys.close();
    }
  }
}

/**
 * Applies batches in order, each completely or not at all, in one Level write. The write is durable when this resolves,
 * unless `sync` is false. Only one such call may run at a time. Returns one result per batch, in the same order: a
 * ConditionFailedError if the batch was not applied.
 * @throws InvalidRequestError, ValueDamagedError; then no batch was applied
 */
export async function applyBatches(
  level: BytesLevel,
  batches: readonly Batch[],
  options: {
    readonly sync?: boolean;
    /** Writes the effects in place of `level`. */
    readonly writer?: Pick<BytesLevel, 'batch'> | undefined;
  } = {},
): Promise<(ConditionFailedError | undefined)[]> {
  batches.forEach(validateBatch);
  const round = new BatchRound(level);
  await round.prefetch(batches.flatMap((batch) => batch.conditions));
  const answers: (ConditionFailedError | undefined)[] = [];
  for (const batch of batches) {
    const failed = await round.evaluate(batch);
    answers.push(failed === undefined ? undefined : new ConditionFailedError(failed));
  }
  const operations = round.operations();
  if (operations.length > 0)
    await (options.writer ?? level).batch(operations, { sync: options.sync ?? true });
  return answers;
}
