import { mkdir, mkdtemp, readdir, readlink, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { observedFileSystem, type DiskOperation } from '../../base/files/disk_observer.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { canMountDisks, Disk } from '../../tests/harness/disks.ts';
import { LevelIndex } from './level_index.ts';
import { ShardStore, type ShardStoreOptions } from './shard_store.ts';
import { bodyOf, numberedShard } from './testing/simulated_files.ts';

let directory: string;
/** Runs before each read, write and sync of a file. */
let fault: (operation: DiskOperation) => Promise<unknown> | undefined;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-failing-'));
  fault = () => undefined;
});
afterEach(async () => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  await rm(directory, { recursive: true });
});

function open(options: Partial<ShardStoreOptions> = {}): Promise<ShardStore> {
  const fileSystem = observedFileSystem(new NodeFileSystem(), {
    timed: async (operation, run) => {
      await fault(operation);
      return run();
    },
    foundDamage: () => undefined,
  });
  const stamp = { clusterId: 'c1', nodeId: 1 };
  return ShardStore.open({
    directory,
    stamp,
    fileSystem,
    flushIntervalMs: 0,
    canFailAlone: true,
    ...options,
  });
}

async function put(store: ShardStore, name: number): Promise<void> {
  await store.put(numberedShard(name), { epoch: 1n, blockSizeBytes: 1000 }, bodyOf(`shard ${name}`));
}

/** Makes a closed store with shards from 0 to `count - 1`, each in a segment of its own. */
async function prepare(count: number): Promise<void> {
  await using store = await open();
  for (let name = 0; name < count; name += 1) {
    await put(store, name);
    await store.log.roll();
  }
}

/** Returns the files of the store that this process has open. */
async function openFiles(): Promise<string[]> {
  const links = (await readdir('/proc/self/fd')).map((name) =>
    readlink(`/proc/self/fd/${name}`).catch(() => ''),
  );
  return (await Promise.all(links)).filter((target) => target.startsWith(directory));
}

