import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { describe, expect, it } from 'vitest';
import { BufferPool, bufferPool } from './buffer_pool.ts';
import { poisonByte, SharedMemory } from './shared_memory.ts';
import { collectGarbage } from '../../tests/contract/backend/collect_garbage.ts';

const mib = 1024 * 1024;

/** Returns two pools over a new memory, as two threads have them, and the first bytes of that memory. */
function twoPools(): { one: BufferPool; other: BufferPool; all: Buffer } {
  const shared = SharedMemory.create({ poisons: true })!;
  const { handle } = shared;
  return {
    one: new BufferPool(handle),
    other: new BufferPool(handle),
    all: Buffer.from(shared.view(0, 2 * mib)),
  };
}

describe.runIf(bufferPool.sharedMemory !== undefined)('shared memory (needs node:ffi)', () => {
  it('keeps a slab until its last user returns it, then poisons it, and later gives up its pages', async () => {
    const { one, other, all } = twoPools();
    const buffer = one.take(mib).fill(1).fill(2, 100, 103);
    const neighbour = one.take(mib).fill(3);
    const shared = one.share(buffer.subarray(100, 104))!;
    one.give(buffer.buffer);
    one.give(buffer.buffer);
    expect([buffer.length, one.share(buffer)]).toEqual([0, undefined]);
    const chunk = other.adopt(shared);
    expect([...new Uint8Array(chunk.buffer)]).toEqual([2, 2, 2, 1]);
    other.sent(chunk);
    expect([chunk.length, all[0], all[mib - 1]]).toEqual([0, poisonByte, poisonByte]);
    await expect.poll(() => all[mib - 1]).toBe(0);
    expect(neighbour.equals(Buffer.alloc(mib, 3))).toBe(true);
    expect(other.offsetOf(other.take(mib))).toBe(0);
  });

  it('frees what nobody returned, but not while a part of it is in use', async () => {
    const { one, all } = twoPools();
    const part = one.take(mib).fill(1).subarray(5, 6);
    one.take(mib).fill(2);
    await expect
      .poll(() => {
        collectGarbage();
        return all[mib];
      })
      .not.toBe(2);
    expect([part[0], one.offsetOf(part)]).toEqual([1, 5]);
  });

  it('begins small, because V8 tolerates garbage in proportion to it, and grows up to its size', () => {
    const { handle } = SharedMemory.create({ poisons: true, sizeBytes: 40 * mib })!;
    expect(handle.memory.buffer.byteLength).toBeLessThan(mib);
    const pools = [new BufferPool(handle), new BufferPool(handle)];
    const sizes = [0, 1, 0, 1].map((thread) => {
      pools[thread]!.takeShared(10 * mib)!.fill(1);
      return handle.memory.buffer.byteLength / mib;
    });
    expect(sizes).toEqual([16, 32, 32, 40]);
    expect(pools[0]!.takeShared(1)).toBeUndefined();
  });

  it('hands out private memory beyond the limit', () => {
    const { one, other } = twoPools();
    one.setLimit(2 * mib);
    const buffers = [1, 2, 3].map(() => other.take(mib));
    expect(buffers.map((buffer) => other.offsetOf(buffer))).toEqual([0, mib, undefined]);
  });

  it('hands out private memory while readers keep too much', () => {
    const { one, other } = twoPools();
    const kept = one.lend(one.take(64 * mib));
    const chunk = one.adopt(other.share(other.take(mib).fill(7))!);
    expect([one.offsetOf(one.take(mib)), one.offsetOf(chunk), chunk.at(-1)]).toEqual([
      undefined,
      undefined,
      7,
    ]);
    one.sent(kept);
    expect(one.offsetOf(one.take(mib))).toBe(0);
  });

  it('is inherited by threads, and never gives two of them the same bytes', async () => {
    const program = `
      const { workerData: { path, greeting } } = require('node:worker_threads');
      const { bufferPool } = require(path);
      const [id] = bufferPool.adopt(greeting);
      const expected = Buffer.alloc(200_000, id);
      const held = [];
      for (let i = 0; i < 10_000; i++) {
        held.push(bufferPool.takeShared(1 + ((i * 7919) % expected.length)).fill(id));
        if (held.length < 4) continue;
        const oldest = held.shift();
        if (!oldest.equals(expected.subarray(0, oldest.length))) throw new Error('overwritten');
        bufferPool.give(oldest.buffer);
      }
      process.exitCode = id;`;
    const path = `${import.meta.dirname}/buffer_pool.ts`;
    const exits = [2, 3, 4].map((id) => {
      const greeting = bufferPool.share(bufferPool.take(mib).fill(id));
      return once(new Worker(program, { eval: true, workerData: { path, greeting } }), 'exit');
    });
    expect(await Promise.all(exits)).toEqual([[2], [3], [4]]);
  });
});

it('idle pages go back to the system, small and huge ones, and no byte of a slab that is in use', async () => {
  const shared = SharedMemory.create({ poisons: false, sizeBytes: 32 << 20 })!;
  const slabs = Array.from({ length: 40 }, () => shared.allocate(700_000)!);
  const bytesOf = (slab: number) => Buffer.from(shared.view(slab, 700_000));
  for (const slab of slabs) bytesOf(slab).fill(1);
  const kept = [slabs[1]!, slabs[25]!];
  for (const slab of slabs) if (!kept.includes(slab)) shared.release(slab);
  // Pages that were given back read as zeros.
  await expect
    .poll(() => [slabs[0]!, slabs[15]!, slabs[39]!].some((slab) => bytesOf(slab).includes(1)))
    .toBe(false);
  expect(kept.some((slab) => bytesOf(slab).includes(0))).toBe(false);
  for (const slab of kept) shared.release(slab);
  await expect.poll(() => slabs.some((slab) => bytesOf(slab).includes(1))).toBe(false);
});
