import type { LoadGenerator } from '../load_generator.ts';
import { cpuSeconds } from '../process_cpu.ts';
import { peakMemoryMiB } from '../process_memory.ts';
import type { Figures } from './comparison.ts';
import { large, largeMiB, pageKeys, type S3Load, S3Loads, small } from './loads.ts';
import type { RunningStore } from './store.ts';

/**
 * Warm-up time for each load, as a multiple of the time that counts. The compilers of V8 need it: in its first seconds, a
 * process can use twice as much CPU time for a request as later.
 */
const warmUpFactor = 1.5;

/** Each PUT writes a new object. */
const distinctKeys = 1e9;
const loads = {
  putLarge: { ...large, operation: 'put', prefix: 'written-large/', keys: distinctKeys },
  getLarge: { ...large, operation: 'get' },
  putSmall: { ...small, operation: 'put', prefix: 'written-small/', keys: distinctKeys },
  getSmall: { ...small, operation: 'get' },
  head: { ...small, operation: 'head' },
  list: { ...small, operation: 'list', clients: 8 },
} as const;

/** Measures a store that was just started and has no bucket yet. */
export async function measureStore(
  store: RunningStore,
  options: { readonly generator: LoadGenerator; readonly seconds: number },
): Promise<Figures> {
  const sender = await S3Loads.prepare(store, options.generator);
  const measure = async (load: S3Load): Promise<{ perSecond: number; cpuMs: number }> => {
    const before = await cpuSeconds(store.pids);
    const { calls, perSecond } = await sender.send(load, options.seconds);
    return { perSecond, cpuMs: (1000 * ((await cpuSeconds(store.pids)) - before)) / calls };
  };

  for (const load of Object.values(loads))
    await sender.send(
      { ...load, prefix: load.operation === 'put' ? `warm-up-${load.prefix}` : load.prefix },
      options.seconds * warmUpFactor,
    );
  const putLarge = await measure(loads.putLarge);
  const getLarge = await measure(loads.getLarge);
  const putSmall = await measure(loads.putSmall);
  const getSmall = await measure(loads.getSmall);
  const head = await measure(loads.head);
  const list = await measure(loads.list);
  const [beside] = await Promise.all([
    sender.send({ ...loads.getSmall, clients: 1 }, options.seconds),
    sender.send({ ...loads.putLarge, prefix: 'beside/', clients: 4 }, options.seconds),
  ]);
  const peaks = await Promise.all(store.pids.map(peakMemoryMiB));
  return {
    putLarge: putLarge.perSecond * largeMiB,
    getLarge: getLarge.perSecond * largeMiB,
    putSmall: putSmall.perSecond,
    getSmall: getSmall.perSecond,
    head: head.perSecond,
    list: list.perSecond * pageKeys,
    besideUploads: beside.p99Ms,
    memory: peaks.reduce((sum, peak) => sum + peak, 0),
    // Each kind of request has the same weight, so that a store doesn't pay for doing more of the expensive ones.
    cpuPerMiB: (putLarge.cpuMs + getLarge.cpuMs) / 2 / largeMiB,
    cpuPerSmall: (putSmall.cpuMs + getSmall.cpuMs + head.cpuMs) / 3,
  };
}
