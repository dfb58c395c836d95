import { backoffMs } from '../base/async/backoff.ts';
import { given } from '../base/given.ts';
import type { Logger } from '../base/logger.ts';
import { type OutgoingCall, cancelled, checkCall, encodeMethod } from './client_lane.ts';
import { PeerConnection } from './connection.ts';
import type { ClientTls, Driver } from './driver.ts';
import { type DriverName, selectDriver } from './drivers/select.ts';
import { TransportError, messageOf } from './errors.ts';
import { minSecretBytes } from './handshake.ts';
import { connectMs, connectBackoff, firstUpgradeMs, lastUpgradeMs, maxWaitingCalls } from './limits.ts';
import { Upgrade } from './upgrade.ts';
import { certificateName, requireLabel } from './peer_name.ts';
import type { Resolve } from './resolve.ts';
import type { CallOptions, CallRequest, CallResponse, Peer, PeerId, PeerState } from './transport.ts';

export interface DialOptions {
  readonly driver: DriverName | Driver;
  /** IP address, or DNS name that is looked up for each attempt to connect. */
  readonly host: string;
  readonly port: number;
  /** DNS resolver. Default: the system's. */
  readonly resolve?: Resolve;
  /** ID of the peer that must answer. Its certificate and the handshake of each lane must prove it. */
  readonly peer: PeerId;
  /** ID that the certificate must prove instead, for a peer that was added after its host's certificate was made. */
  readonly certifiedAs?: PeerId | undefined;
  readonly self: PeerId;
  readonly clusterId: string;
  /** Secret of the cluster, at least 16 bytes. */
  readonly secret: Uint8Array;
  /** CA of the peer's certificate. Required by all drivers except `pipe`. */
  readonly tls?: ClientTls;
  readonly logger?: Pick<Logger, 'info' | 'warn'>;
  /** Called whenever the state of the peer changes. */
  onState?(state: PeerState): void;
  /** Returns a number from 0 to 1 for the jitter of the backoff. */
  random?(): number;
  /** After a fallback: first pause before the better driver is tried again. Doubles each time. Default 15 s. */
  readonly upgradeMs?: number;
}

/**
 * Connects to a peer, and keeps trying until `close`. Calls that are made without a connection wait for the current
 * attempt to connect. The calls fail if the attempt fails, or at their deadline.
 * @throws TypeError if an option is invalid
 */
export function dialPeer(options: DialOptions): DialedPeer {
  requireLabel(options.peer, 'peer');
  requireLabel(options.self, 'self');
  requireLabel(options.clusterId, 'clusterId');
  requireSecret(options.secret);
  if (options.tls?.insecureSkipVerify === true) {
    options.logger?.warn({ peer: options.peer }, 'the certificate of this peer is not verified');
  }
  const peer = new DialedPeer(options);
  peer.start();
  return peer;
}

/**
 * Checks the length of the cluster's secret.
 * @throws TypeError if it is so short that it could be guessed
 */
export function requireSecret(secret: Uint8Array): void {
  if (secret.length < minSecretBytes) {
    throw new TypeError(`secret: must have at least ${minSecretBytes} bytes, but has ${secret.length}`);
  }
}

/** Client of a peer that reconnects automatically. */
export class DialedPeer implements Peer {
  readonly id: PeerId;
  readonly #options: DialOptions;
  #state: PeerState = 'down';
  #connection: PeerConnection | undefined;
  #attempt = new Attempt();
  #failures = 0;
  #timer: NodeJS.Timeout | undefined;
  /** Tries to return to the preferred driver while the connection uses a fallback. */
  #upgrade: Upgrade | undefined;
  #isSwitching = false;
  /** Number of times that a silent connection was replaced by one over another driver. */
  #switches = 0;
  /** Connections that were replaced but still have active calls. */
  readonly #retiring = new Set<PeerConnection>();
  /**
   * True while one-way messages (notices) are still under way on the previous connection. New ones are dropped
   * meanwhile, so that none overtakes an older one.
   */
  #dropsNotices = false;
  readonly #closing = new AbortController();
  #connecting: Promise<void> | undefined;

