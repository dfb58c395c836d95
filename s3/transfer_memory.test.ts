import { expect, it } from 'vitest';
import { TransferMemory, type Release, type Transfer } from './transfer_memory.ts';

const mib = 1024 * 1024;
const { signal } = new AbortController();
const slowDown = { code: 'SlowDown' };

function open(maxWaitMs = 60_000): TransferMemory {
  return new TransferMemory({ limitBytes: 99 * mib, mostBytes: () => mib, maxWaitMs });
}

function of(owner: string, more: Partial<Transfer> = {}): Transfer {
  return { direction: 'upload', sizeBytes: Infinity, owner, isAnonymous: false, ...more };
}

function fill(memory: TransferMemory, transfer: Transfer): Release[] {
  return Array.from({ length: 200 }).flatMap(() => memory.tryReserve(transfer) ?? []);
}

it('keeps memory from anonymous clients, for small content, and for other keys', () => {
  const memory = open();
  const anonymous = ['192.0.2.1', '192.0.2.2', '192.0.2.3'].map((client) =>
    of(client, { isAnonymous: true }),
  );
  const small = { sizeBytes: mib / 4 };
  for (let round = 0; round < 2; round += 1) {
    const held = [...anonymous, of('a'), of('b'), of('a', small), of('c', small)].map((one) =>
      fill(memory, one),
    );
    expect(held.map(({ length }) => length)).toEqual([30, 10, 0, 40, 4, 11, 7]);
    for (const release of held.flat()) release();
    expect(memory.stats().reservedBytes).toBe(0);
  }
});

it('passes memory on in the order of arrival, but not to a client that has left', async () => {
  const memory = open();
  const [release] = fill(memory, of('a'));
  const leaving = new AbortController();
  const [left, first, second] = [leaving.signal, signal, signal].map((own) => memory.wait(of('a'), own));
  leaving.abort();
  await expect(left).rejects.toMatchObject(slowDown);
  release!();
  expect(memory.stats().waiting).toBe(1);
  (await first!)();
  await second;
  expect(memory.stats()).toMatchObject({ reservedBytes: 80 * mib, waiting: 0, refused: 0 });
});

it('limits how many wait, and for how long', async () => {
  const memory = open(1);
  fill(memory, of('a'));
  const waits = Array.from({ length: 200 }, () => memory.wait(of('a'), signal));
  expect(memory.stats().waiting).toBe(159);
  for (const result of await Promise.allSettled(waits)) expect(result).toMatchObject({ reason: slowDown });
  expect(memory.stats()).toMatchObject({ waiting: 0, refused: 200 });
});
