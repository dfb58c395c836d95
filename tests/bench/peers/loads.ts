import { testKeys, testRegion } from '../../harness/test_config.ts';
import type { LoadGenerator, S3Operation } from '../load_generator.ts';
import type { Measured } from '../measured.ts';
import type { RunningStore } from './store.ts';

const largeMiB = 4;
/** Number of keys on one page of a listing. */
const pageKeys = 1000;
/** Time limit for a fixed number of calls. A busy machine needs long. */
const completeSeconds = 120;

export interface S3Load {
  readonly operation: S3Operation;
  /** Folder of the keys. */
  readonly prefix: string;
  readonly keys: number;
  readonly objectBytes: number;
  readonly clients: number;
  /** Whether the store's files leave the page cache before each pass over the keys. */
  readonly isCold?: true;
}

export const large = { prefix: 'large/', keys: 20, objectBytes: largeMiB << 20, clients: 8 } as const;
export const small = { prefix: 'small/', keys: pageKeys, objectBytes: 4096, clients: 32 } as const;
const of16MiB = { prefix: '16m/', keys: 8, objectBytes: 16 << 20, clients: 8 } as const;
const of64MiB = { prefix: '64m/', keys: 1, objectBytes: 64 << 20, clients: 1 } as const;
const of256KiB = { prefix: '256k/', keys: 200, objectBytes: 256 << 10, clients: 32 } as const;
const of16KiB = { prefix: '16k/', keys: 500, objectBytes: 16 << 10, clients: 32 } as const;

export type Rate = Pick<Measured, 'calls' | 'perSecond'>;
type Objects = Omit<S3Load, 'operation'>;

/** Each PUT writes a new object. */
function uploads(objects: Objects): S3Load {
  return { ...objects, operation: 'put', prefix: `written-${objects.prefix}`, keys: 1e9 };
}

/** Each pass needs new connections, so it must be long enough that these cost little. */
function coldReads(objects: Objects, keys: number): S3Load {
  return { ...objects, operation: 'get', prefix: `cold-${objects.prefix}`, keys, isCold: true };
}

const inMiB = { unit: 'MiB', unitsPerCall: largeMiB };
const inCalls = { unit: '1', unitsPerCall: 1 };

/** Loads of a comparison, in the order of its table. */
export const namedLoads = {
  put4m: { title: 'PUT 4 MiB', ...inMiB, ...uploads(large) },
  get4m: { title: 'GET 4 MiB', ...inMiB, ...large, operation: 'get' },
  put64m: { title: 'one PUT of 64 MiB', ...inMiB, unitsPerCall: 64, ...uploads(of64MiB) },
  get16m: { title: 'GET 16 MiB', ...inMiB, unitsPerCall: 16, ...of16MiB, operation: 'get' },
  cold4m: { title: 'cold 4 MiB', ...inMiB, ...coldReads(large, 64) },
  put256k: { title: 'PUT 256 KiB', ...inCalls, ...uploads(of256KiB) },
  get256k: { title: 'GET 256 KiB', ...inCalls, ...of256KiB, operation: 'get' },
  cold256k: { title: 'cold 256 KiB', ...inCalls, ...coldReads(of256KiB, 640) },
  put16k: { title: 'PUT 16 KiB', ...inCalls, ...uploads(of16KiB) },
  get16k: { title: 'GET 16 KiB', ...inCalls, ...of16KiB, operation: 'get' },
  put4k: { title: 'PUT 4 KiB', ...inCalls, ...uploads(small) },
  get4k: { title: 'GET 4 KiB', ...inCalls, ...small, operation: 'get' },
  head: { title: 'HEAD', ...inCalls, ...small, operation: 'head' },
  list: { title: 'LIST', unit: 'keys', unitsPerCall: pageKeys, ...small, operation: 'list', clients: 8 },
} as const;

export type LoadName = keyof typeof namedLoads;

/** Sends loads to a store. */
export class S3Loads {
  readonly #store: RunningStore;
  readonly #generator: LoadGenerator;

  private constructor(store: RunningStore, generator: LoadGenerator) {
    this.#store = store;
    this.#generator = generator;
  }

  /** Creates the bucket and its objects in an empty store. */
  static async prepare(
    store: RunningStore,
    generator: LoadGenerator,
    objects: readonly Objects[] = [large, small],
  ): Promise<S3Loads> {
    const loads = new S3Loads(store, generator);
    await loads.complete({ ...small, operation: 'create', clients: 1 }, 1);
    for (const folder of new Map(objects.map((each) => [each.prefix, each])).values())
      await loads.complete({ ...folder, operation: 'put' }, folder.keys);
    return loads;
  }

  /** Makes calls until the time is over, or until their number is reached. */
  send(load: S3Load, seconds: number, calls?: number): Promise<Measured> {
    return this.#generator.measure(
      {
        target: 's3',
        url: this.#store.urls.join(),
        ca: this.#store.caFile,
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
  }

  /** Makes exactly this number of calls. */
  async complete(load: S3Load, calls: number): Promise<Measured> {
    const made = await this.send(load, completeSeconds, calls);
    if (made.calls < calls)
      throw new Error(`${load.operation} ${load.prefix}: only ${made.calls} of ${calls} were made in time`);
    return made;
  }

  /** Reads each object once from a cold cache, and repeats that until the time is over. Only the reads count for the rate. */
  async sendCold(load: S3Load, seconds: number): Promise<Rate> {
    const endMs = performance.now() + 1000 * seconds;
    let calls = 0;
    let readSeconds = 0;
    do {
      await this.#generator.evict(this.#store.directory);
      readSeconds += load.keys / (await this.complete(load, load.keys)).perSecond;
      calls += load.keys;
    } while (performance.now() < endMs);
    return { calls, perSecond: calls / readSeconds };
  }
}
