import type { Calls } from '../../../base/threads/calls.ts';
import type { ThreadPlan } from '../../config/threads.ts';
import { UsageError } from '../../errors.ts';
import { StateGate } from '../state_gate.ts';
import type { ThreadContext } from '../thread_context.ts';
import { LoadMeter } from './demand.ts';
import { GatewayThreads, type ClientServer, type GatewayHost } from './gateway_threads.ts';
import type { GatewayFigures, Secrets, SharedByThreads, StorageOffer } from './offers.ts';
import { stopAll, Thread } from './thread.ts';

/**
 * The threads beside the main one, by role. Gateway threads serve S3, and storage threads run the shard nodes and the
 * replicas. The main thread keeps the admin listener, the background jobs and the supervision of the disks.
 */
export class Threads implements SharedByThreads {
  readonly identityChanges: Int32Array = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  /** Number of gateway threads. It may be lowered until they are started. */
  gateways: number;
  readonly sharers: Int32Array = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  readonly eventLossMinute: Int32Array = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  readonly stateGate: SharedArrayBuffer = StateGate.memory();
  /** Whether the main thread serves S3 until the load needs gateway threads. */
  readonly areOnDemand: boolean;
  /** Whether shard nodes and replicas get threads of their own. */
  readonly hostStorage: boolean;
  readonly mainLoad = new LoadMeter();
  readonly #context: ThreadContext;
  readonly #diskThreads: number;
  readonly #storage = new Map<string, Thread<StorageOffer>>();
  readonly #nodeOrder = new Set<number>();
  #gateways: GatewayThreads | undefined;
  #secrets: Secrets = {};
  #passingSettings: Promise<unknown> | undefined;

  /** @throws UsageError if this system can't share a port */
  constructor(context: ThreadContext, plan: ThreadPlan) {
    if (process.platform !== 'linux')
      throw new UsageError(`${context.config.file}: 'gateways' above 1 needs Linux`);
    this.#context = context;
    this.gateways = plan.gateways;
    this.areOnDemand = context.config.gateways === undefined;
    this.hostStorage = !this.areOnDemand && plan.diskThreads > 0;
    this.sharers[0] = this.areOnDemand ? 1 : plan.gateways;
    this.#diskThreads = plan.diskThreads;
    context.settings.onChange(() => {
      // Only a thread that has ended can't take them.
      this.#passingSettings = Promise.allSettled(this.#all().map((thread) => thread.useSettings(context)));
    });
    context.shutdown.add('threads', () => stopAll(this.#all()));
  }

  /** Figures of each gateway thread, as last reported. */
  get figures(): GatewayFigures[] {
    return [...(this.#gateways?.figures.values() ?? [])];
  }

  /** Resolves when every thread has the settings that the main thread has now. */
  async haveSettings(): Promise<void> {
    await this.#passingSettings;
  }

  /** Returns the thread of a shard node or replica, and starts it if necessary. */
  storageOf(role: 'node' | 'db', id: number): Calls<StorageOffer> {
    // A node keeps its thread when an earlier one is removed.
    for (const node of this.#context.roles.nodes) this.#nodeOrder.add(node.id);
    const position = [...this.#nodeOrder].indexOf(id);
    const name = role === 'db' ? `db-${id}` : `disks-${(position % this.#diskThreads) + 1}`;
    const thread =
      this.#storage.get(name) ??
      new Thread<StorageOffer>(this.#context, { name, shared: this.#shared(), program: 'storage_thread' });
    this.#storage.set(name, thread);
    return thread.calls;
  }

  /** Gives secrets that the main thread has begun to use to the gateway threads, also to later ones. */
  share(secrets: Secrets): void {
    this.#secrets = { ...this.#secrets, ...secrets };
    for (const { calls } of this.#gateways?.threads ?? []) calls.tell('useSecrets', secrets);
  }

  /** Resolves when S3 is served. */
  serveClients(host: GatewayHost): Promise<ClientServer> {
    const parts = { shared: this.#shared(), secrets: () => this.#secrets, mainLoad: this.mainLoad };
    this.#gateways = new GatewayThreads(this.#context, { ...host, ...parts });
    return this.areOnDemand ? this.#gateways.startOnDemand() : this.#gateways.startAll();
  }

  #shared(): SharedByThreads {
    return {
      identityChanges: this.identityChanges,
      sharers: this.sharers,
      eventLossMinute: this.eventLossMinute,
      stateGate: this.stateGate,
      gateways: this.gateways,
    };
  }

  #all(): Pick<Thread<object>, 'stop' | 'useSettings'>[] {
    return [...(this.#gateways?.threads ?? []), ...this.#storage.values()];
  }
}
