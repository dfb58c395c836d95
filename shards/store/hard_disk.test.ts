import { randomBytes } from 'node:crypto';
import { mkdtemp, open as openFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { segmentFileName } from '../../wal/format.ts';
import { ShardDamagedError } from '../errors.ts';
import type { ByteRange } from '../shard_storage.ts';
import { encodeShardKey } from './shard_format.ts';
import { liveEntry } from './shard_reader.ts';
import { ShardStore, type ShardStoreOptions } from './shard_store.ts';
import { numberedShard } from './testing/simulated_files.ts';

const mib = 1024 * 1024;
const block = mib / 4;
const bytes = randomBytes(8 * mib);
const putOptions = { epoch: 1n, blockSizeBytes: block };

async function open(options: Partial<ShardStoreOptions> = {}) {
  const directory = await mkdtemp(join(tmpdir(), 's3d-hard-disk-'));
  const stamp = { clusterId: 'c', nodeId: 1 };
  const store = await ShardStore.open({
    directory,
    stamp,
    flushIntervalMs: 0,
    log: { seeks: true },
    ...options,
  });
  onTestFinished(() => store.close().then(() => rm(directory, { recursive: true })));
  return { store, directory };
}

/** Stores shards whose blocks arrive in turns. */
async function putTogether(store: ShardStore, count: number): Promise<void> {
  let turn = Promise.withResolvers<undefined>();
  let waiting = 0;
  async function* body() {
    for (let at = 0; at < bytes.length; at += block) {
      const { promise, resolve } = turn;
      if (++waiting % count === 0) {
        turn = Promise.withResolvers();
        resolve(undefined);
      }
      await promise;
      yield bytes.subarray(at, at + block);
    }
  }
  await Promise.all(
    Array.from({ length: count }, (_, name) => store.put(numberedShard(name), putOptions, body())),
  );
}

/** Returns the number of seeks that a read of the shard needs. */
async function runsOf(store: ShardStore, name: number): Promise<number> {
  const { blocks } = (await liveEntry(store.index, encodeShardKey(numberedShard(name))))!;
  return blocks.filter(({ segment, offset }, at) => {
    const before = blocks[at - 1];
    return before?.segment !== segment || offset - before.offset > 1.5 * block;
  }).length;
}

async function read(store: ShardStore, name: number, range?: ByteRange): Promise<Buffer> {
  return buffer((await store.get(numberedShard(name), range)).body);
}

describe('writing shards', () => {
  it('needs one sync for a shard, on any disk', async () => {
    const { store } = await open({ log: { seeks: false } });
    await putTogether(store, 1);
    expect(store.log.syncs).toBe(1);
  });

  it.each([
    { runMemoryBytes: 64 * mib, least: 1, most: 3 },
    { runMemoryBytes: 4 * mib, least: 4, most: 10 },
    { runMemoryBytes: 0, least: 28, most: 32 },
  ])('gathers runs as long as $runMemoryBytes bytes allow', async ({ runMemoryBytes, least, most }) => {
    const { store } = await open({ runMemoryBytes });
    await putTogether(store, 4);
    for (const name of [0, 1, 2, 3]) {
      expect(await runsOf(store, name)).toSatisfy((runs: number) => runs >= least && runs <= most);
      expect((await read(store, name)).equals(bytes)).toBe(true);
    }
  });

  it("writes none of a failed put's gathered blocks, and gives their memory to others", async () => {
    const { store } = await open({ runMemoryBytes: 16 * mib });
    const { promise: failure, reject } = Promise.withResolvers<undefined>();
    let gathering = 0;
    async function* failing() {
      yield bytes.subarray(0, 2 * block);
      await nextTurn();
      yield bytes.subarray(0, 3 * mib);
      gathering += 1;
      await failure;
    }
    const puts = [10, 11, 12, 13].map((name) => store.put(numberedShard(name), putOptions, failing()));
    await expect.poll(() => gathering).toBe(4);
    reject(new Error('gone'));
    await Promise.all(puts.map((put) => expect(put).rejects.toThrow('gone')));
    expect((await store.usage()).usedBytes).toBeLessThan(3 * mib);
    await putTogether(store, 4);
    expect(await runsOf(store, 3)).toBeLessThanOrEqual(3);
  });
});

describe('compaction', () => {
  it('puts scattered shards together', async () => {
    const { store } = await open({ log: { seeks: false } });
    await putTogether(store, 4);
    await Promise.all([0, 1].map((name) => store.delete(numberedShard(name))));
    await store.log.roll();
    const { syncs } = store.log;
    expect(await store.compact({ minDeadFraction: 0.4 })).toMatchObject([{ segment: 1, kept: false }]);
    expect([await runsOf(store, 2), await runsOf(store, 3)]).toEqual([1, 1]);
    expect(store.log.syncs - syncs).toBeLessThanOrEqual(2);
    for (const name of [2, 3]) expect((await read(store, name)).equals(bytes)).toBe(true);
  });
});

describe('reading from a hard disk', () => {
  it('fetches each run once, and nothing that the reader will not ask for', async () => {
    const { store } = await open();
    await putTogether(store, 1);
    const prefetch = vi.spyOn(store.log, 'prefetch');
    const fetched = () => prefetch.mock.calls.map(([range]) => Math.round(range.lengthBytes / mib));
    await read(store, 0, { offset: 7 * mib, lengthBytes: 100 });
    expect(fetched()).toEqual([]);
    const windows = [0, 1, 2, 3, 4, 5].map((at) =>
      read(store, 0, { offset: at * mib, lengthBytes: mib, followingBytes: (5 - at) * mib }),
    );
    expect(Buffer.concat(await Promise.all(windows)).equals(bytes.subarray(0, 6 * mib))).toBe(true);
    expect(fetched()).toEqual([4, 2]);
  });

  it('reports damage only for the block that has it', async () => {
    const { store, directory } = await open();
    await putTogether(store, 1);
    await using file = await openFile(join(directory, 'log', segmentFileName(1)), 'r+');
    await file.write(Buffer.alloc(100), 0, 100, 2 * mib + block / 2);
    const first = await read(store, 0, { offset: 0, lengthBytes: mib, followingBytes: 7 * mib });
    expect([first.equals(bytes.subarray(0, mib)), store.damagedCount]).toEqual([true, 0]);
    await expect(read(store, 0)).rejects.toThrow(ShardDamagedError);
  });
});
