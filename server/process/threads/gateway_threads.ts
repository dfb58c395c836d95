import type { Socket } from 'node:net';
import { backoffMs } from '../../../base/async/backoff.ts';
import { sleep, systemClock } from '../../../base/time/clock.ts';
import type { Calls } from '../../../base/threads/calls.ts';
import {
  canPass,
  connectionCounts,
  openConnections,
  passAllOn,
  takesConnections,
  type PortSharer,
} from '../../../base/threads/connection_spread.ts';
import type { Health } from '../../../s3/minio/paths.ts';
import type { S3Metrics } from '../../../s3/observe.ts';
import type { S3Server } from '../../../s3/server.ts';
import { readVersion } from '../../version.ts';
import type { ThreadContext } from '../thread_context.ts';
import { Demand, type Load, type LoadMeter } from './demand.ts';
import type {
  GatewayFigures,
  GatewayHostOffer,
  GatewayOffer,
  S3Mounts,
  Secrets,
  SharedByThreads,
} from './offers.ts';
import { stopAll, Thread } from './thread.ts';

const checkEveryMs = 1000;
const retry = { firstMs: 10_000, maxMs: 3_600_000 };
const noLoad: Load = { busy: 0, running: 0, requests: 0 };

/** Parts of the main thread that the gateway threads need. */
export interface GatewayHost extends Pick<GatewayHostOffer, 'verifyPassword' | 'checkGuess'> {
  readonly mounts: S3Mounts;
  readonly metrics: S3Metrics;
  readonly health: Health;
  /** Gives a new thread its connections to the storage of this process. */
  readonly shareStorage: (thread: Calls<GatewayOffer>) => void;
  /** Serves S3 on the main thread. */
  readonly listen: (sharer: PortSharer) => Promise<S3Server>;
}

interface Options extends GatewayHost {
  readonly shared: SharedByThreads;
  readonly secrets: () => Secrets;
  readonly mainLoad: LoadMeter;
}

export type ClientServer = Pick<S3Server, 'port' | 'dismissClients' | 'close' | 'reloadCertificates'>;

/** The threads that serve S3. `gateway-N` has position N among those that share the port, and the main thread has 0. */
export class GatewayThreads {
  readonly threads: Thread<GatewayOffer>[] = [];
  /** What each thread has last reported, by its position. */
  readonly figures = new Map<number, GatewayFigures>();
  readonly #context: ThreadContext;
  readonly #options: Options;
  readonly #counts: Int32Array;
  readonly #stop = new AbortController();
  #main: S3Server | undefined;

