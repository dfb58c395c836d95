import type { Batch, Condition } from '../../s3db/database.ts';
import { bytesEqual } from '../../s3db/key_bytes.ts';
import { LockedRows } from '../../s3db/locked_rows.ts';
import { PendingRows, rowName } from './pending_rows.ts';

/** Far below the limit of a batch, because other writers wait while it is replicated. */
const maxBytes = 1024 * 1024;

/** One batch that has the same effect as several batches, one after the other, and applies only if all of them would. */
export class JointBatch {
  readonly #conditions: Condition[] = [];
  readonly #lastConditions = new Map<string, Condition>();
  readonly #pending = new PendingRows();
  readonly #rows = new LockedRows();
  #sizeBytes = 0;
  #isContradictory = false;

  /** The batch. Undefined if one part requires what an earlier one changes, so that they can't all apply. */
  get batch(): Batch | undefined {
    return this.#isContradictory
      ? undefined
      : { conditions: this.#conditions, operations: this.#pending.operations };
  }

  /** Adds a part, unless the batch would get too large. The first one always fits. Returns whether it was added. */
  add(part: Batch): boolean {
    const conditions = part.conditions.filter((one) => this.#isNew(one));
    const items = [...conditions, ...part.operations];
    const sizeBytes = items.reduce((sum, item) => sum + sizeOf(item), this.#sizeBytes);
    const isFirst = this.#sizeBytes === 0;
    if (!isFirst && sizeBytes > maxBytes) return false;
    if (!this.#rows.add({ conditions, operations: part.operations })) return false;
    this.#sizeBytes = sizeBytes;
    for (const condition of conditions) this.#require(condition);
    this.#pending.add(part.operations);
    return true;
  }

  #require(condition: Condition): void {
    if (this.#pending.judge(condition) === false) this.#isContradictory = true;
    this.#conditions.push(condition);
    if ('key' in condition) this.#lastConditions.set(rowName(condition), condition);
  }

  /** Returns false if the earlier parts already ensure the condition, by their operations or by the same condition. */
  #isNew(condition: Condition): boolean {
    const holds = this.#pending.judge(condition);
    if (holds !== undefined) return !holds;
    if ('prefix' in condition) return true;
    const last = this.#lastConditions.get(rowName(condition));
    if (last === undefined) return true;
    if ('exists' in condition) return !('exists' in last && last.exists === condition.exists);
    return !('equals' in last && bytesEqual(last.equals, condition.equals));
  }
}

type Item = Condition | Batch['operations'][number];

function sizeOf(item: Item): number {
  if ('prefix' in item) return item.prefix.length;
  return (
    item.key.length + ('equals' in item ? item.equals.length : 0) + ('value' in item ? item.value.length : 0)
  );
}
