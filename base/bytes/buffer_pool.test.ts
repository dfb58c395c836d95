import { expect, it } from 'vitest';
import { BufferPool } from './buffer_pool.ts';

const mib = 1024 * 1024;

it('uses memory again for buffers of about the same size, and leaves nothing of it in old views', () => {
  const pool = new BufferPool();
  const first = pool.take(mib);
  pool.give(first.buffer);
  pool.give(first.buffer);
  expect(first.length).toBe(0);
  expect(pool.take(mib - 100).length).toBe(mib - 100);
  expect(pool.allocatedBytes).toBe(mib);
  pool.take(mib);
  expect(pool.allocatedBytes).toBe(2 * mib);
});

it('keeps a bounded amount, of the sizes that were used last', () => {
  const pool = new BufferPool();
  const newMiB = (count: number, bytes: number): number => {
    const before = pool.allocatedBytes;
    for (const { buffer } of Array.from({ length: count }, () => pool.take(bytes))) pool.give(buffer);
    return (pool.allocatedBytes - before) / mib;
  };
  expect([newMiB(80, mib), newMiB(80, mib), newMiB(8, 2 * mib), newMiB(8, 2 * mib)]).toEqual([80, 32, 16, 0]);
});

it('takes back a lent chunk when all its bytes were sent, and nothing else', () => {
  const pool = new BufferPool();
  const kept = pool.take(mib);
  pool.sent(kept);
  expect(kept.length).toBe(mib);
  const chunk = pool.lend(pool.take(mib).subarray(100, 300));
  pool.sent(chunk.subarray(0, 199));
  expect(chunk.length).toBe(200);
  pool.sent(chunk.subarray(199));
  expect(chunk.length).toBe(0);
});

it('takes back a buffer with several readers after the last one', () => {
  const pool = new BufferPool();
  const whole = pool.take(mib);
  const parts = [whole.subarray(0, 100), whole.subarray(100)];
  pool.addReader([whole]);
  pool.addReader(parts);
  for (const part of parts) pool.sent(part);
  expect(whole.length).toBe(mib);
  pool.sent(whole);
  expect(whole.length).toBe(0);
});
