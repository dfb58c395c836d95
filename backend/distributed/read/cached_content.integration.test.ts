import { randomBytes } from 'node:crypto';
import { mkdtemp, open, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { newPort } from '../../../base/threads/calls.ts';
import { systemClock } from '../../../base/time/clock.ts';
import { ShardStore } from '../../../shards/store/shard_store.ts';
import { serveStorage, ThreadStorage } from '../../../shards/thread_storage.ts';
import { ContentDamagedError, ContentMissingError, type ReadContentOptions } from '../../data_store.ts';
import { LocalState } from '../../filesystem/local_state.ts';
import { DistributedDataStore } from '../data_store.ts';
import { decodeLocator } from '../locator.ts';

const blockBytes = 256 * 1024;

async function* once(bytes: Uint8Array) {
  yield bytes;
}

/** Five real stores with the code 3+2. `gets` counts the reads that reach them. */
async function openRig(usesPorts: boolean) {
  const directory = await mkdtemp(join(tmpdir(), 's3d-cached-'));
  const state = await LocalState.open(join(directory, 'state'));
  const stores = await Promise.all(
    [0, 1, 2, 3, 4].map((nodeId) =>
      ShardStore.open({
        directory: join(directory, `node-${nodeId}`),
        stamp: { clusterId: 'test', nodeId },
        offersCachedBlocks: true,
      }),
    ),
  );
  const spies = stores.map((store) => vi.spyOn(store, 'get'));
  const nodes = stores
    .map((store) => (usesPorts ? new ThreadStorage(newPort((port) => serveStorage(port, store))) : store))
    .map((storage, id) => ({
      id,
      host: `host-${id}`,
      storage,
      state: () => 'up' as const,
      cachedBlocks: () => storage.cachedBlocks,
    }));
  const data = await DistributedDataStore.open({
    rs: { data: 3, parity: 2 },
    nodes: () => nodes,
    state,
    clock: systemClock,
    logger: quietLogger,
    randomBytes,
    holder: 'test',
    // A hedged read could leave a data block unread on a busy machine.
    timing: { hedgeMs: 60_000, minHedgeMs: 60_000, maxHedgeMs: 60_000, lateMs: 60_000 },
  });
  onTestFinished(async () => {
    await data.close();
    await Promise.all([state, ...stores].map((part) => part.close()));
    await rm(directory, { recursive: true });
  });
  const gets = () => spies.reduce((sum, spy) => sum + spy.mock.calls.length, 0);

  /** Stores content and reads it once, which brings it into the page cache. */
  async function cached(sizeBytes: number) {
    const content = randomBytes(sizeBytes);
    // With random IDs, two blocks would now and then want the same slot.
    const contentId = Buffer.alloc(32, String(sizeBytes));
    const { locator } = await data.write(contentId, once(content), { sizeBytes });
    const { placement } = decodeLocator(locator);
    const read = async (options?: ReadContentOptions) => {
      const chunks = [];
      for await (const chunk of await data.read(locator, options)) {
        chunks.push(Buffer.from(chunk));
        bufferPool.sent(chunk);
      }
      return Buffer.concat(chunks);
    };
    const isRight = async () => (await read()).equals(content);
    const storeOf = (index: number) => stores[placement[index]!]!;
    /** Changes the byte of the content at this offset in the segment of a data shard. */
    const damage = async (index: number, offset: number) => {
      const log = join(directory, `node-${placement[index]}`, 'log');
      const [name] = (await readdir(log)).filter((one) => one.endsWith('.seg'));
      await using file = await open(join(log, name!), 'r+');
      const at = (await file.readFile()).indexOf(content.subarray(offset, offset + 32));
      expect(at).toBeGreaterThan(0);
      await file.write(Buffer.of(content[offset]! ^ 1), 0, 1, at);
    };
    expect(await isRight()).toBe(true);
    return { content, contentId, locator, read, isRight, storeOf, damage };
  }
  return { data, stores, gets, cached };
}

describe.runIf(process.platform === 'linux').each([
  ['on this thread', false],
  ['behind ports', true],
])('cached blocks of stores %s', (_, usesPorts) => {
  test('give every range of content of every size without a call to a node', async () => {
    const { gets, cached } = await openRig(usesPorts);
    for (const sizeBytes of [1, 2, 16_385, blockBytes, 3 * blockBytes, 3 * blockBytes + 1, 2_000_003]) {
      const { content, read, isRight } = await cached(sizeBytes);
      const before = gets();
      expect(await isRight()).toBe(true);
      const place = fc.nat(sizeBytes - 1);
      await fc.assert(
        fc.property(place, place, async (a, b) => {
          const range = { offset: Math.min(a, b), lengthBytes: Math.abs(a - b) + 1 };
          const expected = content.subarray(range.offset, range.offset + range.lengthBytes);
          expect((await read({ range })).equals(expected)).toBe(true);
        }),
        { numRuns: 25 },
      );
      expect(gets()).toBe(before);
    }
  });

  test('leave a damaged block to parity, also in the middle of a read, and the store learns of it', async () => {
    const { cached } = await openRig(usesPorts);
    const { isRight, damage, storeOf } = await cached(9 * blockBytes);
    await damage(1, 4 * blockBytes + 17);
    expect(await isRight()).toBe(true);
    expect(storeOf(1).damagedCount).toBe(1);
  });

  test('fail a read of a stripe that is lost, and from then on before its first byte', async () => {
    const { data, cached } = await openRig(usesPorts);
    const { contentId, locator, read, damage, storeOf } = await cached(3 * blockBytes);
    await damage(1, blockBytes);
    for (const index of [3, 4]) await storeOf(index).delete({ contentId, index });
    await expect(read()).rejects.toThrow(ContentDamagedError);
    await expect(data.read(locator)).rejects.toThrow(ContentDamagedError);
  });

  test('are not read once their shard is replaced or deleted', async () => {
    const { stores, cached } = await openRig(usesPorts);
    const { contentId, read, storeOf } = await cached(6 * blockBytes);
    const other = randomBytes(2 * blockBytes);
    await storeOf(0).put({ contentId, index: 0 }, { epoch: 1n, blockSizeBytes: blockBytes }, once(other));
    for (const _ of ['from the node', 'from the cache'])
      expect((await read()).subarray(0, blockBytes).equals(other.subarray(0, blockBytes))).toBe(true);
    for (const index of stores.keys()) await storeOf(index).delete({ contentId, index });
    await expect(read()).rejects.toThrow(ContentMissingError);
  });

  test('are found again after compaction has moved them', async () => {
    const { stores, gets, cached } = await openRig(usesPorts);
    const { isRight } = await cached(50_000);
    for (const store of stores) {
      await store.log.roll();
      expect(await store.compact({ minDeadFraction: 0 })).toHaveLength(1);
    }
    const before = gets();
    for (const _ of ['from the nodes', 'from the cache']) expect(await isRight()).toBe(true);
    expect(gets()).toBe(before + 3);
  });

  test('count as the work of clients, let other requests run, and end with their signal', async () => {
    const { data, cached } = await openRig(usesPorts);
    const { locator, storeOf } = await cached(12 * blockBytes);
    const saw = vi.spyOn(storeOf(0).pace.clients, 'saw');
    const controller = new AbortController();
    const stream = await data.read(locator, { signal: controller.signal });
    setImmediate(() => controller.abort(new Error('gone')));
    await expect(Array.fromAsync(stream)).rejects.toThrow('gone');
    await expect.poll(() => saw.mock.calls.length).toBeGreaterThan(0);
  });
});
