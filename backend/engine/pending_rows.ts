import assert from 'node:assert/strict';
import { byteString } from '../../base/bytes/byte_string.ts';
import type { Condition, Operation, ScanPage, ScanRequest } from '../../s3db/database.ts';
import { bytesEqual, startsWith } from '../../s3db/key_bytes.ts';
import type { GlobalState, Table } from '../state/global_state.ts';

/** Returns a text that stands for a row, as the key of a Map. */
export function rowName(row: { readonly table: string; readonly key: Uint8Array }): string {
  return `${row.table}/${byteString(row.key)}`;
}

/** Operations that are not committed yet. Of several on one row, the last counts. */
export class PendingRows {
  readonly #operations = new Map<string, Operation>();

  get operations(): Operation[] {
    return [...this.#operations.values()];
  }

  add(operations: readonly Operation[]): void {
    for (const operation of operations) this.#operations.set(rowName(operation), operation);
  }

  /** Returns whether a condition holds after the operations. Undefined if that depends on the stored rows. */
  judge(condition: Condition): boolean | undefined {
    if ('prefix' in condition) return this.#under(condition).length === 0 ? undefined : false;
    const operation = this.#operations.get(rowName(condition));
    if (operation === undefined) return undefined;
    if ('exists' in condition) return condition.exists === (operation.type === 'put');
    return operation.type === 'put' && bytesEqual(operation.value, condition.equals);
  }

  /** Returns the metadata as it will be after the operations, for reading single rows and pages. */
  over(state: GlobalState): GlobalState {
    const get: GlobalState['get'] = async (table, key, options) => {
      const operation = this.#operations.get(rowName({ table, key }));
      if (operation === undefined) return state.get(table, key, options);
      return operation.type === 'put' ? operation.value : undefined;
    };
    const refuse = (): never => assert.fail('an attempt to commit only reads rows and pages');
    return {
      get,
      exists: async (table, key, options) => (await get(table, key, options)) !== undefined,
      scan: (request) => this.#scan(state, request),
      timeMs: () => state.timeMs(),
      ...{ listKeys: refuse, set: refuse, delete: refuse, batch: refuse, close: refuse },
    };
  }

  async #scan(state: GlobalState, request: ScanRequest & { readonly table: Table }): Promise<ScanPage> {
    assert(request.delimiter === undefined, 'pending rows are not grouped by a delimiter');
    const { startAfter, limit } = request;
    const pending = this.#under(request).filter(
      ({ key }) => startAfter === undefined || Buffer.compare(key, startAfter) > 0,
    );
    if (pending.length === 0) return state.scan(request);
    const stored: ScanPage['items'][number][] = [];
    let place: { readonly startAfter?: Uint8Array } | undefined = {};
    // A page whose rows are all deleted must not look like the end.
    while (place !== undefined && stored.length <= limit) {
      const page: ScanPage = await state.scan({ ...request, ...place, limit: limit + pending.length });
      stored.push(...page.items.filter(({ key }) => !this.#operations.has(rowName({ ...request, key }))));
      place = page.next === undefined ? undefined : { startAfter: page.next };
    }
    const all = [...stored, ...pending.filter((operation) => operation.type === 'put')];
    const items = all.sort((a, b) => Buffer.compare(a.key, b.key)).slice(0, limit);
    const next = all.length > limit ? items.at(-1)?.key : undefined;
    return { items, prefixes: [], truncated: next !== undefined, ...(next === undefined ? {} : { next }) };
  }

  #under(range: { readonly table: string; readonly prefix: Uint8Array }): Operation[] {
    return this.operations.filter(({ table, key }) => table === range.table && startsWith(key, range.prefix));
  }
}