  constructor(context: ThreadContext, options: Options) {
    this.#context = context;
    this.#options = options;
    this.#counts = connectionCounts(options.shared.gateways + 1);
    // If the start fails, they must end before the storage does.
    context.shutdown.add('gateway threads', () => this.#close());
  }

  /** Starts all threads, and resolves when they serve. */
  async startAll(): Promise<ClientServer> {
    const { fatal, config } = this.#context;
    while (this.threads.length < this.#options.shared.gateways) this.#start(fatal);
    await Promise.all(this.threads.map(({ calls }) => calls.call('open')));
    // One after the other, because the first one checks that nobody else has the port.
    for (const [at, { calls }] of this.threads.entries())
      await calls.call('listen', { counts: this.#counts, position: at + 1, isFirst: at === 0 });
    // The threads get new certificates with their secrets.
    return {
      port: config.port,
      dismissClients: this.#dismissClients,
      close: () => this.#close(),
      reloadCertificates: () => undefined,
    };
  }

  /** Serves on the main thread, and starts threads when the load needs them. */
  async startOnDemand(): Promise<ClientServer> {
    const version = await readVersion();
    const main = await this.#options.listen({
      counts: this.#counts,
      position: 0,
      isFirst: true,
      pass: this.#pass,
    });
    this.#main = main;
    this.#followDemand(version).catch(this.#context.fatal);
    return {
      ...main,
      dismissClients: this.#dismissClients,
      close: (graceMs) => stopAll([{ stop: () => main.close(graceMs) }, { stop: () => this.#close() }]),
    };
  }

  async #followDemand(version: string): Promise<void> {
    const { logger, memory } = this.#context;
    const { shared, mainLoad } = this.#options;
    const demand = new Demand(memory?.ofThread.maxConnections ?? Infinity);
    const pause = (ms: number): Promise<void> => sleep(ms, { clock: systemClock, signal: this.#stop.signal });
    const isStopped = (): boolean => this.#stop.signal.aborted;
    for (let failures = 0; this.threads.length < shared.gateways && !isStopped();) {
      await pause(checkEveryMs);
      const loads = this.threads.map((_, at) => this.figures.get(at + 1)?.load ?? noLoad);
      if (loads.length === 0 || !canPass) loads.push(mainLoad.take());
      if (!demand.needsMore(loads, openConnections(this.#counts))) continue;
      const before = this.threads.length;
      try {
        // One after the other, so that their starts take at most a core from the clients.
        while (this.threads.length < Math.min(shared.gateways, Math.max(2, 2 * before)))
          await this.#add(version);
        failures = 0;
        logger.info({ gateways: this.threads.length }, 'more threads serve S3, because the load needs them');
      } catch (error) {
        if (isStopped()) return;
        logger.warn({ err: error }, 'could not start another thread for S3; the others go on serving');
        await pause(backoffMs(failures++, retry));
      }
    }
  }

  /** Starts a thread beside those that serve. Until it takes connections, its failure doesn't end the process. */
  async #add(version: string): Promise<void> {
    const { fatal, settings, logger } = this.#context;
    if ((await readVersion()) !== version)
      throw new Error('another version of s3d was installed, which a new thread would load; restart s3d');
    this.#stop.signal.throwIfAborted();
    const failure = Promise.withResolvers<never>();
    let fail: (error: Error) => void = failure.reject;
    const thread = this.#start((error) => fail(error));
    const place = { counts: this.#counts, position: this.threads.length, isFirst: false };
    try {
      await Promise.race([failure.promise, thread.calls.call('open')]);
      await Promise.race([failure.promise, thread.calls.call('listen', place)]);
    } catch (error) {
      await thread.stop().catch((err: unknown) => logger.warn({ err }, 'a thread did not close cleanly'));
      this.threads.pop();
      this.figures.delete(place.position);
      // Connections that it has taken would stay counted for the next thread at its position.
      if (takesConnections(place)) fatal(new Error('a new thread failed', { cause: error }));
      throw error;
    }
    fail = fatal;
    Atomics.add(this.#options.shared.sharers, 0, 1);
    // Each thread then takes its new share of the cache and of the memory for transfers.
    settings.use(settings.current);
    // From now on, the main thread needs its time for the disks and the metadata.
    passAllOn({ counts: this.#counts, position: 0 });
    this.#main?.rebalance();
    for (const { calls } of this.threads) calls.tell('rebalance');
  }

  #start(fatal: (error: Error) => void): Thread<GatewayOffer> {
    const { shared, secrets, shareStorage, metrics, health, verifyPassword, checkGuess } = this.#options;
    const position = this.threads.length + 1;
    const offer: GatewayHostOffer = {
      report: ({ started, finished, ...figures }) => {
        this.figures.set(position, figures);
        for (let i = 0; i < started; i += 1) metrics.requestStarted();
        for (const request of finished) metrics.requestFinished(request);
      },
      health,
      verifyPassword,
      checkGuess,
      ...this.#options.mounts,
      pass: this.#pass,
    };
    const thread = new Thread<GatewayOffer>(
      { ...this.#context, fatal },
      { name: `gateway-${position}`, shared, program: 'gateway_thread', offer },
    );
    this.threads.push(thread);
    thread.calls.tell('useSecrets', secrets());
    shareStorage(thread.calls);
    return thread;
  }

  readonly #pass = (socket: Socket, to: number): void => {
    const calls = this.threads[to - 1]?.calls;
    if (to === 0) this.#main?.adopt(socket);
    else if (calls?.isClosed === false) calls.tell('adopt', socket);
    else socket.destroy();
    // A socket can move only until its first byte is read.
    calls?.flush();
  };

  readonly #dismissClients = (): void => {
    this.#main?.dismissClients();
    for (const { calls } of this.threads) calls.tell('dismissClients');
  };

  #close(): Promise<void> {
    this.#stop.abort();
    return stopAll(this.threads);
  }
}