describe.skipIf(process.platform !== 'linux')('a store whose disk fails (needs Linux)', () => {
  /** Opens a store whose stall timer the test runs. */
  function openWithTimer(): Promise<ShardStore> {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    return open();
  }

  it('takes few threads while reads hang, fails after ten seconds, and is released when they return', async () => {
    await prepare(1);
    const store = await openWithTimer();
    await store.check(numberedShard(0));
    const disk = Promise.withResolvers<undefined>();
    let hanging = 0;
    fault = () => {
      hanging += 1;
      return disk.promise;
    };
    const reads = Promise.allSettled(Array.from({ length: 100 }, () => store.check(numberedShard(0))));
    await nextTurn();
    const writing = Promise.allSettled([put(store, 1)]);
    expect(hanging).toBe(6);
    vi.advanceTimersByTime(9000);
    expect(store.failure).toBeUndefined();
    vi.advanceTimersByTime(2000);
    const { failure } = store;
    expect(failure).toMatchObject({ code: 'log_failed' });
    expect([...(await reads), ...(await writing)].map(({ status }) => status)).not.toContain('fulfilled');
    await expect(store.stat(numberedShard(0))).rejects.toBe(failure);
    expect(store.damaged()).toEqual([]);

    const closing = store.close();
    fault = () => undefined;
    await expect(open()).rejects.toMatchObject({ code: 'log_locked' });
    disk.resolve(undefined);
    await closing;
    expect(await openFiles()).toEqual([]);
    await using again = await open({ mustExist: true });
    await again.check(numberedShard(0));
  });

  it('serves the shards in memory while a lookup in the index hangs, and then fails', async () => {
    await prepare(2);
    const store = await openWithTimer();
    await store.stat(numberedShard(0));
    const disk = Promise.withResolvers<undefined>();
    vi.spyOn(LevelIndex.prototype, 'get').mockReturnValue(disk.promise);
    const lookup = Promise.allSettled([store.stat(numberedShard(1))]);
    await store.check(numberedShard(0));
    vi.advanceTimersByTime(11_000);
    expect(await lookup).toMatchObject([{ status: 'rejected' }]);
    expect(store.failure).toMatchObject({ code: 'log_failed' });
    disk.resolve(undefined);
    await store.close();
    expect(await openFiles()).toEqual([]);
  });

  it('takes a bad sector for damage of a shard, and read errors everywhere for a failure', async () => {
    await prepare(20);
    const store = await open();
    fault = () => Promise.reject(Object.assign(new Error('input/output error'), { code: 'EIO' }));
    for (let count = 0; count < 20; count += 1)
      await expect(store.check(numberedShard(0))).rejects.toMatchObject({ code: 'shard_damaged' });
    expect(store.failure).toBeUndefined();
    for (let name = 1; name < 20; name += 1) await expect(store.check(numberedShard(name))).rejects.toThrow();
    expect(store.failure).toMatchObject({ code: 'log_failed', cause: { code: 'EIO' } });
    await store.close();
    expect(await openFiles()).toEqual([]);
  });

  it('keeps an index that the disk cannot read, unless the process has no other disk', async () => {
    await prepare(1);
    const index = join(directory, 'index');
    const [log = ''] = (await readdir(index)).filter((name) => name.endsWith('.log'));
    await rm(join(index, log));
    // Reading the unmapped beginning of the memory fails with EIO.
    await symlink('/proc/self/mem', join(index, log));
    await expect(open()).rejects.toMatchObject({ code: 'EIO' });
    expect(await readdir(index)).toContain(log);
    expect(await openFiles()).toEqual([]);
    await using store = await open({ canFailAlone: false });
    await store.check(numberedShard(0));
  });

  it('keeps an index that LevelDB fails to open by an I/O error', async () => {
    await prepare(1);
    const index = join(directory, 'index');
    await rm(join(index, 'LOCK'));
    await mkdir(join(index, 'LOCK'));
    const files = await readdir(index);
    await expect(open()).rejects.toMatchObject({ cause: { code: 'LEVEL_IO_ERROR' } });
    expect(await readdir(index)).toEqual(expect.arrayContaining(files));
  });

  it('can be stopped while it rebuilds its index', async () => {
    await prepare(3);
    await rm(join(directory, 'index'), { recursive: true });
    const stop = new AbortController();
    const onReindex = (): void => stop.abort(new Error('enough'));
    await expect(open({ signal: stop.signal, onReindex })).rejects.toThrow('enough');
    expect(await openFiles()).toEqual([]);
    await using store = await open();
    expect(await store.scan({ limit: 10 })).toHaveLength(3);
  });
});

it('writes no mark into a directory that was emptied', async () => {
  await using store = await open();
  for (const name of await readdir(directory)) if (name.startsWith('stamp')) await rm(join(directory, name));
  const to = { lineage: 'a'.repeat(32), point: 1n };
  await expect(store.mark({ from: undefined, to })).rejects.toMatchObject({ code: 'stamp_missing' });
});

it.skipIf(!canMountDisks)('writes nothing below a mount point whose disk is gone (needs root)', async () => {
  const disk = await Disk.mount(join(directory, 'disk'));
  try {
    const store = await open({ directory: disk.path });
    const index = await LevelIndex.open(join(disk.path, 'other'));
    await put(store, 0);
    await disk.vanish();
    const to = { lineage: 'a'.repeat(32), point: 1n };
    await expect(store.mark({ from: undefined, to })).rejects.toMatchObject({
      code: 'EIO',
      path: join(disk.path, 'lineage.json.tmp'),
    });
    await expect(index.clear()).rejects.toMatchObject({ code: 'ENOENT' });
    await expect(put(store, 1)).rejects.toMatchObject({ code: 'log_failed' });
    await store.close();
    await expect(open({ directory: disk.path, mustExist: true })).rejects.toMatchObject({
      code: 'stamp_missing',
    });
    expect(await readdir(disk.path)).toEqual([]);
    await disk.restore();
    await using again = await open({ directory: disk.path, mustExist: true });
    await again.check(numberedShard(0));
  } finally {
    await disk.close();
  }
});
