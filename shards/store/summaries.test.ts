import { describe, expect, it, vi } from 'vitest';
import type { FileSystem } from '../../base/files/file_system.ts';
import { Random, SimulatedDisk } from '../../base/files/testing/simulated_disk.ts';
import { MemoryIndex } from '../../base/level/testing/memory_index.ts';
import { Log } from '../../wal/log.ts';
import { ShardStore, type ShardStoreOptions } from './shard_store.ts';
import { bodyOf, numberedShard } from './testing/simulated_files.ts';

type Values = Map<string, Uint8Array>;

/** Opens a store. Without `values`, its index is lost. */
function open(
  fileSystem: FileSystem,
  { values = new Map(), ...options }: Partial<ShardStoreOptions> & { readonly values?: Values } = {},
): Promise<ShardStore> {
  return ShardStore.open({
    directory: '/node',
    stamp: { clusterId: 'c', nodeId: 1 },
    fileSystem,
    openIndex: async () => new MemoryIndex(values, async (apply) => apply()),
    flushIntervalMs: 0,
    log: { reserveBytes: 0 },
    ...options,
  });
}

async function put(store: ShardStore, name: number): Promise<void> {
  await store.put(numberedShard(name), { epoch: 1n, blockSizeBytes: 1000 }, bodyOf('x'.repeat(2500)));
}

/** Makes shards 1 and 2 in segment 1, and shard 3 and the deletion of shard 1 in segment 2. Segment 3 is empty. */
async function prepare(disk = new SimulatedDisk(new Random(1)), options: Partial<ShardStoreOptions> = {}) {
  const values: Values = new Map();
  await using store = await open(disk, { values, ...options });
  await put(store, 1);
  await put(store, 2);
  await store.log.roll();
  await put(store, 3);
  await store.delete(numberedShard(1));
  await store.log.roll();
  return { disk, values };
}

/** Rebuilds the index. A segment that is scanned adds its blocks to the records that are read. */
async function rebuild(disk: FileSystem): Promise<{ shards: number[]; records: number }> {
  await using store = await open(disk);
  const shards = (await store.scan({ limit: 100 })).map(({ index }) => index);
  return { shards, records: store.recovery.replay.records };
}

const fromSummaries = { shards: [2, 3], records: 4 };
const first = '/node/log/summaries/0000000001.sum';
const summariesOf = (disk: SimulatedDisk): string[] =>
  disk
    .names()
    .flatMap((name) => name.split('/summaries/00000000')[1] ?? [])
    .sort();

async function replace(
  disk: SimulatedDisk,
  { name, bytes }: { name: string; bytes: Uint8Array },
): Promise<void> {
  const file = await disk.open(name, 'write');
  await file.truncate(0);
  await file.write([bytes], 0);
  await file.close();
}

