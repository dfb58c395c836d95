import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Random, SimulatedDisk } from '../../base/files/testing/simulated_disk.ts';
import { LevelStore } from '../../base/level/level_store.ts';
import { MemoryIndex } from '../../base/level/testing/memory_index.ts';
import { abortable } from '../../base/async/waiting.ts';
import { isIndexLost, LevelIndex } from './level_index.ts';
import { ShardStore } from './shard_store.ts';
import { bodyOf, numberedShard, openSimulatedStore } from './testing/simulated_files.ts';

const stamp = { clusterId: 'c', nodeId: 1 };
const options = { epoch: 1n, blockSizeBytes: 1000 };

/** Makes a store with a shard in each of many segments. It is opened with an index whose check the test ends. */
async function rig(segments: number) {
  const disk = new SimulatedDisk(new Random(1));
  const values = new Map<string, Uint8Array>();
  await using first = await openSimulatedStore(disk, values);
  for (let name = 0; name < segments; name += 1) {
    await first.put(numberedShard(name), options, bodyOf('x'.repeat(name + 1)));
    await first.log.roll();
  }
  const check = Promise.withResolvers<undefined>();
  const checked = (signal: AbortSignal): Promise<void> => abortable(signal, () => check.promise);
  const open = (): Promise<ShardStore> =>
    ShardStore.open({
      directory: '/node',
      stamp,
      fileSystem: disk,
      openIndex: async () => Object.assign(new MemoryIndex(values, async (apply) => apply()), { checked }),
      flushIntervalMs: 0,
      defersChecks: true,
    });
  return { disk, values, check, open, sizes: first.log.segments.slice(0, -1) };
}

it('a store serves before it has opened its old segments, and learns their sizes afterwards', async () => {
  const { disk, check, open, sizes } = await rig(40);
  const opened = vi.spyOn(disk, 'open');
  await using store = await open();
  expect(new Set(opened.mock.calls.map(([name]) => name).filter((name) => name.endsWith('.seg'))).size).toBe(
    16,
  );
  await store.check(numberedShard(0));
  check.resolve(undefined);
  await store.checked();
  expect(store.log.segments.slice(0, -1)).toEqual(sizes);
});

it('a segment that cannot be opened fails the store afterwards', async () => {
  const { disk, check, open } = await rig(20);
  await using store = await open();
  await disk.unlink('/node/log/0000000001.seg');
  check.resolve(undefined);
  await expect(store.checked()).rejects.toMatchObject({ code: 'ENOENT' });
  expect(store.failure).toMatchObject({ code: 'ENOENT' });
});

it('a segment that has failed the check keeps the store from serving again, until it can be opened', async () => {
  const { disk, check, open } = await rig(20);
  check.resolve(undefined);
  const inner = disk.open.bind(disk);
  const opened = vi.spyOn(disk, 'open').mockImplementation(async (name, mode) => {
    if (name.endsWith('01.seg')) throw new Error('unreadable inode');
    return inner(name, mode);
  });
  {
    await using store = await open();
    await expect(store.checked()).rejects.toThrow('unreadable inode');
  }
  await expect(open()).rejects.toThrow('unreadable inode');
  await expect(open()).rejects.toThrow('unreadable inode');
  opened.mockRestore();
  await using store = await open();
  await store.check(numberedShard(0));
  expect(disk.names()).not.toContain('/node/log/checking');
});

it('a stop while the segments are opened does not slow down the next start', async () => {
  const { disk, check, open } = await rig(20);
  const store = await open();
  const inner = disk.open.bind(disk);
  const closed = Promise.withResolvers<undefined>();
  vi.spyOn(disk, 'open').mockImplementation((name, mode) => {
    if (name.endsWith('01.seg')) store.close().then(() => closed.resolve(undefined), closed.reject);
    return inner(name, mode);
  });
  check.resolve(undefined);
  await closed.promise;
  expect(disk.names()).not.toContain('/node/log/checking');
});

it('compaction drops nothing before the check has passed', async () => {
  const { check, open } = await rig(2);
  await using store = await open();
  await store.delete(numberedShard(0));
  const dropped = vi.spyOn(store.log, 'scanSegment');
  const compacting = store.compact();
  await store.put(numberedShard(7), options, bodyOf('meanwhile'));
  expect(dropped).not.toHaveBeenCalled();
  check.reject(new Error('damaged'));
  await expect(compacting).rejects.toThrow('damaged');
  expect(store.log.has(1)).toBe(true);
});

it('a store closes in the middle of its check', async () => {
  const { open } = await rig(1);
  const store = await open();
  await store.close();
  await expect(store.checked()).rejects.toMatchObject({ code: 'store_closed' });
  expect(store.failure).toBeUndefined();
});

it('an index whose table fails the deferred check is rebuilt', async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-start-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const index = join(directory, 'index');
  const open = (): Promise<ShardStore> =>
    ShardStore.open({
      directory,
      stamp,
      defersChecks: true,
      openIndex: (place) => LevelIndex.open(place, { foregroundBytes: 0 }),
    });
  {
    await using store = await open();
    await store.put(numberedShard(1), options, bodyOf('content'));
  }
  const level = await LevelStore.open(index);
  await level.compact(Buffer.from([0]), Buffer.from([255]));
  await level.close();
  const [table = ''] = (await readdir(index)).filter((name) => name.endsWith('.ldb'));
  const bytes = await readFile(join(index, table));
  bytes[20]! ^= 1;
  await writeFile(join(index, table), bytes);
  {
    await using storage = Object.assign(await LevelIndex.open(index, { foregroundBytes: 0 }), {
      [Symbol.asyncDispose]: (): Promise<void> => storage.close(),
    });
    await expect(storage.checked(new AbortController().signal)).rejects.toSatisfy(isIndexLost);
  }
  // Without the trace of the failed check, the opening itself meets the damage.
  for (const name of await readdir(index)) if (name.endsWith('.unchecked')) await rm(join(index, name));
  await using store = await open();
  expect(store.recovery.replay.rebuilt).toBe(true);
  await store.check(numberedShard(1));
});

it('a wrong count of live bytes is found after the start, and the next one rebuilds the index', async () => {
  const { values, check, open } = await rig(2);
  check.resolve(undefined);
  values.get('s\0\0\0\x01')![2]! ^= 1;
  {
    await using store = await open();
    await expect(store.compact()).rejects.toSatisfy(isIndexLost);
  }
  await using store = await open();
  expect(store.recovery.replay.rebuilt).toBe(true);
  await store.check(numberedShard(0));
});

it('a put survives a crash directly after a start that found the end of the log lost', async () => {
  const disk = new SimulatedDisk(new Random(1));
  const values = new Map<string, Uint8Array>();
  {
    await using store = await openSimulatedStore(disk, values);
    await store.put(numberedShard(1), options, bodyOf('x'.repeat(900)));
  }
  await (await disk.open('/node/log/0000000001.seg', 'write')).truncate(64);
  await using crashing = await openSimulatedStore(disk, values);
  await crashing.put(numberedShard(2), options, bodyOf('acknowledged'));
  await using store = await openSimulatedStore(disk.copy(new Random(2)).afterCrash(), new Map(values));
  expect(await store.stat(numberedShard(2))).toMatchObject({ sizeBytes: 12 });
});
