import type { MessagePort, Worker } from 'node:worker_threads';
import type { DiskReader } from '../../backend/migration/disks/source.ts';
import { MinioDisksError, outage, refuseWrite, UnreadableError } from '../../backend/minio_disks/errors.ts';
import type { OnDamage } from '../../backend/minio_disks/disk_bucket.ts';
import type { DiskName, SendToHost } from '../../backend/minio_disks/host_calls.ts';
import { RemoteError, type RemoteBucket, type RemoteHeaders } from '../../backend/remotes/remote.ts';
import { endStream, OwnedStream } from '../../base/async/owned_stream.ts';
import type { Logger } from '../../base/logger.ts';
import { startThread } from '../../base/program_files.ts';
import { Calls } from '../../base/threads/calls.ts';

const program = import.meta.url.endsWith('.ts') ? '../minio_thread.ts' : './minio_thread.js';
const idleMs = 60_000;

/** Number that names one opening of the disks. The thread repeats it if it has ended since. */
export type Opening = number;
type Method = 'listVersions' | 'listObjects' | 'head' | 'get' | 'getTags' | 'send';
type Answer<Name extends Method> = Awaited<ReturnType<RemoteBucket[Name]>>;

interface Question {
  readonly bucket: string;
  readonly method: Method;
  readonly request: object;
  /** Whether the thread tells of damaged shards. */
  readonly reportsDamage: boolean;
}

/** What `server/minio_thread.ts` offers. */
export interface ReaderOffer {
  open(opening: Opening): Promise<void>;
  listBuckets(opening: Opening): Promise<string[]>;
  readSystemObject(opening: Opening, key: string): Promise<Uint8Array | undefined>;
  listSystemObjects(opening: Opening, prefix: string): Promise<string[]>;
  ask(
    opening: Opening,
    question: Question,
    signal: AbortSignal | undefined,
  ): Promise<{ answer: unknown } | { error: RemoteError; headers: RemoteHeaders }>;
}

/** What that thread calls. */
export interface ThreadNeeds {
  readonly send: SendToHost;
  namesAndKey(): Promise<[readonly DiskName[], string | undefined]>;
  damaged(bucket: string, key: string): void;
}

interface Running {
  readonly worker: Worker;
  readonly calls: Calls<ReaderOffer>;
}

interface ReaderOptions {
  readonly names: readonly DiskName[];
  /** Returns MinIO's static KMS key, if it had one. */
  readonly readKey: () => Promise<string | undefined>;
  readonly send: SendToHost;
  readonly logger: Logger;
}

/** Reads MinIO's disks on a thread, which exists only while they are used. Methods throw `RemoteError`. */
export class ReaderThread {
  readonly #options: ReaderOptions;
  #running: Running | undefined;
  /** By bucket. Only buckets that have moved in are asked for. */
  readonly #onDamage = new Map<string, OnDamage>();
  #openings = 0;
  /** Number of the calls and streams under way. */
  #uses = 0;
  #idle: NodeJS.Timeout | undefined;

  constructor(options: ReaderOptions) {
    this.#options = options;
  }

  async open(): Promise<DiskReader> {
    const opening = ++this.#openings;
    await this.#call((calls) => calls.call('open', opening));
    const list = (prefix: string): Promise<string[]> =>
      this.#call((calls) => calls.call('listSystemObjects', opening, prefix));
    return {
      listBuckets: () => this.#call((calls) => calls.call('listBuckets', opening)),
      readSystemObject: async (key) => {
        const bytes = await this.#call((calls) => calls.call('readSystemObject', opening, key));
        return bytes && Buffer.from(bytes);
      },
      async *listSystemObjects(prefix) {
        yield* await list(prefix);
      },
      bucket: (name, onDamage) => {
        if (onDamage !== undefined) this.#onDamage.set(name, onDamage);
        return this.#bucket(opening, { bucket: name, reportsDamage: onDamage !== undefined });
      },
    };
  }

