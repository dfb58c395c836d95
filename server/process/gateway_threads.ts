import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { ContentStats } from '../../backend/engine/content/content_control.ts';
import { withTimeout } from '../../base/waiting.ts';
import type { Health } from '../../s3/middleware/minio_api.ts';
import type { S3Metrics } from '../../s3/observe.ts';
import { ThreadServers } from '../../transport/drivers/threads.ts';
import type { Config } from '../config/config.ts';
import type { Flags } from '../config/flags.ts';
import type { Roles } from '../config/roles.ts';
import { UsageError } from '../errors.ts';
import type { ProcessDiagnostics } from './diagnostics/process_diagnostics.ts';
import type { Meters } from '../metrics/meters.ts';
import { answerHealth } from './thread_health.ts';
import type { FromThread, ThreadStart, ToThread } from './thread_messages.ts';
import { threadMetrics } from './thread_metrics.ts';

/** The first path is for a checkout, the second for a package, which has compiled sources. */
const program = import.meta.url.endsWith('.ts') ? '../gateway_thread.ts' : '../gateway_thread.js';
/** A thread reports each second. One that hasn't reported at this many checks in a row hangs. */
const maxSilentChecks = 6;
const checkEveryMs = 5000;
/** Time for a thread to stop, which includes its time for running requests. */
const stopMs = 27_000;

interface ThreadsContext {
  readonly config: Config;
  readonly flags: Flags;
  readonly roles: Roles;
  readonly onReload: (name: string, reload: () => Promise<void>) => void;
  readonly fatal: (error: Error) => void;
  readonly diagnostics?: ProcessDiagnostics;
  readonly meters?: Meters;
}

/** Parts of the main thread's gateway that the other threads need. */
interface MainGateway {
  readonly port: number;
  /** Host whose certificate all gateways of this process show. */
  readonly certificateHost: string;
  readonly metrics: S3Metrics;
  readonly health: Health;
}

/**
 * Threads that serve S3 beside the main thread, on the same port: the system spreads the connections over them. Shard
 * nodes, databases, background jobs and the admin listener stay in the main thread, and these threads use them through
 * `servers`. If a thread fails or hangs, the process ends, as it does if the main thread fails.
 */
export class GatewayThreads {
  /** Servers of the main thread that the other threads use. */
  readonly servers = new ThreadServers();
  /** Figures of each thread's cache, as last reported. */
  readonly contentStats = new Map<Worker, ContentStats>();
  /** Number of changes to identities, in memory that all threads share. */
  readonly identityChanges = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  readonly #count: number;
  readonly #workers: Worker[] = [];
  #isStopping = false;

  private constructor(count: number) {
    this.#count = count;
  }

  /**
   * Returns undefined if the main thread is the only one that serves S3.
   * @throws UsageError if this system can't share a port
   */
  static of(config: Config, roles: Roles): GatewayThreads | undefined {
    if (!roles.gateway || config.gateways === 1) return undefined;
    if (process.platform !== 'linux') throw new UsageError(`${config.file}: 'gateways' above 1 needs Linux`);
    return new GatewayThreads(config.gateways - 1);
  }

  /** Starts the threads. Resolves when all of them serve requests. */
  async start(context: ThreadsContext, gateway: MainGateway): Promise<void> {
    const { config, flags, roles, onReload, fatal } = context;
    const { metrics, health, ...place } = gateway;
    const peers = [...roles.nodes.map(({ id }) => `node-${id}`), ...roles.dbs.map(({ id }) => `db-${id}`)];
    const start = { ...place, config, flags, peers, identityChanges: this.identityChanges };
    const threads = Array.from({ length: this.#count }, (_, i) =>
      this.#startOne(
        { ...start, diagnosticsPort: context.diagnostics?.addThread(), name: `gateway-${i + 1}` },
        { metrics, health, fatal },
      ),
    );
    await Promise.all(threads);
    for (const worker of this.#workers) context.meters?.registry.addThread(threadMetrics(worker));
    onReload('gateway threads', async () => this.#tell({ type: 'reload' }));
  }

  /** Lets running requests finish for a limited time, then ends the threads. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#tell({ type: 'stop' });
    await Promise.all(
      this.#workers.map(async (worker) => {
        if (worker.threadId === -1) return;
        await withTimeout(once(worker, 'exit'), { ms: stopMs, late: () => worker.terminate() });
      }),
    );
  }

  #tell(message: ToThread): void {
    for (const worker of this.#workers) worker.postMessage(message);
  }

  async #startOne(
    start: ThreadStart,
    { metrics, health, fatal }: Pick<MainGateway, 'metrics' | 'health'> & Pick<ThreadsContext, 'fatal'>,
  ): Promise<void> {
    const transferList = start.diagnosticsPort === undefined ? [] : [start.diagnosticsPort];
    const worker = new Worker(new URL(program, import.meta.url), {
      workerData: start,
      transferList,
      name: start.name,
    });
    this.#workers.push(worker);
    const started = Promise.withResolvers<undefined>();
    const failed = (error: Error): void => {
      started.reject(error);
      fatal(error);
    };
    let silentChecks = 0;
    const watch = (): void => {
      const check = setInterval(() => {
        silentChecks += 1;
        if (silentChecks < maxSilentChecks) return;
        clearInterval(check);
        // It can't react to a message any more.
        void worker.terminate();
        failed(new Error('a gateway thread hangs'));
      }, checkEveryMs);
      check.unref();
      worker.once('exit', () => clearInterval(check));
    };
    worker.on('error', (error: unknown) => failed(error instanceof Error ? error : new Error(String(error))));
    worker.on('exit', (code) => {
      if (!this.#isStopping) failed(new Error(`a gateway thread ended with code ${code}`));
    });
    worker.on('message', (message: FromThread) => {
      silentChecks = 0;
      switch (message.type) {
        case 'ready':
          watch();
          started.resolve(undefined);
          return;
        case 'connect':
          this.servers.accept(message.request);
          return;
        case 'health':
          void answerHealth(message, health);
          return;
        case 'failed':
          failed(message.error);
          return;
        case 'metrics':
          // `threadMetrics` takes it.
          return;
        case 'requests':
          this.contentStats.set(worker, message.content);
          for (let i = 0; i < message.started; i += 1) metrics.requestStarted();
          for (const request of message.finished) metrics.requestFinished(request);
      }
    });
    await started.promise;
  }
}
