import type { Calls } from '../../../base/threads/calls.ts';
import { connectionCounts } from '../../../base/threads/connection_spread.ts';
import type { Health } from '../../../s3/middleware/minio_api.ts';
import type { S3Metrics } from '../../../s3/observe.ts';
import type { S3Server } from '../../../s3/server.ts';
import type { ThreadPlan } from '../../config/threads.ts';
import { UsageError } from '../../errors.ts';
import type { ThreadContext } from '../thread_context.ts';
import type {
  GatewayFigures,
  GatewayHostOffer,
  GatewayOffer,
  SharedByThreads,
  StorageOffer,
} from './offers.ts';
import { Thread } from './thread.ts';

/** Parts of the main thread that the gateway threads need. */
export interface GatewayHost extends Pick<GatewayHostOffer, 'verifyPassword'> {
  readonly metrics: S3Metrics;
  readonly health: Health;
  /** Gives a new thread its connections to the storage of this process. */
  readonly shareStorage: (thread: Calls<GatewayOffer>) => void;
}

/**
 * The threads beside the main one, by role. Gateway threads serve S3, and storage threads run the shard nodes and the
 * replicas. The main thread keeps the admin listener, the background jobs and the supervision of the disks.
 */
export class Threads implements SharedByThreads {
  readonly identityChanges: Int32Array = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  /** Number of gateway threads. It may be lowered until they are started. */
  gateways: number;
  readonly #context: ThreadContext;
  readonly #diskThreads: number;
  readonly #gateways: Thread<GatewayOffer>[] = [];
  readonly #storage = new Map<string, Thread<StorageOffer>>();
  readonly #figures = new Map<number, GatewayFigures>();
  #passingSettings: Promise<unknown> | undefined;

  /** @throws UsageError if this system can't share a port */
  constructor(context: ThreadContext, plan: ThreadPlan) {
    if (process.platform !== 'linux')
      throw new UsageError(`${context.config.file}: 'gateways' above 1 needs Linux`);
    this.#context = context;
    this.gateways = plan.gateways;
    this.#diskThreads = plan.diskThreads;
    context.settings.onChange(() => {
      // Only a thread that has ended can't take them.
      this.#passingSettings = Promise.allSettled(
        this.#all().map((thread) => thread.useSettings(context.settings)),
      );
    });
    context.shutdown.add('threads', () => stopAll(this.#all()));
  }

  /** Figures of each gateway thread, as last reported. */
  get figures(): GatewayFigures[] {
    return [...this.#figures.values()];
  }

  /** Resolves when every thread has the settings that the main thread has now. */
  async haveSettings(): Promise<void> {
    await this.#passingSettings;
  }

  /** Returns the thread of a shard node or replica, and starts it if necessary. */
  storageOf(role: 'node' | 'db', id: number): Calls<StorageOffer> {
    const position = this.#context.roles.nodes.findIndex((node) => node.id === id);
    const name = role === 'db' ? `db-${id}` : `disks-${(position % this.#diskThreads) + 1}`;
    const thread =
      this.#storage.get(name) ??
      new Thread<StorageOffer>(this.#context, { name, shared: this.#shared(), program: 'storage_thread' });
    this.#storage.set(name, thread);
    return thread.calls;
  }

  /** Starts the gateway threads. Resolves when all of them serve S3. */
  async serveClients(host: GatewayHost): Promise<Omit<S3Server, 'adopt'>> {
    for (let position = 0; position < this.gateways; position += 1) {
      const thread = new Thread<GatewayOffer>(this.#context, {
        name: `gateway-${position + 1}`,
        shared: this.#shared(),
        program: 'gateway_thread',
        offer: this.#offerTo(position, host),
      });
      this.#gateways.push(thread);
      host.shareStorage(thread.calls);
    }
    const close = (): Promise<void> => stopAll(this.#gateways);
    // If the start fails from here on, they must end before the storage does.
    this.#context.shutdown.add('gateway threads', close);
    await Promise.all(this.#gateways.map(({ calls }) => calls.call('open')));
    const counts = connectionCounts(this.gateways);
    // One after the other, because the first one checks that nobody else has the port.
    for (const [position, { calls }] of this.#gateways.entries())
      await calls.call('listen', { counts, position });
    // Each thread reads new certificates itself.
    return { port: this.#context.config.port, close, reloadCertificates: () => undefined };
  }

  #offerTo(position: number, { metrics, health, verifyPassword }: GatewayHost): GatewayHostOffer {
    return {
      report: ({ started, finished, ...figures }) => {
        this.#figures.set(position, figures);
        for (let i = 0; i < started; i += 1) metrics.requestStarted();
        for (const request of finished) metrics.requestFinished(request);
      },
      health,
      verifyPassword,
      pass: (socket, to) => {
        const calls = this.#gateways[to]?.calls;
        if (calls?.isClosed === false) calls.tell('adopt', socket);
        else socket.destroy();
      },
    };
  }

  #shared(): SharedByThreads {
    return { identityChanges: this.identityChanges, gateways: this.gateways };
  }

  #all(): Pick<Thread<object>, 'stop' | 'useSettings'>[] {
    return [...this.#gateways, ...this.#storage.values()];
  }
}

async function stopAll(threads: readonly Pick<Thread<object>, 'stop'>[]): Promise<void> {
  const stops = threads.map((thread) => thread.stop());
  // The failure of one must not cut the others short.
  await Promise.allSettled(stops);
  await Promise.all(stops);
}
