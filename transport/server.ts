import { given } from '../base/given.ts';
import type { Logger } from '../base/logger.ts';
import type { Tracer } from '../base/tracing.ts';
import { withTimeout } from '../base/async/waiting.ts';
import { CreditBudget } from './body_reader.ts';
import type { ByteStream, Driver, Listener, ServerTls, StreamOrigin } from './driver.ts';
import { type DriverName, selectDriver } from './drivers/select.ts';
import { TransportError, messageOf } from './errors.ts';
import { Lane } from './lane.ts';
import {
  closeGraceMs,
  maxLanes,
  maxLanesPerPeer,
  maxUnauthenticatedLanes,
  receiveBudgetBytes,
  bulkBudgetBytes,
  serverSilenceMs,
} from './limits.ts';
import { pausedMs } from './deadlines.ts';
import { requireSecret } from './peer.ts';
import { requireLabel } from './peer_name.ts';
import type { Resolve } from './resolve.ts';
import { ServerLane } from './server_lane.ts';
import type { Handler, Handlers, PeerId, TransportServer } from './transport.ts';

export interface ListenOptions {
  readonly driver: DriverName | Driver;
  /** DNS name or IP address to listen on. */
  readonly host: string;
  /** IP address to listen on instead of `host`, which stays the address that peers connect to. */
  readonly bind?: string | undefined;
  /** Port to listen on; 0 selects a free one. */
  readonly port: number;
  /** DNS resolver. Default: the system's. */
  readonly resolve?: Resolve;
  /** Time limit for resolving the name. Default 15 s. */
  readonly resolveMs?: number;
  readonly self: PeerId;
  readonly clusterId: string;
  /** Secret of the cluster, at least 16 bytes. */
  readonly secret: Uint8Array;
  /** Certificate, key and CA. Required by all drivers except `pipe`. */
  readonly tls?: ServerTls;
  readonly handlers: Handlers | readonly Handlers[];
  readonly logger?: Pick<Logger, 'info' | 'warn'>;
  /** Gives a span to each call that is part of a trace. Default: none. */
  readonly tracer?: Tracer | undefined;
}

export interface ReloadableServer extends TransportServer {
  /**
   * Adds handlers for more methods.
   * @throws TypeError if a method already has a handler
   */
  addHandlers(handlers: Handlers): void;
  /**
   * Uses another certificate for new connections. An invalid certificate or key is refused and changes nothing. With
   * HTTP/3, all connections are closed and reconnect, because the library cannot change the certificate in place.
   * @throws TransportError `refused`; with HTTP/3 also `unreachable` if the old certificate stays in use, and
   * ListenError if nothing listens any more
   */
  reloadCertificates(tls: ServerTls): Promise<void>;
  /** Returns for how many milliseconds the oldest active call has been running; 0 if there is none. */
  longestCallMs(): number;
}

/**
 * Serves the handlers to all peers that prove that they belong to the cluster. Resolves once the port is bound.
 * @throws ListenError
 */
export async function listenTransport(options: ListenOptions): Promise<ReloadableServer> {
  requireLabel(options.self, 'self');
  requireLabel(options.clusterId, 'clusterId');
  requireSecret(options.secret);
  const server = new Server(options);
  await server.open();
  return server;
}

/** Interval for finding silent lanes. */
const sweepMs = 1000;
/** Time for telling the other side why its stream was refused, before the connection is closed. */
const refusalMs = 500;

class Server implements ReloadableServer {
  readonly #options: ListenOptions;
  readonly #calls = new Map<string, Handler>();
  readonly #notices = new Map<string, (from: PeerId, payload: Uint8Array) => void>();
  readonly #lanes = new Set<ServerLane>();
  readonly #budget = new CreditBudget(receiveBudgetBytes);
  readonly #bulkBudget = new CreditBudget(bulkBudgetBytes);
  readonly #lanesOf = new Map<PeerId, number>();
  /** Streams that are not authenticated yet, oldest first. */
  readonly #unauthenticated = new Map<ByteStream, StreamOrigin>();
  #listener: Listener | undefined;
  #timer: NodeJS.Timeout | undefined;
  #closing: Promise<void> | undefined;

  constructor(options: ListenOptions) {
    this.#options = options;
    const { handlers } = options;
    for (const set of 'calls' in handlers ? [handlers] : handlers) this.addHandlers(set);
  }

  get host(): string {
    return this.#options.host;
  }

  get port(): number {
    return this.#listener?.port ?? this.#options.port;
  }

