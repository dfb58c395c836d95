/** Computes the MD5 of large uploads on another core, while the serving thread receives and stores them. */
import { availableParallelism } from 'node:os';
import type { Worker } from 'node:worker_threads';
import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import type { Logger } from '../../../base/logger.ts';
import { startThread } from '../../../base/program_files.ts';
import { IdleCores } from '../../../base/runtime/idle_cores.ts';
import type { Md5Answer, Md5Request } from './md5_thread.ts';

const program = import.meta.url.endsWith('.ts') ? './md5_thread.ts' : './md5_thread.js';
/** An upload waits while more of its bytes than this are not hashed yet. */
const maxBehindBytes = 3 * 1024 * 1024;
/** The thread's memory goes back to the system after this time without an upload. */
const idleMs = 30_000;
/** On a busier machine, another thread only adds work. */
const minIdleCores = 0.3;
/** The thread starts for uploads that follow each other within this time, or for one of this size. */
const worthStart = { intervalMs: 1000, sizeBytes: 32 * 1024 * 1024 };

/** The thread of one serving thread. It runs only while large uploads arrive. */
export class Md5Thread {
  readonly #streams = new Map<number, Md5Beside>();
  readonly #logger: Pick<Logger, 'warn'> | undefined;
  #worker: Worker | undefined;
  /** Resolves when the thread is ready or has ended. Undefined after that. */
  #starting: PromiseWithResolvers<undefined> | undefined;
  /** Undefined if no thread can be used. */
  #idleCores: IdleCores | undefined;
  #lastId = 0;
  #idleTimer: NodeJS.Timeout | undefined;

  constructor(logger?: Pick<Logger, 'warn'>) {
    this.#logger = logger;
    if (bufferPool.sharedMemory !== undefined && availableParallelism() > 1)
      this.#idleCores = new IdleCores();
  }

  /** Begins the MD5 of content of this size. Returns undefined unless a core is free, and the thread runs or is worth the wait. */
  async open(sizeBytes: number): Promise<Md5Beside | undefined> {
    const { cores = 0, intervalMs = Infinity } = this.#idleCores?.read() ?? {};
    if (cores < minIdleCores) return undefined;
    const isHuge = sizeBytes >= worthStart.sizeBytes;
    if (isHuge || intervalMs <= worthStart.intervalMs) this.#worker ??= this.#start();
    if (isHuge && this.#starting !== undefined) await this.#starting.promise;
    const worker = this.#worker;
    if (worker === undefined || this.#starting !== undefined) return undefined;
    const id = ++this.#lastId;
    const stream = new Md5Beside({
      send: (what) => worker.postMessage([id, what, this.#streams.size] satisfies Md5Request),
      onEnd: () => {
        this.#streams.delete(id);
        if (this.#streams.size > 0) return;
        worker.unref();
        this.#idleTimer?.refresh();
      },
    });
    this.#streams.set(id, stream);
    worker.ref();
    return stream;
  }

  #start(): Worker | undefined {
    let worker: Worker;
    try {
      worker = startThread(new URL(program, import.meta.url), {
        name: 'md5',
        // Options of the main program are not for this one.
        execArgv: ['--disable-warning=ExperimentalWarning'],
        resourceLimits: { maxYoungGenerationSizeMb: 2 },
      });
    } catch (error) {
      this.#fail(error);
      return undefined;
    }
    worker.on('message', (answer: Md5Answer | 'ready') => {
      if (answer === 'ready') this.#started();
      else this.#streams.get(answer[0])?.receive(answer[1]);
    });
    worker.on('error', (error) => this.#fail(error));
    worker.unref();
    this.#starting = Promise.withResolvers();
    this.#idleTimer = setTimeout(() => this.#streams.size === 0 && this.#end(), idleMs).unref();
    return worker;
  }

  #fail(cause: unknown): void {
    this.#logger?.warn(
      { err: cause },
      'the thread for MD5 has failed; from now on, large uploads are slower',
    );
    this.#idleCores = undefined;
    for (const stream of this.#streams.values())
      stream.fail(new Error('the thread for MD5 has failed', { cause }));
    this.#end();
  }

  #end(): void {
    clearTimeout(this.#idleTimer);
    void this.#worker?.terminate();
    this.#worker = this.#idleTimer = undefined;
    this.#started();
  }

  #started(): void {
    this.#starting?.resolve(undefined);
    this.#starting = undefined;
  }
}

interface Channel {
  readonly send: (what: Md5Request[1]) => void;
  readonly onEnd: () => void;
}

/** Running computation of an MD5 in the thread. Pass the data in order, perhaps call `digest`, and call `close` when the upload ends. */
export class Md5Beside {
  readonly #channel: Channel;
  #behindBytes = 0;
  #room: PromiseWithResolvers<undefined> | undefined;
  #digest: PromiseWithResolvers<Uint8Array> | undefined;
  #failure: Error | undefined;
  #isOver = false;

  constructor(channel: Channel) {
    this.#channel = channel;
  }

  /** Adds data, which must not be changed afterwards if the pool has lent it. */
  add(data: Uint8Array): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#isOver) return;
    // A message would copy all the memory that a view is a part of.
    this.#channel.send(bufferPool.share(data) ?? new Uint8Array(data));
    this.#behindBytes += data.length;
  }

  /** Returns a promise if the caller must wait before it adds more. */
  keepUp(): Promise<undefined> | undefined {
    if (this.#isOver || this.#behindBytes <= maxBehindBytes) return undefined;
    this.hurry();
    return (this.#room ??= Promise.withResolvers()).promise;
  }

  digest(): Promise<Uint8Array> {
    if (this.#isOver) return Promise.reject(this.#failure ?? new Error('the MD5 is closed'));
    this.#channel.send('digest');
    return (this.#digest = Promise.withResolvers()).promise;
  }

  /** Says that the caller is about to wait. The thread otherwise takes its time, to hash several uploads at once. */
  hurry(): void {
    if (!this.#isOver) this.#channel.send('hurry');
  }

  /** May be called at any time, and more than once. */
  close(): void {
    if (this.#isOver) return;
    this.#channel.send('close');
    this.#end();
  }

  receive(answer: Md5Answer[1]): void {
    if (typeof answer !== 'number') {
      this.#digest?.resolve(answer);
    } else if ((this.#behindBytes -= answer) <= maxBehindBytes) {
      this.#room?.resolve(undefined);
      this.#room = undefined;
    }
  }

  fail(error: Error): void {
    this.#failure = error;
    this.#end();
  }

  #end(): void {
    this.#isOver = true;
    this.#room?.resolve(undefined);
    this.#digest?.reject(this.#failure ?? new Error('the MD5 is closed'));
    this.#channel.onEnd();
  }
}
