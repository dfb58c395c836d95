/** Clients on busy disks: beside a background job, and in an overload. */
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { print } from '../print.ts';
import { command, Metrics } from './admin.ts';
import { mib, range, type Series } from './client.ts';
import { workBetween } from './counters.ts';
import { watchIncidents } from './incidents.ts';
import { replaceDisk } from './rebuild.ts';
import { Store, type StoreOptions } from './store.ts';

const calmMs = 15_000;
/** A job that takes longer is measured only for this time. */
const busyMs = 30_000;
const pollMs = 2000;
/** This fills more than one segment on each disk, which a compaction needs. */
const objectsPerDisk = 256;
const medium: Series = { name: 'medium', sizeBytes: mib };

interface Load {
  readonly series: Series;
  /** Numbers of the stored objects, from which the GETs choose. */
  readonly objects: readonly number[];
  /** Number of clients that send GETs, and of those that send PUTs. None of them pauses. */
  readonly clients: number;
}

interface Job {
  /** Runs on fast disks, after all objects are stored. Returns the numbers of those that are left. */
  readonly prepare?: (store: Store, objects: readonly number[]) => Promise<number[]>;
  /** Starts the job, and returns a function that tells whether the measurement can end. */
  readonly start: (store: Store) => Promise<(metrics: Metrics) => boolean>;
  /** Returns what the job has done since its start, on all disks together. */
  readonly work: (store: Store) => Promise<number>;
  readonly unit: 'objects' | 'MB';
  /** Replaces `busyMs`. */
  readonly mostMs?: number;
}

const rebuild: Job = {
  start: replaceDisk,
  work: async () => (await Metrics.read()).sum('s3d_job_work_total{name="repair"'),
  unit: 'objects',
  // Until the loss is found, only what clients have read is repaired.
  mostMs: 120_000,
};

const scrub: Job = {
  async start(store) {
    const passes = (await Metrics.read()).sum('s3d_scrub_passes_total');
    await command(store, 'admin', 'scrub', 'start');
    return (metrics) => metrics.sum('s3d_scrub_passes_total') >= passes + store.disks.paths.length;
  },
  // The metrics count only whole segments.
  async work(store) {
    const status = await command(store, 'admin', 'scrub', 'status', '-json');
    const { nodes } = JSON.parse(status) as { nodes: { checked_bytes: number }[] };
    return nodes.reduce((sum, node) => sum + node.checked_bytes, 0) / 1e6;
  },
  unit: 'MB',
};

const compaction: Job = {
  async prepare(store, objects) {
    await command(store, 'admin', 'jobs', 'pause', 'compaction');
    await command(store, 'admin', 'config', 'set', 'gc.delay=1s');
    const deleted = objects.filter((i) => i % 3 !== 0);
    await mapConcurrently(deleted, 32, (i) => store.client.delete(medium, i));
    await store.until('the garbage collection', async () => {
      const metrics = await Metrics.read();
      return metrics.sum('s3d_gc_pending_objects') === 0 && metrics.sum('s3d_compaction_dead_bytes') > mib;
    });
    return objects.filter((i) => i % 3 === 0);
  },
  async start(store) {
    await command(store, 'admin', 'jobs', 'resume', 'compaction');
    return (metrics) => metrics.sum('s3d_compaction_segments_total') >= store.disks.paths.length;
  },
  work: async () => (await Metrics.read()).sum('s3d_compaction_moved_bytes_total') / 1e6,
  unit: 'MB',
  // Its work is only counted at the end of a segment, so it runs until each disk has finished one.
  mostMs: 180_000,
};

export const besideRebuild = beside(rebuild);
export const besideScrub = beside(scrub);
export const besideCompaction = beside(compaction);

