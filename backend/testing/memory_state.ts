import {
  essential,
  isEssential,
  type Batch,
  type Condition,
  type Operation,
  type ScanPage,
  type ScanRequest,
} from '../../s3db/database.ts';
import { ConditionFailedError, UnavailableError } from '../../s3db/errors.ts';
import { commonPrefixOf } from '../../s3db/tables/scan.ts';
import type { GlobalState, Table } from '../state/global_state.ts';
import { refuseUndeclared } from '../state/key_guard.ts';

/** GlobalState that keeps all rows in memory. */
export class MemoryState implements GlobalState {
  readonly rows = new Map<string, Uint8Array>();
  /** If set, every call fails with this error. */
  failure: Error | undefined;
  /** Whether the disk is nearly full, so that only essential batches are accepted. */
  isNearlyFull = false;

  async get(table: Table, key: Uint8Array): Promise<Uint8Array | undefined> {
    this.#check();
    return this.rows.get(name(table, key));
  }

  async set(table: Table, key: Uint8Array, value: Uint8Array): Promise<void> {
    await this.batch({ conditions: [essential], operations: [{ type: 'put', table, key, value }] });
  }

  async delete(table: Table, key: Uint8Array): Promise<void> {
    await this.batch({ conditions: [], operations: [{ type: 'delete', table, key }] });
  }

  async exists(table: Table, key: Uint8Array): Promise<boolean> {
    return (await this.get(table, key)) !== undefined;
  }

  async *listKeys(table: Table, prefix: Uint8Array): AsyncIterable<Uint8Array> {
    const page = await this.scan({ table, prefix, limit: 10_000 });
    for (const item of page.items) yield item.key;
  }

  async scan(request: ScanRequest & { readonly table: Table }): Promise<ScanPage> {
    this.#check();
    const prefix = name(request.table, request.prefix);
    const after = request.startAfter === undefined ? '' : name(request.table, request.startAfter);
    const found: { readonly key: Uint8Array; readonly value?: Uint8Array }[] = [];
    const rows = [...this.rows].filter(([key]) => key.startsWith(prefix) && key > after);
    for (const [text, value] of rows.sort(([a], [b]) => (a < b ? -1 : 1))) {
      const key = Buffer.from(text.slice(request.table.length + 1), 'hex');
      const common = commonPrefixOf(key, request);
      const before = found.at(-1)?.key ?? request.startAfter;
      if (common === undefined) found.push({ key, value });
      else if (before === undefined || Buffer.compare(before, common) !== 0) found.push({ key: common });
    }
    const page = found.slice(0, request.limit);
    const last = page.at(-1);
    const truncated = found.length > page.length;
    return {
      items: page.flatMap(({ key, value }) => (value === undefined ? [] : [{ key, value }])),
      prefixes: page.filter(({ value }) => value === undefined).map(({ key }) => key),
      truncated,
      ...(truncated && last !== undefined ? { next: last.key } : {}),
    };
  }

  async batch(batch: Batch): Promise<void> {
    this.#check();
    refuseUndeclared(batch);
    if (this.isNearlyFull && !isEssential(batch)) throw new UnavailableError('the disk is nearly full');
    batch.conditions.forEach((condition, i) => {
      if (!this.#holds(condition)) throw new ConditionFailedError(i);
    });
    for (const operation of batch.operations) this.#apply(operation);
  }

  timeMs(): number {
    return Date.now();
  }

  async close(): Promise<void> {
    // There is nothing to close.
  }

  #check(): void {
    if (this.failure !== undefined) throw this.failure;
  }

  #holds(condition: Condition): boolean {
    if ('prefix' in condition) {
      const prefix = name(condition.table, condition.prefix);
      return ![...this.rows.keys()].some((key) => key.startsWith(prefix));
    }
    const value = this.rows.get(name(condition.table, condition.key));
    if ('exists' in condition) return (value !== undefined) === condition.exists;
    return value !== undefined && Buffer.compare(value, condition.equals) === 0;
  }

  #apply(operation: Operation): void {
    const key = name(operation.table, operation.key);
    if (operation.type === 'put') this.rows.set(key, operation.value);
    else this.rows.delete(key);
  }
}

function name(table: string, key: Uint8Array): string {
  return `${table}:${Buffer.from(key).toString('hex')}`;
}
