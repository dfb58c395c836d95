/** The rebuild of a disk that was replaced by an empty one, without clients. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { print } from '../print.ts';
import { cpuSeconds } from '../process_cpu.ts';
import { command, Metrics } from './admin.ts';
import { kib, mib, range, type Series } from './client.ts';
import { describeWork, modelBytesPerSecond, workBetween, type Counters } from './counters.ts';
import { Store, type StoreOptions } from './store.ts';

const sampleMs = 50;
const checkedObjects = 8;

interface Sample {
  readonly seconds: number;
  readonly cpuSeconds: number;
  /** Time in which the cores of the machine had nothing to run, added up. */
  readonly idleSeconds: number;
  readonly disks: readonly Counters[];
}

/** Rebuilds objects of 32 MiB. More disks get more of them, so that the new disk always takes several seconds. */
export function rebuildLarge(options: StoreOptions, objects = 16 * options.disks.count): Promise<void> {
  const target = 'at least 70% of the speed, or bound by CPU time';
  return measure(options, { series: { name: 'large', sizeBytes: 32 * mib }, objects, target });
}

export function rebuildSmall(options: StoreOptions, objects = 20_000): Promise<void> {
  const target = 'far fewer seeks than objects';
  return measure(options, { series: { name: 'small', sizeBytes: 64 * kib }, objects, target });
}

/**
 * Restarts the store cold with an empty last disk, which has no replica of the metadata, and begins its rebuild.
 * @returns a function that tells whether the rebuild has ended
 */
export async function replaceDisk(store: Store): Promise<(metrics: Metrics) => boolean> {
  const path = store.disks.paths.at(-1) ?? assert.fail();
  const shardsMetric = `s3d_node_shards{node="${store.disks.paths.length - 1}"`;
  const shards = (await Metrics.read()).sum(shardsMetric);
  assert(shards > 0, 'the disk that is to be replaced has no shards');
  await store.restartCold(path);
  await command(store, 'disk', 'replace', path);
  // The queue is also empty before the loss is found. The number isn't exact, because the archive has shards too.
  return (metrics) =>
    metrics.sum(shardsMetric) >= shards / 2 && metrics.sum('s3d_less_protected_objects') === 0;
}

async function measure(
  options: StoreOptions,
  { series, objects, target }: { series: Series; objects: number; target: string },
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const store = await Store.create(stack, options);
  await store.start();
  await store.client.fill(series, objects);
  const hasEnded = await replaceDisk(store);
  const samples = await sampleDuring(
    store,
    store.until('the rebuild', async () => hasEnded(await Metrics.read())),
  );
  print(`  ${objects} objects of ${series.sizeBytes / kib} KiB (target: ${target})`);
  report(samples, objects);
  for (const i of range(objects, Math.ceil(objects / checkedObjects))) await store.client.get(series, i);
}

async function sampleDuring(store: Store, work: Promise<void>): Promise<Sample[]> {
  const samples: Sample[] = [];
  const ended = work.then(() => true);
  const sample = async (): Promise<void> => {
    const disks = await store.disks.counters();
    const times = { cpuSeconds: await cpuSeconds([store.pid]), idleSeconds: await idleSeconds() };
    samples.push({ seconds: performance.now() / 1000, disks, ...times });
  };
  do await sample();
  while (!(await Promise.race([ended, sleep(sampleMs, false)])));
  await sample();
  return samples;
}

/** Takes the times from the bytes on the new disk, because the metrics tell the end only seconds later. */
function report(samples: readonly Sample[], objects: number): void {
  const [first = assert.fail(), last = first] = [samples[0], samples.at(-1)];
  const newDisk = (from: Sample, to: Sample, per = 1): Counters =>
    workBetween([from.disks.slice(-1), to.disks.slice(-1)], per);
  const bytes = newDisk(first, last).bytesWritten;
  const at = (share: number): Sample =>
    samples.find((sample) => newDisk(first, sample).bytesWritten >= share * bytes) ?? last;
  const spans = { 'from the command': [first, at(0.995)], 'from 5% to 95%': [at(0.05), at(0.95)] } as const;
  for (const [name, [from, to]] of Object.entries(spans)) {
    const seconds = to.seconds - from.seconds;
    const { bytesWritten, busySeconds } = newDisk(from, to, seconds);
    const others = from.disks
      .slice(0, -1)
      .map((disk, i) => (to.disks[i]?.busySeconds ?? NaN) - disk.busySeconds);
    print(
      `  ${name}: ${seconds.toFixed(1)} s, ${(bytesWritten / 1e6).toFixed(0)} MB/s onto the new disk, ` +
        `${percent(bytesWritten / modelBytesPerSecond)} of its speed; ` +
        `the server uses ${percent((to.cpuSeconds - from.cpuSeconds) / seconds)} of a core, ` +
        `and ${percent((to.idleSeconds - from.idleSeconds) / seconds)} of one is idle; ` +
        `the new disk is ${percent(busySeconds)} busy, the busiest other one ${percent(Math.max(...others) / seconds)}`,
    );
  }
  const busiest = Math.max(
    ...last.disks.map((disk, i) => disk.busySeconds - (first.disks[i]?.busySeconds ?? NaN)),
  );
  // Unlike the rates above, this limit leaves out the time in which the server waits for a core.
  print(
    `  the time of the busiest disk would allow ${percent(bytes / busiest / modelBytesPerSecond)} of the speed`,
  );
  const others = workBetween([first.disks.slice(0, -1), last.disks.slice(0, -1)], objects);
  print(`  each object, new disk:    ${describeWork(newDisk(first, last, objects))}`);
  print(`  each object, other disks: ${describeWork(others)}`);
}

async function idleSeconds(): Promise<number> {
  const [, , , , idle, waitingForDisks] = (await readFile('/proc/stat', 'utf8')).split(/\s+/, 6);
  return (Number(idle) + Number(waitingForDisks)) / 100;
}

function percent(share: number): string {
  return `${(100 * share).toFixed(0)}%`;
}