  /** Internal; use `dialPeer`. */
  constructor(options: DialOptions) {
    this.id = options.peer;
    this.#options = options;
  }

  get state(): PeerState {
    return this.#state;
  }

  /** Name of the driver of the current connection; undefined if there is none. */
  get via(): string | undefined {
    return this.#connection?.via;
  }

  start(): void {
    this.#connecting ??= this.#connect();
  }

  call(method: string, request: CallRequest, options: CallOptions): Promise<CallResponse> {
    const outgoing = { method, request, options };
    try {
      checkCall(outgoing);
    } catch (error) {
      return Promise.reject(error instanceof Error ? error : new TypeError(String(error)));
    }
    const { signal } = options;
    if (signal?.aborted === true) return Promise.reject(cancelled(signal));
    if (this.#closing.signal.aborted) {
      return Promise.reject(new TransportError('cancelled', 'the peer was closed'));
    }
    const connection = this.#connection;
    if (connection !== undefined) return connection.lane(options.lane ?? 'small').call(outgoing);
    return this.#callLater(outgoing);
  }

  notify(method: string, payload: Uint8Array): boolean {
    const connection = this.#connection;
    if (connection === undefined || this.#dropsNotices) return false;
    return connection.lane('raft').notify(encodeMethod(method), payload);
  }

  async close(): Promise<void> {
    this.#closing.abort();
    clearTimeout(this.#timer);
    const closed = new TransportError('cancelled', 'the peer was closed');
    this.#attempt.fail(closed);
    const connection = this.#connection;
    this.#connection = undefined;
    await this.#upgrade?.stop();
    await connection?.close();
    await Promise.all([...this.#retiring].map((retiring) => retiring.close()));
    await this.#connecting;
    this.#become('down');
  }

  /**
   * Resolves once the peer is connected.
   * @throws TransportError if that takes longer than `timeoutMs`
   */
  async connected(timeoutMs: number): Promise<void> {
    const giveUpMs = performance.now() + timeoutMs;
    while (this.#connection === undefined) {
      const leftMs = giveUpMs - performance.now();
      if (leftMs <= 0 || this.#closing.signal.aborted) {
        throw new TransportError('unreachable', `${this.id} isn't connected`);
      }
      try {
        await this.#attempt.wait({ deadlineMs: leftMs });
      } catch (error) {
        if (!(error instanceof TransportError)) throw error;
        if (performance.now() >= giveUpMs) throw error;
      }
    }
  }

  async #callLater(outgoing: OutgoingCall): Promise<CallResponse> {
    const { options } = outgoing;
    const startMs = performance.now();
    const connection = await this.#attempt.wait(options);
    const deadlineMs = Math.max(1, options.deadlineMs - (performance.now() - startMs));
    return connection
      .lane(options.lane ?? 'small')
      .call({ ...outgoing, options: { ...options, deadlineMs } });
  }

  async #connect(): Promise<void> {
    const options = this.#options;
    const driver = selectDriver(options.driver);
    try {
      const connection = await this.#open(driver);
      if (this.#closing.signal.aborted) {
        await connection.close();
        return;
      }
      if (connection.isOver) throw new TransportError('unreachable', 'the connection was lost at once');
      this.#failures = 0;
      this.#take(connection);
      this.#become('up');
      this.#attempt.succeed(connection);
    } catch (error) {
      if (this.#closing.signal.aborted) return;
      const failure =
        error instanceof TransportError
          ? error
          : new TransportError('unreachable', String(error), { cause: error });
      if (this.#failures === 0) {
        options.logger?.[this.#levelOf(failure)](
          { peer: this.id, code: failure.code, error: failure.message },
          'cannot connect',
        );
      }
      this.#retry(failure);
    }
  }

  /** The parts of one process start and stop one after another, and one that fails reports that itself. */
  #levelOf({ code }: TransportError): 'info' | 'warn' {
    const isOwn = selectDriver(this.#options.driver).isOwn?.(this.#options) === true;
    return isOwn && code === 'unreachable' ? 'info' : 'warn';
  }

  #open(driver: Driver): Promise<PeerConnection> {
    const options = this.#options;
    // Remember the connection of this attempt, so that events of a replaced connection do not count for the peer.
    const opening = { connection: undefined as PeerConnection | undefined };
    const isCurrent = (): boolean =>
      opening.connection !== undefined && opening.connection === this.#connection;
    return PeerConnection.open({
      driver,
      self: options.self,
      peer: options.peer,
      clusterId: options.clusterId,
      secret: options.secret,
      connect: {
        host: options.host,
        port: options.port,
        servername: certificateName(options.certifiedAs ?? options.peer, options.clusterId),
        timeoutMs: connectMs,
        signal: this.#closing.signal,
        ...given({ resolve: options.resolve, tls: options.tls, logger: options.logger }),
      },
      onSuspect: (suspect) => {
        if (!isCurrent()) return;
        this.#become(suspect ? 'suspect' : 'up');
        if (suspect) void this.#switchDriver();
      },
      onStalled: () => {
        // Under packet loss, one stream of the QUIC library can stop for seconds. The streams of TCP stop only together.
        if (isCurrent() && this.via === 'http3') void this.#switchDriver();
      },
      onLost: (error) => {
        if (isCurrent()) this.#lost(error);
      },
    }).then((connection) => (opening.connection = connection));
  }

  /** Uses a connection for all further calls. */
  #take(connection: PeerConnection): void {
    this.#connection = connection;
    this.#options.logger?.info({ peer: this.id, via: connection.via }, 'connected');
    this.#upgrade = undefined;
    this.#watchForBetter(connection);
  }

  /** Tries the other driver while the peer is silent. It may be reachable over TCP but not over UDP, or the reverse. */
  async #switchDriver(): Promise<void> {
    const silent = this.#connection;
    const { driver, logger } = this.#options;
    const other = silent === undefined ? undefined : selectDriver(driver).other?.(silent.via);
    if (silent === undefined || other === undefined || this.#isSwitching) return;
    this.#isSwitching = true;
    try {
      const fresh = await this.#open(other);
      const isStillSilent = this.#state === 'suspect' || silent.isStalled;
      if (this.#connection !== silent || !isStillSilent || this.#closing.signal.aborted) {
        await fresh.close();
        return;
      }
      logger?.warn(
        { peer: this.id, from: silent.via, to: fresh.via },
        `the peer was silent: ${silent.via === fresh.via ? 'connected again' : 'switched protocols'}`,
      );
      this.#switches++;
      void this.#upgrade?.stop();
      this.#take(fresh);
      this.#become('up');
      silent.abandon(new TransportError('unreachable', `the peer was silent over ${silent.via}`));
    } catch (error) {
      logger?.info(
        { peer: this.id, error: messageOf(error) },
        'the other protocol does not reach the peer either',
      );
    } finally {
      this.#isSwitching = false;
    }
  }

  #watchForBetter(connection: PeerConnection): void {
    const { driver, upgradeMs, logger } = this.#options;
    const better = selectDriver(driver).better?.(connection.via);
    if (better === undefined) return;
    let failures = 0;
    this.#upgrade = new Upgrade({
      backoff: { firstMs: upgradeMs ?? firstUpgradeMs, maxMs: lastUpgradeMs },
      // If the preferred driver fails again and again, return to it later each time.
      earlierPauses: Math.min(this.#switches, 10),
      open: () => this.#open(better),
      opened: (fresh) => {
        this.#replace(connection, fresh).catch((error: unknown) => {
          logger?.warn({ peer: this.id, error: messageOf(error) }, 'closing a connection failed');
        });
      },
      failed: (error) => {
        failures += 1;
        logger?.[failures === 1 ? 'warn' : 'info'](
          { peer: this.id, via: connection.via, error: messageOf(error) },
          'the preferred protocol does not reach the peer; open its port for both UDP and TCP',
        );
      },
    });
  }

  /** Uses the new connection for new calls. Active calls finish on the old one. */
  async #replace(old: PeerConnection, fresh: PeerConnection): Promise<void> {
    if (this.#connection !== old || this.#closing.signal.aborted) {
      await fresh.close();
      return;
    }
    if (fresh.isOver) {
      this.#watchForBetter(old);
      return;
    }
    this.#take(fresh);
    this.#become('up');
    this.#retiring.add(old);
    this.#dropsNotices = true;
    try {
      await old.lane('raft').lane.roundTrip();
    } catch (error) {
      // The old connection is lost, with everything that was under way. So the new notices cannot overtake old ones.
      if (!(error instanceof TransportError)) throw error;
    } finally {
      this.#dropsNotices = false;
    }
    await old.retire();
    this.#retiring.delete(old);
  }

  #lost(error: TransportError): void {
    this.#connection = undefined;
    void this.#upgrade?.stop();
    this.#attempt = new Attempt();
    this.#options.logger?.[this.#levelOf(error)](
      { peer: this.id, error: error.message },
      'the connection was lost',
    );
    this.#become('down');
    this.#later(0);
  }

  #retry(error: TransportError): void {
    const attempt = this.#attempt;
    this.#attempt = new Attempt();
    attempt.fail(
      error.code === 'refused'
        ? error
        : new TransportError('unreachable', `${this.id}: ${error.message}`, { cause: error }),
    );
    const pauseMs = backoffMs(this.#failures++, connectBackoff);
    const chance = this.#options.random?.() ?? Math.random();
    this.#later(pauseMs * (1 - chance / 2));
  }

  #later(pauseMs: number): void {
    if (this.#closing.signal.aborted) return;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      this.#connecting = this.#connect();
    }, pauseMs);
    this.#timer.unref();
  }

  #become(state: PeerState): void {
    if (this.#state === state) return;
    this.#state = state;
    this.#options.onState?.(state);
  }
}

