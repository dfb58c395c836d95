import { randomBytes } from 'node:crypto';
import { describe, expect, it } from 'vitest';

import { ContentDamagedError } from '../data_store.ts';
import { sealBytes } from './inline_content.ts';
import { decodeLocator } from './locator.ts';
import { chunks, get, openCluster, shardCount } from './testing/cluster.ts';

const limit = 1000;
const open = () => openCluster({ data: 3, parity: 2 }, { inlineBytes: limit - sealBytes });

describe('small content', () => {
  it('is in its locator up to the limit, however its chunks come, and has no shards', async () => {
    const cluster = await open();
    for (const size of [0, 1, 999, 1000, 1001, 5000]) {
      for (const chunkBytes of [1, 300, 100_000]) {
        for (const options of [{}, { sizeBytes: size }]) {
          const before = shardCount(cluster);
          const bytes = randomBytes(size);
          const written = await cluster.store.write(randomBytes(32), chunks(bytes, chunkBytes), options);
          expect(written.sizeBytes).toBe(size);
          expect((await get(cluster.store, written.locator)).equals(bytes)).toBe(true);
          const range = { offset: Math.floor(size / 3), lengthBytes: Math.floor(size / 2) };
          const part = bytes.subarray(range.offset, range.offset + range.lengthBytes);
          expect((await get(cluster.store, written.locator, { range })).equals(part)).toBe(true);
          expect(shardCount(cluster) - before).toBe(size > limit ? 5 : 0);
        }
      }
    }
    await cluster.store.close();
  });

  it('does not rely on the memory of earlier chunks', async () => {
    const { store } = await open();
    const shared = Buffer.alloc(400);
    for (const count of [2, 6]) {
      const body = async function* () {
        for (let i = 0; i < count; i += 1) yield shared.fill(i);
      };
      const { locator } = await store.write(randomBytes(32), body(), {});
      const expected = Buffer.concat(Array.from({ length: count }, (_, i) => Buffer.alloc(400, i)));
      expect((await get(store, locator)).equals(expected)).toBe(true);
    }
    await store.close();
  });

  it('is not returned if it is damaged', async () => {
    const { store } = await open();
    const { locator } = await store.write(randomBytes(32), chunks(randomBytes(500)), {});
    locator[locator.length - 1]! ^= 1;
    await expect(get(store, locator)).rejects.toThrow(ContentDamagedError);
    // One damaged row must not stop those who go through all content, nor keep its own removal from ending.
    expect(decodeLocator(locator).placement).toEqual([]);
    expect(await store.remove(locator)).toEqual([]);
    await store.close();
  });

  it('needs no nodes, and nothing is left to remove', async () => {
    const { store, nodes } = await open();
    for (const node of nodes) node.current = 'down';
    const { locator, conditions } = await store.write(randomBytes(32), chunks(randomBytes(500)), {});
    expect([conditions, await store.remove(locator), decodeLocator(locator).placement]).toEqual([[], [], []]);
    await store.close();
  });
});
