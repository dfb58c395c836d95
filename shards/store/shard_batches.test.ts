import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { ShardInvalidError } from '../errors.ts';
import { maxBatchBytes, type NewShard, type WholeShard } from '../shard_storage.ts';
import { ShardStore } from './shard_store.ts';

let directory: string;
let store: ShardStore;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-batches-'));
  store = await ShardStore.open({ directory, stamp: { clusterId: 'c', nodeId: 1 }, flushIntervalMs: 0 });
});

afterEach(async () => {
  await store.close();
  await rm(directory, { recursive: true });
});

function newShards(count: number, { sizeBytes = 500, blockSizeBytes = 500 } = {}): NewShard[] {
  return Array.from({ length: count }, (_, index) => ({
    contentId: randomBytes(32),
    index,
    epoch: BigInt(index),
    sizeBytes,
    blockSizeBytes,
    pieces: [randomBytes(sizeBytes)],
  }));
}

function shown(shard: WholeShard | undefined): string | undefined {
  return shard && `${shard.epoch} ${Buffer.concat(shard.pieces).toString('hex')}`;
}

describe('batches of shards', () => {
  it('are stored with one sync, and neighbours are read with one call', async () => {
    const shards = newShards(50);
    const syncs = store.log.syncs;
    await store.background.putMany(shards);
    expect(store.log.syncs).toBe(syncs + 1);
    const reads = [vi.spyOn(store.log, 'read'), vi.spyOn(store.log, 'readRun')];
    const wanted = shards.toReversed();
    expect((await store.background.getMany(wanted)).map(shown)).toEqual(wanted.map(shown));
    expect(reads.map(({ mock }) => mock.calls.length)).toEqual([0, 1]);
  });

  it('are read in the order of the disk', async () => {
    const shards = newShards(12, { sizeBytes: 1200 });
    for (const shard of shards) await store.background.putMany([shard]);
    const read = vi.spyOn(store.log, 'read');
    const wanted = shards.toReversed();
    expect((await store.background.getMany(wanted)).map(shown)).toEqual(wanted.map(shown));
    const offsets = read.mock.calls.map(([{ offset }]) => offset);
    expect(offsets).toHaveLength(36);
    expect(offsets).toEqual(offsets.toSorted((a, b) => a - b));
  });

  it('leave out only the shards that are damaged, deleted or of another size', async () => {
    const shards = newShards(5);
    await store.background.putMany(shards);
    const name = (await readdir(join(directory, 'log'))).find((file) => /^\d/.test(file))!;
    const segment = await readFile(join(directory, 'log', name));
    segment[segment.indexOf(shards[1]!.pieces[0]!) + 7]! ^= 1;
    await writeFile(join(directory, 'log', name), segment);
    await store.delete(shards[2]!);
    const found = await store.background.getMany(shards.with(3, { ...shards[3]!, sizeBytes: 499 }));
    expect(found.map(shown)).toEqual([shards[0], undefined, undefined, undefined, shards[4]].map(shown));
    expect(store.damaged().map(({ shard }) => shard.index)).toEqual([1]);
  });

  it('are refused if they would take too much memory', async () => {
    const wanted = [{ contentId: randomBytes(32), index: 0, sizeBytes: maxBatchBytes + 1 }];
    await expect(store.background.getMany(wanted)).rejects.toThrow(ShardInvalidError);
  });
});

async function reopenAsHardDisk(): Promise<void> {
  await store.close();
  const log = { seeks: true };
  store = await ShardStore.open({ directory, stamp: { clusterId: 'c', nodeId: 1 }, flushIntervalMs: 0, log });
}

describe('batches on a hard disk', () => {
  it.each([100_000, 30_000])(
    'are fetched in long runs through small gaps, with blocks of %i bytes',
    async (blockSizeBytes) => {
      await reopenAsHardDisk();
      const shards = newShards(100, { sizeBytes: 100_000, blockSizeBytes });
      for (const shard of shards) await store.background.putMany([shard]);
      const prefetch = vi.spyOn(store.log, 'prefetch');
      const wanted = shards.filter((_, at) => at % 3 === 0 && (at < 60 || at >= 80)).toReversed();
      expect((await store.background.getMany(wanted)).map(shown)).toEqual(wanted.map(shown));
      const spans = prefetch.mock.calls.map(([{ lengthBytes }]) => Math.round(lengthBytes / 100_000));
      expect(spans).toEqual([43, 13, 19]);
    },
  );
});