  async close(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    clearTimeout(this.#idle);
    running?.calls.close();
    await running?.worker.terminate();
  }

  #bucket(opening: Opening, subject: Pick<Question, 'bucket' | 'reportsDamage'>): RemoteBucket {
    const asking =
      <Name extends Method>(method: Name) =>
      ({ signal, ...request }: Parameters<RemoteBucket[Name]>[0]): Promise<Answer<Name>> =>
        this.#call<Answer<Name>>(async (calls): Promise<Answer<Name>> => {
          signal?.throwIfAborted();
          const result = await calls.call('ask', opening, { ...subject, method, request }, signal);
          if ('error' in result) throw Object.assign(result.error, { headers: result.headers });
          return result.answer as Answer<Name>;
        }).catch((error: unknown) => {
          signal?.throwIfAborted();
          throw error;
        });
    return {
      ...{ listVersions: asking('listVersions'), listObjects: asking('listObjects') },
      ...{ head: asking('head'), getTags: asking('getTags'), send: asking('send') },
      get: async (request) => {
        const { body, ...head } = await asking('get')(request);
        const use = this.#use();
        const release = (): Promise<void> => endStream(body).finally(() => use[Symbol.dispose]());
        return { ...head, body: new OwnedStream(received(body, request.signal), release) };
      },
      ...{
        put: refuseWrite,
        createUpload: refuseWrite,
        uploadPart: refuseWrite,
        completeUpload: refuseWrite,
      },
      ...{ abortUpload: refuseWrite, listUploads: refuseWrite, delete: refuseWrite, putTags: refuseWrite },
      ...{ putRetention: refuseWrite, putLegalHold: refuseWrite },
    };
  }

  /** The first call after a disk has come or gone fails, so an outage gets a second attempt. */
  async #call<T>(call: (calls: Calls<ReaderOffer>) => Promise<T>): Promise<T> {
    using _use = this.#use();
    const attempt = (): Promise<T> => call(this.#start().calls).catch(throwRemote);
    return await attempt().catch((error: unknown) => {
      if (error instanceof RemoteError && error.isTransient) return attempt();
      throw error;
    });
  }

  #use(): Disposable {
    this.#uses += 1;
    clearTimeout(this.#idle);
    this.#running?.worker.ref();
    return {
      [Symbol.dispose]: () => {
        if (--this.#uses > 0) return;
        this.#running?.worker.unref();
        this.#idle = setTimeout(() => void this.close(), idleMs).unref();
      },
    };
  }

  #start(): Running {
    if (this.#running !== undefined) return this.#running;
    const { names, readKey, send, logger } = this.#options;
    const worker = startThread(new URL(program, import.meta.url), {
      name: 'minio-reader',
      // Options of the main program are not for this one.
      execArgv: ['--disable-warning=ExperimentalWarning'],
      resourceLimits: { maxYoungGenerationSizeMb: 16 },
    });
    const port = Object.assign(worker, { close: () => void worker.terminate() }) as unknown as MessagePort;
    const calls = new Calls<ReaderOffer>(port, {
      offer: {
        send,
        namesAndKey: async () => [names, await readKey()],
        damaged: (bucket, key) => this.#onDamage.get(bucket)?.(key),
      } satisfies ThreadNeeds,
      errors: [UnreadableError, RemoteError, MinioDisksError],
      closedError: () => outage('the thread that reads them has ended'),
    });
    worker.on('error', (error) =>
      logger.error({ err: error }, "the thread that reads MinIO's disks has failed"),
    );
    worker.on('exit', () => {
      calls.close();
      if (this.#running?.worker === worker) this.#running = undefined;
    });
    return (this.#running = { worker, calls });
  }
}

async function* received(
  body: AsyncIterable<Uint8Array>,
  signal: AbortSignal | undefined,
): AsyncGenerator<Uint8Array> {
  try {
    for await (const piece of body) {
      signal?.throwIfAborted();
      yield piece;
    }
  } catch (error) {
    throwRemote(error);
  }
}

/** Gives an error from the thread the fields that it has lost on the way. */
function throwRemote(error: unknown): never {
  if (error instanceof MinioDisksError)
    throw new RemoteError(error.message, { code: 'NoAnswer', isTransient: true });
  throw error instanceof RemoteError && !('headers' in (error as object))
    ? Object.assign(error, { headers: {} })
    : error;
}