/** Sends 32 PUTs and 32 cold GETs of 32 MiB at once. */
export async function overload(options: StoreOptions, objects = 48): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const store = await Store.create(stack, options);
  const series = { name: 'large', sizeBytes: 32 * mib };
  await store.start();
  await store.client.fill(series, objects);
  await store.restartCold();
  await runClients(store, {
    title: 'overload',
    load: { series, objects: range(objects), clients: 32 },
    mostMs: busyMs,
  });
}

/** Returns the scenario that runs four GETs and four PUTs of 1 MiB at once, first alone and then beside the job. */
function beside(job: Job): (options: StoreOptions, objects?: number) => Promise<void> {
  return async (options, count = objectsPerDisk * options.disks.count) => {
    await using stack = new AsyncDisposableStack();
    const store = await Store.create(stack, options);
    await store.start();
    await store.client.fill(medium, count);
    const objects = (await job.prepare?.(store, range(count))) ?? range(count);
    const load = { series: medium, objects, clients: 4 };
    await store.restartCold();
    await runClients(store, { title: 'without the job', load, mostMs: calmMs });

    const hasEnded = await job.start(store);
    const startMs = performance.now();
    await runClients(store, { title: 'beside the job', load, mostMs: job.mostMs ?? busyMs, hasEnded });
    const perSecond = (1000 * (await job.work(store))) / (performance.now() - startMs);
    const state = hasEnded(await Metrics.read()) ? 'finished' : 'not finished';
    print(`  the job: ${perSecond.toFixed(1)} ${job.unit}/s on all disks together; ${state}`);
  };
}

interface Phase {
  readonly title: string;
  readonly load: Load;
  readonly mostMs: number;
  readonly hasEnded?: (metrics: Metrics) => boolean;
}

/** Runs the load, and prints what its clients have noticed and what has gone wrong in the store. */
async function runClients(store: Store, { title, load, mostMs, hasEnded }: Phase): Promise<void> {
  const { series, objects, clients } = load;
  const printIncidents = await watchIncidents(store);
  const [before, startMs] = [await store.disks.counters(), performance.now()];
  const ended = new AbortController();
  const watch = async (): Promise<void> => {
    do {
      await sleep(pollMs);
      // A real store is much larger than its memory, so neither clients nor jobs find there what the others have read.
      await store.disks.evict('large');
    } while (performance.now() - startMs < mostMs && hasEnded?.(await Metrics.read()) !== true);
  };
  /** Returns the latencies of the successful requests in ascending order. */
  const repeat = async (send: () => Promise<boolean>): Promise<number[]> => {
    const latenciesMs: number[] = [];
    await mapConcurrently(range(clients), clients, async () => {
      while (!ended.signal.aborted) {
        const sentMs = performance.now();
        if (await send()) latenciesMs.push(performance.now() - sentMs);
      }
    });
    return latenciesMs.sort((a, b) => a - b);
  };
  const written = { ...series, name: `new-${Date.now()}` };
  let nextPut = 0;
  const [gets, puts] = await Promise.all([
    repeat(() => store.client.get(series, objects[randomInt(objects.length)] ?? 0)),
    repeat(() => store.client.put(written, nextPut++)),
    watch().finally(() => ended.abort()),
  ]);
  const seconds = (performance.now() - startMs) / 1000;
  const { busySeconds } = workBetween([before, await store.disks.counters()], seconds * before.length);
  print(`  ${title}: ${seconds.toFixed(0)} s, disks ${(100 * busySeconds).toFixed(0)}% busy`);
  print(`    GET ${describeLatencies(gets, seconds)}; PUT ${describeLatencies(puts, seconds)}`);
  await printIncidents();
}

/** @param sortedMs latencies in ascending order */
export function describeLatencies(sortedMs: readonly number[], seconds: number): string {
  const at = (quantile: number): string =>
    (sortedMs[Math.floor(sortedMs.length * quantile)] ?? NaN).toFixed(0);
  return `${(sortedMs.length / seconds).toFixed(1)}/s, median ${at(0.5)} ms, p99 ${at(0.99)} ms`;
}
