import { testKeys, testRegion } from '../../cluster/test_config.ts';
import type { LoadGenerator, S3Operation } from '../load_generator.ts';
import type { Measured } from '../measured.ts';
import { cpuSeconds } from '../process_cpu.ts';
import { peakMemoryMiB } from '../process_memory.ts';
import type { Figures } from './comparison.ts';
import type { RunningStore } from './store.ts';

const MiB = 1 << 20;
const largeMiB = 4;
/** Number of keys on one page of a listing. */
const pageKeys = 1000;
/** Time limit for writing the objects that are read later. A busy machine needs long. */
const prepareSeconds = 120;
/**
 * Warm-up time for each load, as a multiple of the time that counts. The compilers of V8 need it: in its first seconds, a
 * process can use twice as much CPU time for a request as later.
 */
const warmUpFactor = 1.5;

interface S3Load {
  readonly operation: S3Operation;
  /** Folder of the keys. */
  readonly prefix: string;
  readonly keys: number;
  readonly objectBytes: number;
  readonly clients: number;
}

const large = { prefix: 'large/', keys: 20, objectBytes: largeMiB * MiB, clients: 8 } as const;
const small = { prefix: 'small/', keys: pageKeys, objectBytes: 4096, clients: 32 } as const;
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
  const send = (load: S3Load, seconds: number, calls?: number): Promise<Measured> =>
    options.generator.measure(
      {
        target: 's3',
        url: store.urls.join(),
        ca: store.caFile,
        options: {
          region: testRegion,
          'access-key': testKeys.accessKeyId,
          'secret-key': testKeys.secretAccessKey,
          prefix: load.prefix,
          keys: String(load.keys),
          'value-bytes': String(load.objectBytes),
          ...(calls === undefined ? {} : { calls: String(calls) }),
        },
      },
      load.operation,
      { clients: load.clients, seconds },
    );
  const prepare = async (load: S3Load, calls: number): Promise<void> => {
    const made = (await send(load, prepareSeconds, calls)).calls;
    if (made < calls)
      throw new Error(`${load.operation} ${load.prefix}: only ${made} of ${calls} were made in time`);
  };
  const measure = async (load: S3Load): Promise<{ perSecond: number; cpuMs: number }> => {
    const before = await cpuSeconds(store.pids);
    const { calls, perSecond } = await send(load, options.seconds);
    return { perSecond, cpuMs: (1000 * ((await cpuSeconds(store.pids)) - before)) / calls };
  };

  await prepare({ ...small, operation: 'create', clients: 1 }, 1);
  await prepare({ ...large, operation: 'put' }, large.keys);
  await prepare({ ...small, operation: 'put' }, small.keys);
  for (const load of Object.values(loads))
    await send(
      { ...load, prefix: load.operation === 'put' ? `warm-up-${load.prefix}` : load.prefix },
      options.seconds * warmUpFactor,
    );
  const putLarge = await measure(loads.putLarge);
  const getLarge = await measure(loads.getLarge);
  const putSmall = await measure(loads.putSmall);
  const getSmall = await measure(loads.getSmall);
  const head = await measure(loads.head);
  const list = await measure(loads.list);
  const peaks = await Promise.all(store.pids.map(peakMemoryMiB));
  return {
    putLarge: putLarge.perSecond * largeMiB,
    getLarge: getLarge.perSecond * largeMiB,
    putSmall: putSmall.perSecond,
    getSmall: getSmall.perSecond,
    head: head.perSecond,
    list: list.perSecond * pageKeys,
    memory: peaks.reduce((sum, peak) => sum + peak, 0),
    // Each kind of request has the same weight, so that a store doesn't pay for doing more of the expensive ones.
    cpuPerMiB: (putLarge.cpuMs + getLarge.cpuMs) / 2 / largeMiB,
    cpuPerSmall: (putSmall.cpuMs + getSmall.cpuMs + head.cpuMs) / 3,
  };
}