interface Waiter {
  readonly resolve: (connection: PeerConnection) => void;
  readonly reject: (error: TransportError) => void;
}

/** The current or next attempt to connect, and the calls that wait for it. */
class Attempt {
  readonly #waiting = new Set<Waiter>();
  #failed: TransportError | undefined;

  async wait(options: {
    readonly deadlineMs: number;
    readonly signal?: AbortSignal;
  }): Promise<PeerConnection> {
    if (this.#failed !== undefined) throw this.#failed;
    if (this.#waiting.size >= maxWaitingCalls) {
      throw new TransportError('overloaded', `${maxWaitingCalls} calls are already waiting for this peer`);
    }
    const { deadlineMs, signal } = options;
    const connected = Promise.withResolvers<PeerConnection>();
    const waiter: Waiter = {
      resolve: (connection) => connected.resolve(connection),
      reject: (error) => connected.reject(error),
    };
    const timer = setTimeout(
      () => waiter.reject(new TransportError('deadline', `no connection in ${Math.ceil(deadlineMs)} ms`)),
      deadlineMs,
    );
    const onAbort = (): void => {
      if (signal !== undefined) waiter.reject(cancelled(signal));
    };
    signal?.addEventListener('abort', onAbort);
    this.#waiting.add(waiter);
    try {
      return await connected.promise;
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener('abort', onAbort);
      this.#waiting.delete(waiter);
    }
  }

  succeed(connection: PeerConnection): void {
    for (const waiter of this.#waiting) waiter.resolve(connection);
  }

  fail(error: TransportError): void {
    this.#failed = error;
    for (const waiter of this.#waiting) waiter.reject(error);
  }
}
