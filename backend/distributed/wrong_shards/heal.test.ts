import { buffer } from 'node:stream/consumers';
import { expect, it, onTestFinished, vi } from 'vitest';
import {
  alice,
  anyone,
  bodyOf,
  bytesOf,
  get,
  md5,
  newBucket,
  patternOf,
  put,
  refusal,
  region,
  startUpload,
  uploadParts,
} from '../../../tests/contract/requests.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { checksumAlgorithms } from '../../content/checksums/checksums.ts';
import { ContentMismatchError } from '../../data_store.ts';
import { listedDamage } from '../../engine/content/damage_list.ts';
import { openEngine, type EngineOptions } from '../../engine/engine.ts';
import { openCluster } from '../testing/cluster.ts';

/** Two stripes of RS(3,2), the last one with padding. */
const content = patternOf(1_000_000);
const replaced = 'wrong shards were replaced';
const hopeless = 'cannot be repaired from its parity';

async function setUp({
  data = 3,
  parity = 2,
  ...options
}: Partial<Omit<EngineOptions, 'data'>> & { data?: number; parity?: number } = {}) {
  // Without hedged requests, a read always uses the data shards.
  const timing = { hedgeMs: 60_000, minHedgeMs: 60_000, maxHedgeMs: 60_000, lateMs: 60_000 };
  const { store, state, nodes, warnings } = await openCluster({ data, parity }, { timing });
  const logger = { ...quietLogger, error: vi.fn() };
  const engine = await openEngine({
    type: 'distributed',
    state,
    data: store,
    region,
    logger,
    gcDelayMs: 60_000,
    verifyObjects: true,
    runsBackgroundJobs: false,
    ...options,
  });
  onTestFinished(() => engine.close());
  const where = { bucket: await newBucket(engine), key: 'k', authorize: anyone };
  const newest = (node: (typeof nodes)[number]) => [...node.shards.values()].at(-1)!;
  const nodeOf = (index: number) => nodes.find((node) => newest(node).stat.index === index)!;
  return {
    engine,
    store,
    where,
    logger,
    nodeOf,
    newest,
    /** Changes a byte in a shard of the newest content, unnoticed by its node. Negative positions count from the end. */
    flip: (index: number, at: number): void => {
      const block = newest(nodeOf(index)).blocks.at(at < 0 ? -1 : 0)!;
      block[at < 0 ? block.length + at : at]! ^= 0x55;
    },
    shards: () => nodes.map((node) => md5(Buffer.concat(newest(node).blocks))),
    listed: async () => (await listedDamage({ state, logger })).map(({ key }) => key),
    puts: () => nodes.reduce((sum, node) => sum + node.puts, 0),
    logged: (text: string) => expect.poll(() => warnings.join(), { timeout: 30_000 }).toContain(text),
  };
}

it.each([
  { data: 3, parity: 2, wrong: [[1, 5]] },
  { data: 2, parity: 1, wrong: [[0, -9]] },
  { data: 1, parity: 1, wrong: [[0, 0]] },
  {
    data: 3,
    parity: 2,
    wrong: [
      [0, 5],
      [2, 5],
    ],
  },
  // The same change in the first parity shard hides the error from that shard.
  {
    data: 3,
    parity: 2,
    wrong: [
      [0, 5],
      [3, 5],
    ],
  },
  // The last byte of shard 2 is padding, which no checksum covers.
  {
    data: 3,
    parity: 2,
    wrong: [
      [0, 5],
      [2, -1],
    ],
  },
  {
    data: 10,
    parity: 4,
    wrong: [
      [0, 5],
      [1, 5],
      [2, 77],
    ],
  },
])(
  'RS($data,$parity): withholds the end and replaces only the wrong shards $wrong',
  async ({ wrong, data, parity }) => {
    const { engine, where, flip, shards, puts, logged, logger } = await setUp({ data, parity });
    await put(engine, where, content);
    const before = shards();
    for (const [index, at] of wrong) flip(index!, at!);
    let receivedBytes = 0;
    const read = async (): Promise<void> => {
      for await (const chunk of (await engine.getObject(where)).body) receivedBytes += chunk.length;
    };
    await expect(read()).rejects.toThrow(ContentMismatchError);
    expect(receivedBytes).toBeLessThan(content.length);
    expect(logger.error.mock.calls).toMatchObject([[{ bucket: where.bucket, key: 'k' }, expect.any(String)]]);
    await logged(replaced);
    expect(shards()).toEqual(before);
    expect(puts()).toBe(data + parity + wrong.length);
    expect(content.equals(await get(engine, where))).toBe(true);
  },
);

