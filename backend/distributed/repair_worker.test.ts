import { randomBytes } from 'node:crypto';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';

import type { Job } from '../../base/async/job.ts';
import { systemClock } from '../../base/time/clock.ts';
import { RepairCleanup } from './repair/repair_cleanup.ts';
import { hasRepairs } from './transfer/repair_rows.ts';
import { RepairWorker, type RepairWorkerOptions } from './repair_worker.ts';
import { oneByOne } from './testing/one_by_one.ts';
import { downMs, RepairCluster, run } from './testing/repair_cluster.ts';

let cluster: RepairCluster;
let worker: RepairWorker | undefined;

beforeEach(async () => {
  cluster = await RepairCluster.open({ data: 3, parity: 2 }, 'abcdef');
  await cluster.write(20);
});

afterEach(async () => {
  await worker?.close();
  worker = undefined;
  await cluster.store.close();
});

const shared = () => ({ ...cluster.ports, clock: systemClock, randomBytes, holder: 'worker' });
const holding = async (id: number) => (await cluster.placements()).filter((ids) => ids.includes(id)).length;

function work(options: Partial<RepairWorkerOptions>): void {
  worker = RepairWorker.open({ ...shared(), repairer: cluster.tools.repairer, idleMs: 5, ...options });
}

/** Returns a scanner whose turns never end. */
function endlessScanner() {
  const scanner = cluster.scanner();
  const scan = vi
    .spyOn(scanner, 'scanIfDue')
    .mockImplementation(
      ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', () => resolve(true))),
    );
  return { scanner, scan };
}

it('counts down_after and rebuilds the shards of a lost node while a comparison runs', async () => {
  const { scanner, scan } = endlessScanner();
  work({ scanner, rebalancer: cluster.rebalancer() });
  await expect.poll(() => scan.mock.calls.length).toBe(1);
  cluster.setHost('a', 'down');
  await expect.poll(() => cluster.clock.advance(downMs).then(() => holding(0))).toBe(0);
});

it('repairs what writes queue while a comparison runs', async () => {
  const { scanner, scan } = endlessScanner();
  work({ scanner });
  await expect.poll(() => scan.mock.calls.length).toBe(1);
  for (const id of [0, 1]) cluster.node(id).die();
  await cluster.write(5);
  expect(await hasRepairs(cluster.state)).toBe(true);
  for (const id of [0, 1]) cluster.node(id).resume();
  await expect.poll(() => hasRepairs(cluster.state)).toBe(false);
});

it('goes on comparing while repair is paused, and repairs when it is resumed', async () => {
  cluster.node(0).shards.clear();
  const jobs = new Map<string, Job>();
  const scanner = cluster.scanner();
  work({
    scanner,
    onJob: (job) => {
      jobs.set(job.options.name, job);
      job.setPaused(job.options.name === 'repair');
    },
  });
  const scan = vi.spyOn(scanner, 'scanIfDue');
  await expect.poll(() => scanner.queued > 0 && scan.mock.calls.length > 3).toBe(true);
  expect(jobs.get('repair')?.status()).toMatchObject({ state: 'paused', done: 0, lastRunMs: undefined });
  expect(cluster.node(0).shards.size).toBe(0);
  jobs.get('repair')?.setPaused(false);
  await expect.poll(() => hasRepairs(cluster.state)).toBe(false);
  expect(jobs.get('repair')?.status().done).toBe(await holding(0));
});

it('pauses a comparison until the shards of a lost node are rebuilt', async () => {
  const affected = await holding(0);
  cluster.setHost('a', 'down');
  const events: string[] = [];
  const scanner = cluster.scanner();
  scanner.scanIfDue = async ({ onlyUrgent }) => {
    if (onlyUrgent === true) return false;
    events.push('scan');
    await new Promise(setImmediate);
    return true;
  };
  const place: typeof cluster.tools.mover.place = async (...args) => {
    await new Promise(setImmediate);
    const outcome = await cluster.tools.mover.place(...args);
    events.push('rebuilt');
    return outcome;
  };
  work({ scanner, rebalancer: cluster.rebalancer({ downMs: 0, atOnce: 1, mover: oneByOne(place) }) });
  await expect.poll(() => holding(0)).toBe(0);
  await expect.poll(() => events.at(-1)).toBe('scan');
  const during = events.slice(events.indexOf('rebuilt'), events.lastIndexOf('rebuilt') + 1);
  expect(during).toEqual(Array.from({ length: affected }, () => 'rebuilt'));
});

it('refills an empty disk while another node is lost and no node is left for its shards', async () => {
  await cluster.store.close();
  cluster = await RepairCluster.open({ data: 2, parity: 2 }, 'aaaa');
  await cluster.write(20);
  cluster.node(0).current = 'down';
  cluster.node(1).shards.clear();
  work({ scanner: cluster.scanner(), rebalancer: cluster.rebalancer({ downMs: 0 }) });
  await expect.poll(() => cluster.node(1).shards.size).toBe(20);
});

it('interrupts a page of slow moves when a node is lost', async () => {
  await cluster.remove(5);
  const place = vi.fn<typeof cluster.tools.mover.place>(async (...args) => {
    cluster.setHost('a', 'down');
    await cluster.clock.advance(2000);
    return cluster.tools.mover.place(...args);
  });
  const rebalancer = cluster.rebalancer({ downMs: 0, atOnce: 1, mover: oneByOne(place) });
  expect([await rebalancer.turn(run), place.mock.calls.length]).toEqual(['more', 1]);
});

it('cleans the queue again soon after a long run that removed rows', async () => {
  cluster.node(0).shards.clear();
  await cluster.scanner().scanIfDue(run);
  for (const id of cluster.ids) await cluster.state.delete('objects', id);
  const pauses: number[] = [];
  let nowMs = 0;
  const clock = {
    ...systemClock,
    monotonicMs: () => (nowMs += 100),
    after: (ms: number, callback: () => void) => {
      pauses.push(ms);
      return systemClock.after(ms, callback);
    },
  };
  const cleanup = RepairCleanup.open({ ...shared(), clock, pauseMs: 5 });
  await expect.poll(() => pauses.length).toBeGreaterThan(0);
  await cleanup.close();
  expect([await hasRepairs(cluster.state), pauses[0]]).toEqual([false, 5]);
});

it('empties the queue of shards that were rebuilt elsewhere while their node stays down', async () => {
  cluster.node(0).shards.clear();
  await cluster.scanner().scanIfDue(run);
  cluster.setHost('a', 'down');
  await cluster.rebalancer({ downMs: 0 }).turn(run);
  expect([await holding(0), await hasRepairs(cluster.state)]).toEqual([0, true]);
  const cleanup = RepairCleanup.open({ ...shared(), pauseMs: 5 });
  work({});
  await expect.poll(() => hasRepairs(cluster.state)).toBe(false);
  await cleanup.close();
});

it('does not clean the queue less often because it has rested for clients', async () => {
  cluster.node(0).shards.clear();
  await cluster.scanner().scanIfDue(run);
  let nowMs = 0;
  const clock = { ...systemClock, monotonicMs: () => nowMs };
  const cleanup = RepairCleanup.open({
    ...shared(),
    clock,
    pauseMs: 5,
    onJob: (job) => {
      vi.spyOn(job, 'turn').mockImplementation(async () => {
        nowMs += 1700;
      });
    },
  });
  await expect.poll(() => cleanup.job.status().lastRunMs).toBeDefined();
  for (const id of cluster.ids) await cluster.state.delete('objects', id);
  await expect.poll(() => hasRepairs(cluster.state)).toBe(false);
  await cleanup.close();
});
