import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import type { Batch, Operation, ReadOptions, ScanPage, ScanRequest } from '../../../s3db/database.ts';
import type {
  ContentId,
  DataStore,
  Locator,
  ReadContentOptions,
  WriteContentOptions,
  WrittenContent,
} from '../../data_store.ts';
import { FileDataStore } from '../../filesystem/file_data_store.ts';
import type { GlobalState, Table } from '../../state/global_state.ts';
import { LocalState } from '../../filesystem/local_state.ts';
import { stateKey } from '../../state/keys.ts';
import { openEngine, type Engine, type EngineOptions } from '../engine.ts';

/** Wrapper around a state that lets a test inspect, delay or fail batches. */
class WatchedState implements GlobalState {
  readonly inner: GlobalState;
  /** Returns the store's time. */
  timeMs: () => number | undefined;
  /** Called instead of the batch. It calls `apply` if the batch should be applied. */
  onBatch: (batch: Batch, apply: () => Promise<void>) => Promise<void> = (_batch, apply) => apply();
  onGet: (table: Table, key: Uint8Array) => Promise<void> = () => Promise.resolve();
  /** Called before a scan, which waits for it. */
  onScan: (request: ScanRequest) => unknown = () => undefined;

  constructor(inner: GlobalState, timeMs: () => number | undefined) {
    this.inner = inner;
    this.timeMs = timeMs;
  }

  async get(table: Table, key: Uint8Array, options?: ReadOptions): Promise<Uint8Array | undefined> {
    await this.onGet(table, key);
    return this.inner.get(table, key, options);
  }
  set(table: Table, key: Uint8Array, value: Uint8Array): Promise<void> {
    return this.inner.set(table, key, value);
  }
  delete(table: Table, key: Uint8Array): Promise<void> {
    return this.inner.delete(table, key);
  }
  exists(table: Table, key: Uint8Array): Promise<boolean> {
    return this.inner.exists(table, key);
  }
  listKeys(table: Table, prefix: Uint8Array): AsyncIterable<Uint8Array> {
    return this.inner.listKeys(table, prefix);
  }
  async scan(request: ScanRequest & { readonly table: Table }): Promise<ScanPage> {
    await this.onScan(request);
    return this.inner.scan(request);
  }
  batch(batch: Batch): Promise<void> {
    // Don't pass batches for leases to `onBatch`: each engine takes its leases in the background, at a time that tests
    // don't control.
    if (batch.operations.every(({ table, key }) => table === 'state' && isLease(key)))
      return this.inner.batch(batch);
    return this.onBatch(batch, () => this.inner.batch(batch));
  }
  close(): Promise<void> {
    return Promise.resolve();
  }
}

/** Wrapper around a data store that records its contents. */
class WatchedData implements DataStore {
  readonly inner: DataStore;
  /** Locators (in hex) of content that was written and not removed. */
  readonly live = new Set<string>();
  reads = 0;
  /** Number of bytes that were read. */
  readBytes = 0;
  onRemove: (locator: Locator) => Promise<void> = () => Promise.resolve();
  onRead: (locator: Locator) => Promise<void> = () => Promise.resolve();
  afterWrite: (written: WrittenContent) => WrittenContent = (written) => written;

  constructor(inner: DataStore) {
    this.inner = inner;
  }

  async write(
    id: ContentId,
    body: AsyncIterable<Uint8Array>,
    options: WriteContentOptions,
  ): Promise<WrittenContent> {
    const written = await this.inner.write(id, body, options);
    this.live.add(Buffer.from(written.locator).toString('hex'));
    return this.afterWrite(written);
  }
  async read(locator: Locator, options?: ReadContentOptions): Promise<AsyncIterable<Uint8Array>> {
    this.reads++;
    this.readBytes += options?.range?.lengthBytes ?? 0;
    await this.onRead(locator);
    return this.inner.read(locator, options);
  }
  async remove(locator: Locator): Promise<readonly Operation[]> {
    await this.onRemove(locator);
    const operations = await this.inner.remove(locator);
    this.live.delete(Buffer.from(locator).toString('hex'));
    return operations;
  }
  close(): Promise<void> {
    return Promise.resolve();
  }
}

export interface Fixture {
  readonly state: WatchedState;
  readonly data: WatchedData;
  readonly engine: Engine;
  /** Opens another engine on the same state and data store, like a second gateway. */
  readonly another: (options?: Partial<EngineOptions>) => Promise<Engine>;
  readonly close: () => Promise<void>;
}

/**
 * Opens an engine with a real state and data store in a temporary directory. Garbage is collected only when the test
 * requests it.
 */
export async function openFixture(options: Partial<EngineOptions> = {}): Promise<Fixture> {
  const base = await mkdtemp(join(tmpdir(), 's3d-engine-'));
  const local = await LocalState.open(join(base, 'state'));
  // A test's own clock is also the store's clock, unless the test sets a different one.
  const state = new WatchedState(local, options.clock ?? (() => local.timeMs()));
  const data = new WatchedData(await FileDataStore.open(join(base, 'fs')));
  const engines: Engine[] = [];
  const another: Fixture['another'] = async (more = {}) => {
    const engine = await openEngine({
      type: 'filesystem',
      state,
      data,
      region: 'eu-test-1',
      logger: quietLogger,
      gcDelayMs: 1,
      garbageIntervalMs: 3_600_000,
      lifecycle: { tickMs: 3_600_000 },
      ...options,
      ...more,
    });
    engines.push(engine);
    return engine;
  };
  const engine = await another();
  // Engines take the lease in the background. Tests rely on the first one having it, so it must win that race.
  if (options.runsBackgroundJobs !== false)
    while (!(await local.exists('state', stateKey('engine:garbage:lease')))) await setImmediate();
  return {
    state,
    data,
    engine,
    another,
    close: async () => {
      for (const opened of engines) await opened.close();
      await local.close();
      await rm(base, { recursive: true });
    },
  };
}

function isLease(key: Uint8Array): boolean {
  const leases = [stateKey('engine:garbage:lease'), stateKey('engine:lifecycle:lease')];
  return leases.some((lease) => Buffer.compare(key, lease) === 0);
}