it.each([
  { data: 3, parity: 2, wrong: [0, 1, 4] },
  { data: 1, parity: 1, wrong: [0, 1] },
  { data: 2, parity: 0, wrong: [0] },
])('RS($data,$parity): writes nothing if shards $wrong are wrong', async ({ wrong, ...rs }) => {
  const { engine, where, flip, puts, logged } = await setUp(rs);
  await put(engine, where, content);
  for (const index of wrong) flip(index, 5);
  await expect(get(engine, where)).rejects.toThrow(ContentMismatchError);
  await logged(hopeless);
  expect(puts()).toBe(rs.data + rs.parity);
});

it('heals while another node is down', async () => {
  const { engine, where, flip, shards, nodeOf, logged } = await setUp();
  await put(engine, where, content);
  const before = shards();
  nodeOf(0).current = 'down';
  flip(1, 5);
  await expect(get(engine, where)).rejects.toThrow(ContentMismatchError);
  await logged(replaced);
  expect(shards()).toEqual(before);
});

it('writes nothing if a shard turns wrong after it was verified', async () => {
  const { engine, store, where, flip, puts, nodeOf, newest, logged } = await setUp();
  await put(engine, where, content);
  flip(0, 5);
  store.heal(newest(nodeOf(0)).stat.contentId, async (read) => {
    const bytes = await buffer(await read({ offset: 0, lengthBytes: content.length }));
    flip(1, 9);
    return bytes.equals(content);
  });
  await logged('could not repair wrong content');
  expect(puts()).toBe(5);
});

it.each([
  ['a frame', 0, 5],
  ['the table of frames', 2, -10],
])("heals %s under a client's key after a ranged read, without verification", async (_, index, at) => {
  const { engine, where, flip, shards, logged } = await setUp({
    verifyObjects: false,
    compression: { algorithm: 'lz4' },
  });
  const customerKey = patternOf(32);
  await put(engine, where, Buffer.alloc(9e6, 'text'), { encryption: { type: 'customer', key: customerKey } });
  const before = shards();
  flip(index, at);
  const read = () => engine.getObject({ ...where, customerKey, range: { start: 0, end: 3 } }).then(bytesOf);
  await expect(read()).rejects.toThrow();
  await logged(replaced);
  expect(shards()).toEqual(before);
  expect(String(await read())).toBe('text');
});

it.each(['CRC64NVME', 'SHA256'] as const)(
  'verifies and heals the parts of an upload with %s',
  async (algorithm) => {
    const { engine, where, flip, logged } = await setUp();
    const parts = [patternOf(5 * 1024 ** 2, 2), content];
    const upload = await startUpload(engine, where, { checksum: { algorithm } });
    await engine.completeMultipartUpload({ ...upload, parts: await uploadParts(engine, upload, parts) });
    flip(0, 5);
    await expect(get(engine, where)).rejects.toThrow(algorithm);
    await logged(replaced);
    expect(Buffer.concat(parts).equals(await get(engine, where))).toBe(true);
  },
);

it('verifies every algorithm, and makes no copy of a wrong source', async () => {
  const { engine, where, flip } = await setUp({ parity: 0 });
  for (const algorithm of checksumAlgorithms) {
    await put(engine, where, '', {
      body: { ...bodyOf('content'), checksum: { algorithm, value: () => undefined } },
    });
    expect(String(await get(engine, where))).toBe('content');
    flip(0, 0);
    await expect(get(engine, where)).rejects.toThrow(algorithm);
  }
  const copy = { ...where, key: 'copy' };
  await refusal(engine.copyObject({ ...copy, owner: alice, source: where }), 'InternalError');
  await refusal(get(engine, copy), 'NoSuchKey');
  const upload = await startUpload(engine, copy);
  await refusal(engine.uploadPartCopy({ ...upload, partNumber: 1, source: where }), 'InternalError');
});

it('lets no wrong content into the cache, even without verification', async () => {
  const { engine, where, flip, logged } = await setUp({ verifyObjects: false, cache: { sizeBytes: 1e7 } });
  await put(engine, where, content);
  await get(engine, where);
  flip(0, 5);
  await refusal(get(engine, where), 'InternalError');
  expect(engine.content.stats()).toMatchObject({ cachedBytes: 0, mismatches: 1 });
  await logged(replaced);
  expect(content.equals(await get(engine, where))).toBe(true);
});

it("content under a client's key leaves the list of damaged objects only when it is repaired", async () => {
  const { engine, where, flip, logged, listed } = await setUp();
  const customerKey = patternOf(32);
  const read = () => engine.getObject({ ...where, customerKey }).then(bytesOf);
  await put(engine, where, content, { encryption: { type: 'customer', key: customerKey } });
  flip(0, 5);
  await expect(read()).rejects.toThrow();
  await logged(replaced);
  await expect.poll(listed).toEqual([]);

  await put(engine, where, content, { encryption: { type: 'customer', key: customerKey } });
  for (const index of [0, 1, 2]) flip(index, 5);
  await expect(read()).rejects.toThrow();
  await logged(hopeless);
  expect(await listed()).toEqual(['k']);
});
