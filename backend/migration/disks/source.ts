import { reusedFor } from '../../../base/async/reused_for.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import type { ReadHead } from '../../minio_disks/disk_bucket.ts';
import type { MinioDisks } from '../../minio_disks/minio_disks.ts';
import { RemoteError, type RemoteBucket } from '../../remotes/remote.ts';
import { freedBuckets } from './folders.ts';

const freshMs = 1000;

interface DiskSourceOptions {
  /** Returns MinIO's static KMS key, if it had one. */
  readonly readKey: () => Promise<string | undefined>;
  readonly readHead: ReadHead;
}

/** The remote `minio:disks`. It opens the disks at the first use, and again after a failure. Methods throw `RemoteError`. */
export class DiskSource {
  readonly paths: readonly string[];
  readonly system = {
    list: (prefix: string): AsyncIterable<string> => this.#listSystem(prefix),
    read: async (key: string): Promise<Uint8Array | undefined> => (await this.open()).readSystemObject(key),
  };
  readonly #options: DiskSourceOptions;
  readonly #freed: () => Promise<ReadonlySet<string>>;
  #opened: Promise<MinioDisks> | undefined;

  constructor(paths: readonly string[], options: DiskSourceOptions) {
    this.paths = paths;
    this.#options = options;
    this.#freed = reusedFor(freshMs, () => freedBuckets(paths).catch(throwOutage));
  }

  open(): Promise<MinioDisks> {
    this.#opened ??= this.#open().catch((error: unknown) => {
      this.#opened = undefined;
      return throwOutage(error);
    });
    return this.#opened;
  }

  /** Returns a source of the same disks that has nothing cached. */
  afresh(): DiskSource {
    return new DiskSource(this.paths, this.#options);
  }

  async listBuckets(): Promise<string[]> {
    return (await this.open()).listBuckets();
  }

  async bucket(name: string): Promise<RemoteBucket> {
    // A partly deleted bucket would look complete, so none is read once its freeing has begun.
    if ((await this.#freed()).has(name))
      throw new RemoteError(`bucket ${name} has been freed on MinIO's disks`, {
        code: 'Freed',
        isTransient: false,
      });
    return (await this.open()).bucket(name, this.#options.readHead);
  }

  async #open(): Promise<MinioDisks> {
    const { MinioDisks } = await import('../../minio_disks/minio_disks.ts');
    return MinioDisks.open(this.paths, { kmsKey: await this.#options.readKey() });
  }

  async *#listSystem(prefix: string): AsyncGenerator<string> {
    yield* (await this.open()).listSystemObjects(prefix);
  }
}

function throwOutage(error: unknown): never {
  throw new RemoteError(messageOf(error), { code: 'NoAnswer', isTransient: true });
}