  async open(): Promise<void> {
    const { driver, host, bind, port, resolve, resolveMs, tls, logger } = this.#options;
    this.#listener = await selectDriver(driver).listen(
      {
        host,
        port,
        ...given({ bind, resolve, resolveMs, tls, logger }),
      },
      (stream, origin) => void this.#accept(stream, origin),
    );
    let lastMs = performance.now();
    this.#timer = setInterval(() => {
      const now = performance.now();
      this.#endSilent(now - pausedMs(now - lastMs, sweepMs));
      lastMs = now;
    }, sweepMs);
    this.#timer.unref();
  }

  addHandlers(handlers: Handlers): void {
    for (const [method, handler] of Object.entries(handlers.calls)) {
      if (this.#calls.has(method)) throw new TypeError(`handlers: the method ${method} is taken`);
      this.#calls.set(method, handler);
    }
    for (const [method, handler] of Object.entries(handlers.notices ?? {})) {
      if (this.#notices.has(method)) throw new TypeError(`handlers: the notice ${method} is taken`);
      this.#notices.set(method, handler);
    }
  }

  longestCallMs(): number {
    return Math.max(0, ...[...this.#lanes].map((lane) => lane.longestCallMs()));
  }

  async reloadCertificates(tls: ServerTls): Promise<void> {
    if (this.#listener === undefined || this.#closing !== undefined) throw new Error('the server is closed');
    await this.#listener.reload(tls);
    this.#options.logger?.info({ port: this.port }, 'certificates reloaded');
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    clearInterval(this.#timer);
    const lanes = [...this.#lanes];
    for (const { lane } of lanes) lane.fail(new TransportError('unreachable', 'the server closes'));
    for (const stream of this.#unauthenticated.keys()) stream.destroy();
    const settled = Promise.all(lanes.map((lane) => lane.settled()));
    await withTimeout(settled, { ms: closeGraceMs, late: () => undefined });
    await this.#listener?.close();
  }

  async #accept(stream: ByteStream, origin: StreamOrigin): Promise<void> {
    if (this.#closing !== undefined) {
      stream.destroy();
      return;
    }
    this.#makeRoom();
    this.#unauthenticated.set(stream, origin);
    let lane: Lane;
    try {
      lane = await Lane.accept(stream, this.#options);
    } catch (error) {
      this.#options.logger?.warn({ address: origin.address, error: messageOf(error) }, 'a lane was refused');
      setTimeout(() => this.#drop(stream), refusalMs).unref();
      return;
    }
    this.#unauthenticated.delete(stream);
    if (this.#isClosing()) {
      lane.destroy(new TransportError('unreachable', 'the server closes'));
      return;
    }
    const { from } = lane.hello;
    const ofPeer = this.#lanesOf.get(from) ?? 0;
    if (this.#lanes.size >= maxLanes || ofPeer >= maxLanesPerPeer) {
      lane.fail(new TransportError('overloaded', 'too many lanes are open'));
      return;
    }
    this.#lanesOf.set(from, ofPeer + 1);
    const serverLane: ServerLane = new ServerLane({
      lane,
      handlers: { calls: this.#calls, notices: this.#notices },
      budget: lane.kind === 'bulk' && stream.isAlone === true ? this.#bulkBudget : this.#budget,
      tracer: this.#options.tracer,
      onClosed: () => this.#closed(serverLane),
      onNoticeError: (method, error) => {
        this.#options.logger?.warn({ method, error: messageOf(error) }, 'the handler of a notice failed');
      },
    });
    this.#lanes.add(serverLane);
  }

  #closed(lane: ServerLane): void {
    this.#lanes.delete(lane);
    const left = (this.#lanesOf.get(lane.from) ?? 1) - 1;
    if (left === 0) this.#lanesOf.delete(lane.from);
    else this.#lanesOf.set(lane.from, left);
  }

  /**
   * If there are too many unauthenticated streams, closes the oldest. An honest client authenticates itself within a
   * few milliseconds.
   */
  #makeRoom(): void {
    if (this.#unauthenticated.size < maxUnauthenticatedLanes) return;
    for (const stream of this.#unauthenticated.keys()) {
      this.#drop(stream);
      return;
    }
  }

  #drop(stream: ByteStream): void {
    const origin = this.#unauthenticated.get(stream);
    if (origin === undefined) return;
    this.#unauthenticated.delete(stream);
    stream.destroy();
    origin.drop();
  }

  #endSilent(now: number): void {
    for (const { lane } of this.#lanes) {
      if (now - lane.heardMs > serverSilenceMs) {
        lane.destroy(new TransportError('unreachable', `silent for ${serverSilenceMs} ms`));
      }
    }
  }

  #isClosing(): boolean {
    return this.#closing !== undefined;
  }
}
