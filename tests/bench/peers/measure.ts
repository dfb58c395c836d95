import { readFile } from 'node:fs/promises';
import type { LoadGenerator } from '../load_generator.ts';
import { cpuByThread, cpuSeconds } from '../process_cpu.ts';
import { peakMemoryMiB } from '../process_memory.ts';
import { type Bill, billOf } from './bill.ts';
import { type LoadName, namedLoads, type Rate, type S3Load, S3Loads } from './loads.ts';
import type { RoundOptions } from './options.ts';
import type { RunningStore } from './store.ts';

/** Result of one load. */
export interface Cell {
  readonly perSecond: number;
  /** CPU time of all the store's processes for one request. */
  readonly cpuMs: number;
  /** Each thread's share of that time, from 0 to 1. */
  readonly threads: readonly { readonly name: string; readonly share: number }[];
  /** Bytes that the processes read from disks for one request. */
  readonly diskBytes: number;
  readonly bill?: Bill | undefined;
}

/** Results of one store in one round. */
export interface Figures {
  readonly cells: Readonly<Partial<Record<LoadName, Cell>>>;
  /** Sum of the processes' peaks. */
  readonly memoryMiB: number;
  /** p99 of small GETs during large PUTs, if both loads were chosen. */
  readonly besideUploadsMs?: number | undefined;
}

export interface MeasureOptions extends Omit<RoundOptions, 'rounds'> {
  readonly generator: LoadGenerator;
}

/** Measures a store that was just started and has no bucket yet. */
export async function measureStore(store: RunningStore, options: MeasureOptions): Promise<Figures> {
  const { generator, loads, seconds, warmUpSeconds } = options;
  const chosen = loads.map((name): S3Load => namedLoads[name]);
  const sender = await S3Loads.prepare(
    store,
    generator,
    chosen.filter(({ operation }) => operation !== 'put'),
  );
  const cells: Partial<Record<LoadName, Cell>> = {};
  for (const [at, name] of loads.entries()) {
    const load: S3Load = namedLoads[name];
    const before = chosen[at - 1];
    const isWarm = before?.operation === load.operation && before.objectBytes === load.objectBytes;
    const prefix = load.operation === 'put' ? `warm-up-${load.prefix}` : load.prefix;
    if (!isWarm) await sender.send({ ...load, prefix }, warmUpSeconds);
    const send = (what: S3Load): Promise<Rate> =>
      load.isCold ? sender.sendCold(what, seconds) : sender.send(what, seconds);
    const cell = await measureCell(store, () => send(load));
    // `perf` slows the store, so it gets a run of its own.
    const billed = { ...load, prefix: load.operation === 'put' ? `bill-${load.prefix}` : load.prefix };
    cells[name] = { ...cell, bill: options.bill ? await billOf(store, () => send(billed)) : undefined };
  }
  const [beside] =
    loads.includes('get4k') && loads.includes('put4m')
      ? await Promise.all([
          sender.send({ ...namedLoads.get4k, clients: 1 }, seconds),
          sender.send({ ...namedLoads.put4m, prefix: 'beside/', clients: 4 }, seconds),
        ])
      : [];
  const peaks = await Promise.all(store.pids.map(peakMemoryMiB));
  return { cells, memoryMiB: peaks.reduce((sum, peak) => sum + peak, 0), besideUploadsMs: beside?.p99Ms };
}

async function measureCell(
  { pids, databasePids = [] }: RunningStore,
  send: () => Promise<Rate>,
): Promise<Cell> {
  const threadsBefore = await cpuByThread(pids);
  const bytesBefore = await bytesFromDisks(pids);
  const before = await cpuSeconds(pids);
  const { calls, perSecond } = await send();
  const used = (await cpuSeconds(pids)) - before;
  const threads = [...(await cpuByThread(pids))].map(([id, { pid, name, seconds }]) => ({
    name: databasePids.includes(pid) ? `database's ${name}` : name,
    share: (seconds - (threadsBefore.get(id)?.seconds ?? 0)) / used,
  }));
  const diskBytes = ((await bytesFromDisks(pids)) - bytesBefore) / calls;
  return { perSecond, cpuMs: (1000 * used) / calls, threads, diskBytes };
}

/** Returns how many bytes the processes have read from disks, not from the page cache, since their start. */
async function bytesFromDisks(pids: readonly number[]): Promise<number> {
  const counters = await Promise.all(pids.map((pid) => readFile(`/proc/${pid}/io`, 'utf8')));
  return counters.reduce((sum, text) => sum + Number(/^read_bytes: (\d+)/m.exec(text)?.[1]), 0);
}
