import type { Buffer } from 'node:buffer';
import { formatAddress } from '../../../base/http/address.ts';
import { systemClock } from '../../../base/time/clock.ts';
import { abortable } from '../../../base/async/waiting.ts';
import type { ByteStream, Connection, DriverConnectOptions } from '../../driver.ts';
import { TransportError, messageOf } from '../../errors.ts';
import { requireClientTls } from '../http.ts';
import { http2Driver } from '../http2.ts';
import { pinning, windows } from './library.ts';
import type { Library } from './library_types.ts';
import { fetchOffer, webTransportPath } from './offer.ts';
import { http2ClientSession } from './over_http2.ts';
import { http3Session } from './over_http3.ts';
import { type Session, maxStreamsPerSession } from './session.ts';

interface DialOptions extends DriverConnectOptions {
  readonly library: Library;
  /** The version of HTTP to use without a fallback. */
  readonly only?: Dialed['protocol'] | undefined;
}

interface Dialed {
  readonly session: Session;
  readonly protocol: 'http2' | 'http3';
}

/**
 * Connects to one IP address. If the server runs another driver, uses plain HTTP/2, so that a cluster can change its
 * driver one process at a time.
 * @throws TransportError `unreachable` or `refused`
 */
export async function connect(options: DialOptions): Promise<Connection> {
  requireClientTls(options.tls, 'webtransport');
  return withinTimeout(options, async (limited) => {
    const dialed = await dial(limited);
    if (dialed !== undefined) return new RenewingConnection(dialed, options);
    const { host, port, logger, only } = options;
    if (only === 'http3') throw new Error('the peer has another driver');
    logger?.warn({ host, port }, 'the peer does not offer WebTransport, connecting over plain HTTP/2');
    return http2Driver.connect(limited);
  });
}

/** Opens a session. Returns undefined if the server offers none. */
async function dial(options: DialOptions): Promise<Dialed | undefined> {
  const offer = await fetchOffer(options);
  if (offer === undefined) return undefined;
  const { hash } = offer;
  const { host, port, library, logger, signal, timeoutMs, only } = options;
  if (only === 'http3' && !offer.http3) throw new Error("the peer doesn't offer HTTP/3");
  if (only !== undefined) return openSession(options, { protocol: only, hash });
  if (offer.http3 && library.http3Problem === undefined) {
    try {
      // Where UDP is dropped, enough time must be left for HTTP/2.
      return await withinTimeout({ ...options, timeoutMs: timeoutMs / 3 }, (limited) =>
        openSession(limited, { protocol: 'http3', hash }),
      );
    } catch (error) {
      signal?.throwIfAborted();
      // A peer that is busy causes this too. A warning follows if a later attempt fails as well.
      logger?.info(
        { host, port, reason: messageOf(error) },
        'WebTransport over HTTP/3 failed, trying HTTP/2',
      );
    }
  }
  return openSession(options, { protocol: 'http2', hash });
}

async function openSession(
  options: DialOptions,
  { protocol, hash }: { readonly protocol: Dialed['protocol']; readonly hash: Buffer },
): Promise<Dialed> {
  const settings = {
    ...windows,
    ...pinning(hash),
    // The native package can't resolve an IPv6 address in the brackets of a URL.
    ...(protocol === 'http3' ? { requireUnreliable: true, host: options.host } : { forceReliable: true }),
    quicConnectTimeout: options.timeoutMs,
    webTransportConnectTimeout: options.timeoutMs,
  };
  const url = `https://${formatAddress(options)}${webTransportPath}`;
  const session =
    protocol === 'http3'
      ? http3Session(new options.library.Http3Client(url, settings), hash)
      : http2ClientSession(new options.library.WebTransport(url, settings), hash);
  try {
    await abortable(options.signal, () => session.connected());
    return { session, protocol };
  } catch (error) {
    session.close(messageOf(error));
    throw error;
  }
}

/** Runs `attempt` with a signal that also aborts after `timeoutMs`, and reports any failure as a TransportError. */
async function withinTimeout<T>(
  options: DialOptions,
  attempt: (limited: DialOptions) => Promise<T>,
): Promise<T> {
  const { signal, timeoutMs } = options;
  const late = new AbortController();
  const cancel = systemClock.after(timeoutMs, () =>
    late.abort(new Error(`no connection in ${Math.round(timeoutMs)} ms`)),
  );
  try {
    return await attempt({
      ...options,
      signal: signal === undefined ? late.signal : AbortSignal.any([signal, late.signal]),
    });
  } catch (error) {
    throw transportError(late.signal.aborted ? late.signal.reason : error);
  } finally {
    cancel();
  }
}

function transportError(error: unknown): TransportError {
  if (error instanceof TransportError) return error;
  return new TransportError('unreachable', `WebTransport: ${messageOf(error)}`, { cause: error });
}

/** Connection that moves to a new session before the library's stream limit. Open streams stay in their session. */
class RenewingConnection implements Connection {
  readonly #options: DialOptions;
  readonly #sessions = new Set<Session>();
  readonly #closing = new AbortController();
  #current: Dialed;
  #streamsLeft = maxStreamsPerSession;
  /** Streams are opened one at a time, so that only one caller renews the session. */
  #opening: Promise<unknown> = Promise.resolve();
  #onLost: ((error: Error) => void) | undefined;

  constructor(first: Dialed, options: DialOptions) {
    this.#options = { ...options, signal: this.#closing.signal };
    this.#current = first;
    this.#watch(first.session);
  }

  get via(): string {
    return `webtransport/${this.#current.protocol}`;
  }

  openStream(): Promise<ByteStream> {
    const stream = this.#opening.then(() => withinTimeout(this.#options, (limited) => this.#open(limited)));
    this.#opening = Promise.allSettled([stream]);
    return stream;
  }

  onLost(listener: (error: Error) => void): void {
    this.#onLost = listener;
  }

  async close(): Promise<void> {
    this.#end(new Error('the connection was closed'));
  }

  async #open(options: DialOptions): Promise<ByteStream> {
    this.#closing.signal.throwIfAborted();
    if (this.#streamsLeft === 0) await this.#renew(options);
    this.#streamsLeft--;
    return abortable(options.signal, () => this.#current.session.openStream());
  }

  async #renew(options: DialOptions): Promise<void> {
    const next = await dial(options);
    if (next === undefined) throw new Error('the peer no longer offers WebTransport');
    if (this.#closing.signal.aborted) next.session.close('the connection was closed');
    this.#current.session.retire();
    this.#current = next;
    this.#streamsLeft = maxStreamsPerSession;
    this.#watch(next.session);
  }

  #watch(session: Session): void {
    this.#sessions.add(session);
    void session.ended.then((error) => {
      this.#sessions.delete(session);
      if (session !== this.#current.session || this.#closing.signal.aborted) return;
      this.#end(error);
      this.#onLost?.(error);
    });
  }

  #end(error: Error): void {
    this.#closing.abort(error);
    for (const session of this.#sessions) session.close(error.message);
  }
}
