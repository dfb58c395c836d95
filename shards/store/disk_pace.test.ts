import { describe, expect, it, vi } from 'vitest';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { streamOf } from '../single_calls.ts';
import { DiskPace, SharedThread, type DiskRate, type RepairCost } from './disk_pace.ts';
import { automaticScrubRate } from './scrubber.ts';

const MIB = 1024 ** 2;

/** Returns the operations that each disk does in a second, with clients on the thread. Three gateways repair on each. */
async function operations(
  cost: RepairCost,
  { disks = 1, rate = 'auto' }: { readonly disks?: number; readonly rate?: DiskRate } = {},
): Promise<number> {
  const clock = new ManualClock();
  const thread = new SharedThread({ clock });
  thread.clients.saw();
  let done = 0;
  for (let disk = 0; disk < disks; disk += 1) {
    const pace = new DiskPace(thread, clock);
    pace.repairRate = rate;
    for (let gateway = 0; gateway < 3; gateway += 1) {
      void (async () => {
        for (; ; done += 1) await pace.repair(cost);
      })();
    }
  }
  for (let step = 0; step < 100; step += 1) {
    await clock.advance(10);
    thread.clients.saw();
  }
  return done / disks;
}

describe('DiskPace', () => {
  it('lets a new disk take 16 TB in two days beside clients, in shards of 400 kB', async () => {
    const perSecond = (await operations({ bytes: 400_000, operations: 1, isWrite: true })) * 400_000;
    expect(perSecond).toBeGreaterThan(93e6);
    expect(perSecond).toBeLessThan(110e6);
  });

  it('limits reads for each disk, and writes for the whole thread', async () => {
    expect(await operations({ bytes: MIB }, { disks: 4 })).toBeCloseTo(128, -1);
    expect(await operations({ bytes: MIB, isWrite: true }, { disks: 4 })).toBeCloseTo(32, -1);
  });

  it('keeps a fixed rate on each disk', async () => {
    expect(await operations({ bytes: MIB, isWrite: true }, { disks: 4, rate: 200 * MIB })).toBeCloseTo(
      202,
      -1,
    );
  });

  it('counts a block whose memory has gone back to the pool', async () => {
    const pace = new DiskPace(undefined, new ManualClock());
    const repair = vi.spyOn(pace, 'repair');
    const body = streamOf([bufferPool.lend(bufferPool.take(MIB))]);
    for await (const block of pace.paced(body, { isWrite: false })) bufferPool.sent(block);
    expect(repair.mock.calls.map(([{ bytes }]) => bytes)).toEqual([0, MIB]);
  });

  it('has no limit without clients, and falls back with the first one', async () => {
    const clock = new ManualClock();
    const pace = new DiskPace(undefined, clock);
    expect(pace.use).toBe('idle');
    await pace.repair({ bytes: 1e12, isWrite: true });
    pace.clients.saw();
    let isDone = false;
    void pace.repair({ bytes: 64 * MIB }).then(() => (isDone = true));
    await clock.advance(400);
    expect([isDone, pace.use]).toEqual([false, 'repair']);
    await clock.advance(2000);
    expect([isDone, pace.use]).toEqual([true, 'idle']);
  });
});

it('scrubs 16 TB within a week beside clients, also if it waits two days for repair', () => {
  const store = { totalBytes: 16e12, intervalMs: 7 * 86_400_000 };
  const [clients, repair] = [automaticScrubRate('clients', store), automaticScrubRate('repair', store)];
  expect(repair).toBeLessThan(clients / 4);
  expect((5 * clients + 2 * repair) * 86_400).toBeGreaterThan(store.totalBytes);
  expect(automaticScrubRate('clients', { ...store, totalBytes: 1e9 })).toBe(8 * MIB);
});
