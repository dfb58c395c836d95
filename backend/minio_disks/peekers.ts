import type { Worker } from 'node:worker_threads';
import { startThread } from '../../base/program_files.ts';
import type { Peek, PeekRequest } from './peek_thread.ts';
import { firstReadBytes } from './xl_meta.ts';

const program = import.meta.url.endsWith('.ts') ? './peek_thread.ts' : './peek_thread.js';
const maxThreads = 8;
const maxBatchPaths = 128;
const maxWaitingPaths = 4096;
const idleMs = 10_000;

interface PeekerOptions {
  readonly timeoutMs: number;
  /** Number of folders after which a thread is worth its start. */
  readonly threadAfter: number;
}

interface Waiting {
  readonly path: string;
  readonly resolve: (peek: Peek | undefined) => void;
}

/**
 * Threads that read folders in batches. They only make listings faster: without an answer, the caller reads the folder
 * through `Disk`, which tells a disk that hangs from one that shares its thread.
 */
export class Peekers {
  readonly #threads: Peeker[];
  readonly #ofDisk = new Map<string, Peeker | undefined>();

  constructor(options: PeekerOptions) {
    this.#threads = Array.from({ length: maxThreads }, () => new Peeker(options));
  }

  async peek(root: string, folder: string): Promise<Peek | undefined> {
    if (!this.#ofDisk.has(root)) this.#ofDisk.set(root, this.#threads[this.#ofDisk.size % maxThreads]);
    return this.#ofDisk.get(root)?.peek(`${root}/${folder}`);
  }
}

/** One thread, which exists only while there is work. */
class Peeker {
  readonly #options: PeekerOptions;
  #asked = 0;
  readonly #waiting: Waiting[] = [];
  #running: Waiting[] = [];
  #worker: Worker | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** `off`: the thread hangs, or has failed. */
  #state: 'idle' | 'busy' | 'off' = 'idle';

  constructor(options: PeekerOptions) {
    this.#options = options;
  }

  peek(path: string): Promise<Peek | undefined> | undefined {
    if (this.#asked++ < this.#options.threadAfter) return undefined;
    if (this.#state === 'off' || this.#waiting.length >= maxWaitingPaths) return undefined;
    if (this.#state === 'idle') {
      this.#state = 'busy';
      clearTimeout(this.#timer);
      setImmediate(() => this.#next());
    }
    return new Promise((resolve) => this.#waiting.push({ path, resolve }));
  }

  #next(): void {
    clearTimeout(this.#timer);
    this.#running = this.#waiting.splice(0, maxBatchPaths);
    this.#state = this.#running.length > 0 ? 'busy' : 'idle';
    if (this.#state === 'idle') {
      this.#timer = setTimeout(() => this.#end(), idleMs).unref();
      return;
    }
    // This timer also keeps the process alive, which the thread doesn't.
    this.#timer = setTimeout(() => this.#giveUp(), this.#options.timeoutMs);
    const request: PeekRequest = { paths: this.#running.map(({ path }) => path), fileBytes: firstReadBytes };
    try {
      (this.#worker ??= this.#start()).postMessage(request);
    } catch (error) {
      this.#fail(error);
    }
  }

  #start(): Worker {
    const worker = startThread(new URL(program, import.meta.url), {
      name: 'minio-disks',
      // Options of the main program are not for this one.
      execArgv: ['--disable-warning=ExperimentalWarning'],
      resourceLimits: { maxYoungGenerationSizeMb: 2 },
    });
    worker.on('message', (peeks: readonly (Peek | undefined)[]) => {
      for (const [at, { resolve }] of this.#running.entries()) resolve(peeks[at]);
      this.#next();
    });
    worker.on('error', (error) => this.#fail(error));
    worker.unref();
    return worker;
  }

  #end(): void {
    void this.#worker?.terminate();
    this.#worker = undefined;
    this.#asked = 0;
  }

  #fail(error: unknown): void {
    process.emitWarning(`a thread for MinIO's disks has failed, so listings are slower: ${String(error)}`);
    this.#giveUp();
  }

  /** The thread is used again if it ever answers. */
  #giveUp(): void {
    clearTimeout(this.#timer);
    this.#state = 'off';
    for (const { resolve } of [...this.#running.splice(0), ...this.#waiting.splice(0)]) resolve(undefined);
  }
}
