import { testKeys, testRegion } from '../../harness/test_config.ts';
import type { LoadGenerator, S3Operation } from '../load_generator.ts';
import type { Measured } from '../measured.ts';
import type { RunningStore } from './store.ts';

export const largeMiB = 4;
/** Number of keys on one page of a listing. */
export const pageKeys = 1000;
/** Time limit for a fixed number of calls. A busy machine needs long. */
const completeSeconds = 120;

export interface S3Load {
  readonly operation: S3Operation;
  /** Folder of the keys. */
  readonly prefix: string;
  readonly keys: number;
  readonly objectBytes: number;
  readonly clients: number;
}

export const large = { prefix: 'large/', keys: 20, objectBytes: largeMiB << 20, clients: 8 } as const;
export const small = { prefix: 'small/', keys: pageKeys, objectBytes: 4096, clients: 32 } as const;

/** Sends loads to a store that has the `large` and `small` objects. */
export class S3Loads {
  readonly #store: RunningStore;
  readonly #generator: LoadGenerator;

  private constructor(store: RunningStore, generator: LoadGenerator) {
    this.#store = store;
    this.#generator = generator;
  }

  /** Creates the bucket and its objects in an empty store. */
  static async prepare(store: RunningStore, generator: LoadGenerator): Promise<S3Loads> {
    const loads = new S3Loads(store, generator);
    await loads.complete({ ...small, operation: 'create', clients: 1 }, 1);
    await loads.complete({ ...large, operation: 'put' }, large.keys);
    await loads.complete({ ...small, operation: 'put' }, small.keys);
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
  async complete(load: S3Load, calls: number): Promise<void> {
    const made = (await this.send(load, completeSeconds, calls)).calls;
    if (made < calls)
      throw new Error(`${load.operation} ${load.prefix}: only ${made} of ${calls} were made in time`);
  }
}