describe('a lost index', () => {
  it('is rebuilt without the blocks, and equals the old one', async () => {
    const { disk, values } = await prepare();
    expect(await rebuild(disk)).toEqual(fromSummaries);
    const rebuilt: Values = new Map();
    await (await open(disk, { values: rebuilt })).close();
    const entries = (all: Values): Values => new Map([...all].filter(([name]) => /^[es]/.test(name)));
    expect(entries(rebuilt)).toEqual(entries(values));
  });

  it('is right whichever byte of a summary is damaged or cut off', async () => {
    const { disk } = await prepare();
    const whole = Buffer.from(disk.contents(first));
    for (let at = 0; at < whole.length; at += 1) {
      const flipped = Buffer.from(whole);
      flipped[at]! ^= 1 << (at % 8);
      await replace(disk, { name: first, bytes: at % 5 === 0 ? whole.subarray(0, at) : flipped });
      expect(await rebuild(disk), `byte ${at}`).toEqual({ shards: [2, 3], records: 10 });
    }
  });

  it('is right if a summary ends early, after some of its chunks were used', async () => {
    const disk = new SimulatedDisk(new Random(1));
    const shards = Array.from({ length: 3000 }, (_, name) => Buffer.from(String(name).padStart(32)));
    {
      await using store = await open(disk);
      const options = { epoch: 1n, blockSizeBytes: 10 };
      await Promise.all(shards.map((contentId) => store.put({ contentId, index: 0 }, options, bodyOf('x'))));
      await store.log.roll();
    }
    disk.flipBit(first, { offset: disk.contents(first).length - 1, bit: 0 });
    await using store = await open(disk);
    expect(store.index.totals.shards).toBe(3000);
    expect(store.recovery.replay.records).toBeGreaterThan(3000);
    expect(store.recovery.replay.records).toBeLessThan(4000);
  });

  it('takes no summary of another segment with the same log, number and size', async () => {
    const disk = new SimulatedDisk(new Random(1));
    await (await open(disk)).close();
    const twin = disk.copy(new Random(2));
    for (const [name, each] of [disk, twin].entries()) {
      await using store = await open(each);
      await store.log.roll();
      await put(store, name);
      await store.log.roll();
    }
    const name = '/node/log/summaries/0000000002.sum';
    await replace(twin, { name, bytes: disk.contents(name) });
    expect((await rebuild(twin)).shards).toEqual([1]);
  });

  it('still knows a deletion whose record is damaged', async () => {
    const { disk } = await prepare();
    const name = '/node/log/0000000002.seg';
    disk.flipBit(name, { offset: disk.contents(name).length - 52, bit: 0 });
    expect(await rebuild(disk)).toEqual(fromSummaries);
  });

  it('reports a segment that has lost its end', async () => {
    const { disk } = await prepare();
    const name = '/node/log/0000000001.seg';
    await replace(disk, { name, bytes: Buffer.from(disk.contents(name).subarray(0, -49)) });
    await using store = await open(disk);
    expect(store.recovery.replay.damage).toMatchObject([{ segment: 1 }]);
  });
});

describe('a summary', () => {
  it('is written by a scrub where it is missing or invalid', async () => {
    const { disk, values } = await prepare();
    await disk.unlink(first);
    disk.flipBit('/node/log/summaries/0000000002.sum', { offset: 120, bit: 0 });
    {
      await using store = await open(disk, { values });
      await store.scrub();
    }
    expect(await rebuild(disk)).toEqual(fromSummaries);
  });

  it('is not written for a damaged segment, or by a scrub that was interrupted', async () => {
    const { disk, values } = await prepare();
    for (const name of summariesOf(disk)) await disk.unlink(`/node/log/summaries/00000000${name}`);
    disk.flipBit('/node/log/0000000001.seg', { offset: 500, bit: 0 });
    await using store = await open(disk, { values });
    const onRecord = ({ segment }: { segment: number }): void => {
      if (segment === 2) throw new Error('enough');
    };
    await expect(store.scrub({ onRecord })).rejects.toThrow('enough');
    expect(summariesOf(disk)).toEqual([]);
  });

  it('goes with its segment, also if an earlier version dropped that', async () => {
    const { disk, values } = await prepare();
    {
      await using store = await open(disk, { values });
      await store.compact({ minDeadFraction: 0, segments: [1] });
    }
    expect(summariesOf(disk)).toEqual(['02.sum']);
    {
      await using earlier = await Log.open({ directory: '/node/log', fileSystem: disk });
      await earlier.dropSegment(2);
    }
    await (await disk.open('/node/log/summaries/0000000009.tmp', 'create')).close();
    expect((await rebuild(disk)).shards).toEqual([2]);
    expect(summariesOf(disk)).toEqual([]);
  });

  it.each([
    ['ENOSPC', 0],
    ['EIO', 2],
  ] as const)('that fails with %s fails nothing else', async (code, reports) => {
    const disk = new SimulatedDisk(new Random(1));
    disk.fault = ({ kind, path }) => (kind === 'write' && path.includes('/summaries/') ? code : undefined);
    const onSummaryError = vi.fn();
    await prepare(disk, { onSummaryError });
    expect(onSummaryError).toHaveBeenCalledTimes(reports);
    expect(summariesOf(disk)).toEqual([]);
    expect(await rebuild(disk)).toEqual({ shards: [2, 3], records: 13 });
  });
});
