/**
 * Rebuilds one of twelve disks with real processes. `S3D_BENCH_SETUPS` lists what to measure: transport drivers for three
 * hosts, and `one-process`. The first of them also serves GETs during further rebuilds.
 */
import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { writeTestConfig } from '../../../harness/test_config.ts';
import { bareSecondsPerGb } from '../bare_rebuild.ts';
import type { Figure, JobBenchmark } from '../figures.ts';
import { disks, ThreeHosts, type Rebuild } from '../three_hosts.ts';

const setups = (process.env['S3D_BENCH_SETUPS'] ?? 'auto,one-process').split(',');
const smallBytes = 16 * 1024;
const largeBytes = 16 * 1024 ** 2;
/** Number of small objects that clients read. Both stores have them. */
const readObjects = 60;
/** The lowest rate that an operator can set for each disk, and how long it is measured. */
const gentle = { rate: '8MiB/s', mostMs: 15_000 };
const diskBytes = 16e12;
const msPerDay = 86_400_000;

export const benchmark: JobBenchmark = {
  needsOnlyMetadata: false,
  measure: async ({ objects, directory }) => {
    const counts = {
      small: Math.max(readObjects, Math.min(Math.round(objects / 50), 20_000)),
      large: Math.max(16, Math.min(Math.round(objects / 2500), 400)),
    };
    const config = await writeTestConfig({ nodes: disks, databases: 3 });
    const cluster = new ThreeHosts(config);
    const figures: Figure[] = [];
    try {
      for (const kind of ['small', 'large'] as const) {
        await cluster.start('one-process');
        await cluster.fill('small', {
          count: kind === 'small' ? counts.small : readObjects,
          sizeBytes: smallBytes,
        });
        if (kind === 'large') await cluster.fill('large', { count: counts.large, sizeBytes: largeBytes });
        await cluster.stop('SIGTERM');
        await rename(config.basePath, join(directory, kind));
        for (const setup of setups) {
          await cluster.start(setup, join(directory, kind));
          const name = `rebuild of a disk with a sample of ${kind} objects, ${setup}`;
          const hosts = setup === 'one-process' ? 1 : 3;
          const bare = kind === 'large' ? await bareSecondsPerGb(directory, hosts) : undefined;
          // A real disk takes hours, so compiling the code weighs nothing. That leaves the second rebuild as the measure.
          for (const [disk, state] of [
            [0, 'cold'],
            [4, 'warm'],
          ] as const) {
            const rebuild = await cluster.lose(disk);
            const cost = bare === undefined ? smallCost(rebuild) : largeCost(rebuild, bare);
            figures.push({
              name: `${name}, ${state}`,
              cpuMs: rebuild.cpuMs,
              note: `${cost}; ${sharing(rebuild)}`,
            });
          }
          if (setup === setups[0]) {
            figures.push({ name: `${name}, beside GETs`, note: await besideGets(cluster, 8) });
            await cluster.limitRate(gentle.rate);
            const note = await besideGets(cluster, 1, gentle.mostMs);
            figures.push({ name: `${name}, beside GETs, at ${gentle.rate} a disk`, note });
          }
          await cluster.stop('SIGKILL');
        }
      }
      return figures;
    } finally {
      await cluster.stop('SIGKILL');
      await config.remove();
    }
  },
};

function smallCost({ cpuMs, idleCpuMs, shards }: Rebuild): string {
  return `${((cpuMs - idleCpuMs) / shards).toFixed(2)} ms of CPU above idle for each of ${shards} objects (at most 1)`;
}

function largeCost({ bytes, ...rebuild }: Rebuild, bare: number): string {
  const cpuMs = rebuild.cpuMs - rebuild.idleCpuMs;
  const secondsPerGb = cpuMs / 1000 / (bytes / 1e9);
  const days = ((cpuMs / bytes) * diskBytes) / msPerDay;
  return `${secondsPerGb.toFixed(1)} s of CPU above idle a GB for ${Math.round(bytes / 1e6)} MB (at most 5), ${(secondsPerGb / bare).toFixed(1)} times the ${bare.toFixed(1)} s of a bare program, so 16 TB take ${days.toFixed(1)} days of one core`;
}

function sharing({ largestShare, firstShardMs }: Rebuild): string {
  return `${Math.round(100 * largestShare)}% by one gateway; first shard after ${Math.round(firstShardMs)} ms (at most 5000)`;
}

/** Compares GETs during the rebuild of a further disk with those before its loss. */
async function besideGets(cluster: ThreeHosts, disk: number, mostMs?: number): Promise<string> {
  const done = new AbortController();
  const losing = cluster.lose(disk, mostMs).finally(() => done.abort());
  const [gets, rebuild] = await Promise.all([
    cluster.read({ bucket: 'small', count: readObjects }, done.signal),
    losing,
  ]);
  const { lostMs, decidedMs, firstShardMs, wallMs, bytes } = rebuild;
  const p99 = (fromMs: number, toMs: number): string => {
    const times = gets.flatMap(({ atMs, ms }) => (atMs >= fromMs && atMs < toMs ? [ms] : []));
    const ms = times.sort((a, b) => a - b)[Math.floor(0.99 * times.length)];
    return `${ms?.toFixed(1) ?? '-'} ms of ${times.length}`;
  };
  const days = (((wallMs - firstShardMs) / bytes) * diskBytes) / msPerDay;
  // Gateways count their work when a batch ends, which may be later than a measurement that is cut short.
  const share = mostMs === undefined ? `; ${sharing(rebuild)}` : '';
  // The first seconds of the GETs warm the processes up.
  return `p99 ${p99(decidedMs, decidedMs + wallMs)} against ${p99(lostMs - 5000, lostMs)} before (at most twice); at this speed, 16 TB take ${days.toFixed(1)} days${share}`;
}
