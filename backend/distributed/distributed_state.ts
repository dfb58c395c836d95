import { abortable } from '../../base/async/waiting.ts';
import {
  essential,
  type Batch,
  type Database,
  type ReadOptions,
  type ScanPage,
  type ScanRequest,
  type WriteOptions,
} from '../../s3db/database.ts';
import type { GlobalState, SleepingDisks, Table } from '../state/global_state.ts';
import { scanPages } from '../state/state_rows.ts';
import { refuseUndeclared } from '../state/key_guard.ts';

const keysPerPage = 1000;

/** GlobalState in the metadata database, shared by all gateways. */
export class DistributedState implements GlobalState {
  readonly sleep: SleepingDisks | undefined;
  readonly #database: Database;

  /** Takes ownership of the database: closing this state closes it. */
  constructor(database: Database, sleep?: SleepingDisks) {
    this.sleep = sleep;
    this.#database = database;
  }

  async get(table: Table, key: Uint8Array, options?: ReadOptions): Promise<Uint8Array | undefined> {
    return this.#database.get(table, key, options);
  }

  /** Puts one row. Only background work does this, to store its progress, so it is also possible on a nearly full disk. */
  async set(table: Table, key: Uint8Array, value: Uint8Array): Promise<void> {
    await this.batch({ conditions: [essential], operations: [{ type: 'put', table, key, value }] });
  }

  async delete(table: Table, key: Uint8Array): Promise<void> {
    await this.batch({ conditions: [], operations: [{ type: 'delete', table, key }] });
  }

  async exists(table: Table, key: Uint8Array, options?: ReadOptions): Promise<boolean> {
    return (await this.get(table, key, options)) !== undefined;
  }

  async *listKeys(table: Table, prefix: Uint8Array): AsyncIterable<Uint8Array> {
    for await (const page of scanPages(this.#database, { table, prefix, limit: keysPerPage })) {
      for (const item of page.items) yield item.key;
    }
  }

  async scan(request: ScanRequest & { readonly table: Table }, options?: ReadOptions): Promise<ScanPage> {
    return this.#database.scan(request, options);
  }

  async batch(batch: Batch, options?: WriteOptions): Promise<void> {
    refuseUndeclared(batch);
    const waking = this.sleep?.wake(batch);
    if (waking !== undefined) await abortable(options?.signal, () => waking);
    await this.#database.batch(batch, options);
  }

  timeMs(): number | undefined {
    return this.#database.timeMs();
  }

  async close(): Promise<void> {
    await this.#database.close();
  }
}
