import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { defaultTiming } from '../ports.ts';
import { get, holder, openCluster, put } from '../testing/cluster.ts';

const block = 256 * 1024;
const window = 15 * block;
const bytes = randomBytes(4 * window + 1000);

/** The clock stands still, so no read is hedged. */
async function stored(options = {}) {
  const clock = new ManualClock();
  const cluster = await openCluster({ data: 3, parity: 2 }, { clock, ...options });
  const { locator } = await put(cluster.store, bytes);
  const nodes = [0, 1, 2, 3, 4].map((index) => holder(cluster, locator, index));
  const fetched = async () => {
    await expect.poll(() => nodes.every((node) => node.active === 0)).toBe(true);
    return nodes.reduce((sum, node) => sum + node.sentBytes, 0);
  };
  return { store: cluster.store, clock, locator, nodes, fetched };
}

describe('reading ahead', () => {
  it('stays within its memory, which a read returns when it is given up', async () => {
    const { store, locator, fetched } = await stored({ readAheadBytes: 2 * window });
    const streams = await Promise.all(Array.from({ length: 10 }, () => store.read(locator)));
    expect(await fetched()).toBe(2 * window + 8 * block);
    for (const stream of streams) await stream[Symbol.asyncIterator]().return?.();
    await store.read(locator);
    expect(await fetched()).toBe(3 * window + 8 * block);
  });

  it('ends for a slow client', async () => {
    const { store, clock, locator, fetched } = await stored();
    let taken = 0;
    for await (const chunk of await store.read(locator)) {
      taken += chunk.length;
      expect(await fetched()).toBeLessThan(Math.max(window, taken) + block);
      await clock.advance(1000);
    }
    expect(taken).toBe(bytes.length);
  });

  it.each([0, window])('with %i bytes returns any range, also without two nodes', async (readAheadBytes) => {
    const { store, locator, nodes } = await stored({ readAheadBytes });
    const property = fc.property(fc.nat(bytes.length), fc.nat(bytes.length), async (a, b) => {
      const range = { offset: Math.min(a, b), lengthBytes: Math.abs(a - b) };
      return (await get(store, locator, { range })).equals(bytes.subarray(range.offset, Math.max(a, b)));
    });
    await fc.assert(property, { numRuns: 15 });
    nodes[0]!.die();
    nodes[2]!.die();
    await fc.assert(property, { seed: 2, numRuns: 15 });
  });

  it('fails, instead of ending early, if it was aborted before its first chunk', async () => {
    const { store, locator } = await stored();
    const abort = new AbortController();
    const stream = await store.read(locator, { range: { offset: 0, lengthBytes: 9 }, signal: abort.signal });
    abort.abort(new Error('gone'));
    await expect(buffer(stream)).rejects.toThrow('gone');
  });
});

describe('a long read', () => {
  it('tells the nodes how much it will ask for next', async () => {
    const { store, locator, nodes } = await stored();
    const asked = vi.spyOn(nodes[0]!, 'get');
    await get(store, locator, { range: { offset: 0, lengthBytes: 3 * window } });
    expect(asked.mock.calls.map(([, range]) => range?.followingBytes)).toEqual([10 * block, 5 * block, 0]);
  });

  it.each([
    { lengthBytes: window, patientMs: 10, dueMs: 100 },
    { lengthBytes: 2 * window, patientMs: 240, dueMs: 20 },
  ])(
    'of $lengthBytes bytes waits $patientMs ms for a busy disk',
    async ({ lengthBytes, patientMs, dueMs }) => {
      const { store, clock, locator, nodes } = await stored({ timing: defaultTiming });
      const hedges = vi.spyOn(nodes[3]!, 'get');
      nodes[0]!.onGet = { kind: 'stall', afterBytes: 0 };
      const reading = store.read(locator, { range: { offset: 0, lengthBytes } });
      await expect.poll(() => nodes[2]!.sentBytes).toBe(5 * block);
      await clock.advance(patientMs);
      expect(hedges).not.toHaveBeenCalled();
      await clock.advance(dueMs);
      await (await reading)[Symbol.asyncIterator]().return?.();
      expect(hedges.mock.calls.map(([, range]) => range?.followingBytes)).toEqual([0]);
      nodes[0]!.resume();
    },
  );
});

describe('a parity shard in this process', () => {
  it('is read instead of a data shard, for whole stripes only', async () => {
    const { store, locator, nodes } = await stored();
    nodes[4]!.isLocal = true;
    await get(store, locator, { range: { offset: 2 * block, lengthBytes: 10 } });
    expect(nodes.map((node) => node.gets)).toEqual([0, 0, 1, 0, 0]);
    expect((await get(store, locator)).equals(bytes)).toBe(true);
    expect(nodes.map((node) => node.gets)).toEqual([4, 4, 1, 0, 4]);
  });

  it('may be missing', async () => {
    const { store, locator, nodes } = await stored();
    nodes[4]!.isLocal = true;
    nodes[4]!.shards.clear();
    nodes[3]!.die();
    expect((await get(store, locator)).equals(bytes)).toBe(true);
  });
});
