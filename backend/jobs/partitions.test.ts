import { randomBytes } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { Lease } from './lease.ts';
import { LeasedLoop, type LeasedLoopOptions } from './leased_loop.ts';
import { beforePartition, partitionCount, PartitionLeases, partitionOf } from './partitions.ts';
import { MemoryState } from '../testing/memory_state.ts';

const run = { signal: new AbortController().signal, keep: async () => true };

function processOf(state: MemoryState) {
  const clock = new ManualClock();
  const ports = { state, clock, leaseMs: 900, holder: 'test', logger: quietLogger, randomBytes };
  return { clock, ports, leases: new PartitionLeases({ ...ports, job: 'job' }) };
}

describe('partitions of the content IDs', () => {
  it('begin after the last ID of the one before', () => {
    for (let byte = 0; byte < 256; byte += 1) {
      for (const rest of [0, 255]) {
        const id = Buffer.alloc(32, rest).fill(byte, 0, 1);
        const begun = Array.from({ length: partitionCount }, (_, partition) => partition).filter(
          (partition) => Buffer.compare(beforePartition(partition), id) < 0,
        );
        expect(begun.at(-1)).toBe(partitionOf(id));
      }
    }
  });
});

describe('PartitionLeases', () => {
  it('gives a partition to one process at a time, and leaves no row', async () => {
    const state = new MemoryState();
    const [a, b] = [processOf(state), processOf(state)];
    const seen = await a.leases.work({ partition: 1, run }, async () => [
      await b.leases.work({ partition: 1, run }, async () => 'done'),
      await b.leases.work({ partition: 2, run }, async () => 'done'),
    ]);
    expect(seen).toEqual(['held', 'done']);
    expect(await b.leases.work({ partition: 1, run }, async () => 'done')).toBe('done');
    expect((await state.scan({ table: 'state', prefix: new Uint8Array(), limit: 9 })).items).toEqual([]);
  });

  it('frees the partition of a process that is gone, which then stops', async () => {
    const state = new MemoryState();
    const [gone, b] = [processOf(state), processOf(state)];
    await gone.leases.work({ partition: 1, run }, async (lost) => {
      expect(await b.leases.work({ partition: 1, run }, async () => 'done')).toBe('held');
      await b.clock.advance(900);
      const mayGoOn = await b.leases.work({ partition: 1, run }, async () => {
        await gone.clock.advance(400);
        return lost.keep();
      });
      expect(mayGoOn).toBe(false);
    });
  });

  it('keeps the partition during a step that is longer than the lease', async () => {
    const state = new MemoryState();
    const [a, b] = [processOf(state), processOf(state)];
    await a.leases.work({ partition: 1, run }, async () => {
      for (let step = 0; step < 4; step += 1) {
        expect(await b.leases.work({ partition: 1, run }, async () => 'done')).toBe('held');
        await Promise.all([a.clock.advance(500), b.clock.advance(500)]);
      }
    });
  });
});

describe('help for the holder of a lease', () => {
  it('is given only while the holder asks for it', async () => {
    const state = new MemoryState();
    const key = Buffer.from('repair-lease');
    const holder = new Lease({ ...processOf(state).ports, key });
    await holder.keep();
    const { clock, ports } = processOf(state);
    const helps: Parameters<LeasedLoopOptions['turn']>[0][] = [];
    const loop = new LeasedLoop({
      ...ports,
      key,
      name: 'the test',
      failure: 'failed',
      pauseMs: 100,
      turn: async () => undefined,
      help: async (run) => helps.push(run) < 0,
    });
    loop.start();
    await clock.advance(150);
    expect(helps).toEqual([]);
    holder.askForHelp(true);
    await holder.keep();
    await clock.advance(100);
    await expect.poll(() => helps.length).toBe(1);
    expect(await helps[0]!.keep()).toBe(true);
    holder.askForHelp(false);
    await holder.keep();
    await clock.advance(200);
    expect(await helps[0]!.keep()).toBe(false);
    expect(helps).toHaveLength(1);
    await loop.close();
  });
});
