/**
 * `make bench-idle`: starts a cluster of eight processes that nobody uses, waits until they have nothing left to do from
 * their start, and prints what each costs: CPU time and memory, beside the targets. TRANSPORT=http2 or http3 changes the
 * driver for all connections, BENCH_SECONDS the time that is measured.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from '../harness/cluster.ts';
import { writeTestConfig } from '../harness/test_config.ts';
import { cpuSeconds } from './process_cpu.ts';
import { processMemory } from './process_memory.ts';
import { print } from './print.ts';

const target = { cpuPercent: 0.5, residentMiB: 90 };
const driver = process.env['TRANSPORT'] ?? 'auto';
const measuredMs = Number(process.env['BENCH_SECONDS'] ?? 60) * 1000;
/** The last work of a start begins a minute after it. */
const startMs = 70_000;
const windowMs = 10_000;
const longestMs = 180_000;

const config = await writeTestConfig({
  nodes: 5,
  databases: 3,
  extra: `[transport]\ndriver = "${driver}"`,
});
const cluster = await Cluster.start(config.file);
try {
  // The first start after a change compiles the sources, and what that needs stays in memory.
  await cluster.stop('SIGTERM');
  await cluster.startAll();
  const servers = [...cluster.databases.values(), ...cluster.nodes.values()];
  const pids = servers.map(({ pid }) => pid);
  await untilQuiet(pids);
  const percents = await cpuPercents(pids, measuredMs);
  print(`idle for ${measuredMs / 1000} s, transport ${driver}`);
  print(`          CPU of a core   resident  proportional  private`);
  for (const [i, { name, pid }] of servers.entries()) {
    const memory = await processMemory(pid);
    const cells = [
      `${(percents[i] ?? NaN).toFixed(2)}%`.padStart(13),
      mib(memory.residentMiB, 11),
      mib(memory.proportionalMiB, 14),
      mib(memory.privateMiB, 9),
    ];
    print(`${name.padEnd(10)}${cells.join('')}`);
  }
  print(
    `${'targets'.padEnd(10)}${`< ${target.cpuPercent}%`.padStart(13)}${`< ${target.residentMiB} MiB`.padStart(11)}`,
  );
} finally {
  await cluster.stop('SIGTERM');
  await config.remove();
}

/** Waits until the start's work is over: the processes don't need less CPU time than before any more. */
async function untilQuiet(pids: readonly number[]): Promise<void> {
  const endMs = performance.now() + longestMs;
  await sleep(startMs);
  let before = Infinity;
  while (performance.now() < endMs) {
    const total = (await cpuPercents(pids, windowMs)).reduce((sum, percent) => sum + percent, 0);
    if (total > 0.9 * before) return;
    before = total;
  }
}

/** Returns how much of a core each process uses during the next `durationMs`. */
async function cpuPercents(pids: readonly number[], durationMs: number): Promise<number[]> {
  const read = (): Promise<number[]> => Promise.all(pids.map((pid) => cpuSeconds([pid])));
  const began = performance.now();
  const before = await read();
  await sleep(durationMs);
  const after = await read();
  const elapsedSeconds = (performance.now() - began) / 1000;
  return after.map((seconds, i) => (100 * (seconds - (before[i] ?? 0))) / elapsedSeconds);
}

function mib(value: number, width: number): string {
  return `${value.toFixed(0)} MiB`.padStart(width);
}
