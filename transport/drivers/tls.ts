/** Lanes over bare TLS 1.3. Each lane is a TCP connection of its own, to the port of HTTP/2. */
import { Buffer } from 'node:buffer';
import { once } from 'node:events';
import type { Http2SecureServer } from 'node:http2';
import { connect as connectTls, createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';
import { readTransiently } from '../../base/runtime/direct_reads.ts';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import type { AcceptStream, ByteStream, Connection, DriverConnectOptions } from '../driver.ts';
import { TransportError } from '../errors.ts';
import { kib } from '../limits.ts';
import { DuplexByteStream } from './duplex.ts';
import { bindingOfSocket, codeOf, connectError, requireClientTls } from './http.ts';

/** The server's first bytes. The number is the version of the frame format. */
const greeting = Buffer.from('s3d/lane/1\n');
/** The fastest cipher that every server of TLS 1.3 must have. */
const ciphers = 'TLS_AES_128_GCM_SHA256';
/** Node.js encrypts a whole write before it sends any of it. This much stays in the processor's cache. */
const sliceBytes = 256 * kib;
/** Size of a full record of TLS. */
const recordBytes = 16 * kib;

/**
 * Makes an HTTP/2 server take the connections that name no application protocol as lanes.
 * @returns the function that closes them
 */
export function acceptTlsLanes(server: Http2SecureServer, accept: AcceptStream): () => void {
  const sockets = new Set<TLSSocket>();
  let isClosing = false;
  server.on('unknownProtocol', (socket: TLSSocket) => {
    if (isClosing) return void socket.destroy();
    sockets.add(socket);
    socket.once('close', () => sockets.delete(socket));
    const stream = new TlsByteStream(socket);
    stream.write(greeting);
    accept(stream, { address: socket.remoteAddress ?? '', drop: () => socket.destroy() });
  });
  return () => {
    isClosing = true;
    for (const socket of sockets) socket.destroy();
  };
}

/**
 * Connects to one IP address, and verifies the server's certificate. Returns undefined if a server is there, but has no such lanes.
 * @throws TransportError `unreachable` or `refused`
 */
export async function connectBare(options: DriverConnectOptions): Promise<Connection | undefined> {
  const { ca } = requireClientTls(options.tls, 'tls');
  const context = createSecureContext({ ca, ciphers, minVersion: 'TLSv1.3' });
  const first = await openSocket(options, context);
  return first && new TlsConnection(first, (signal) => openSocket({ ...options, signal }, context));
}

async function openSocket(
  options: DriverConnectOptions,
  secureContext: SecureContext,
): Promise<TlsByteStream | undefined> {
  const { host, port, servername, timeoutMs } = options;
  const rejectUnauthorized = options.tls?.insecureSkipVerify !== true;
  const socket = connectTls({ host, port, servername, secureContext, rejectUnauthorized });
  const giveUp = (reason: string): void => void socket.destroy(new Error(reason));
  const timer = setTimeout(() => giveUp(`no connection in ${Math.round(timeoutMs)} ms`), timeoutMs);
  const onAbort = (): void => giveUp('given up');
  // Keep this listener: the waits below report the error, but only while one of them runs.
  socket.on('error', () => socket.destroy());
  options.signal?.addEventListener('abort', onAbort);
  if (options.signal?.aborted === true) onAbort();
  try {
    await once(socket, 'secureConnect');
    if (await isGreeted(socket)) return new TlsByteStream(socket);
  } catch (error) {
    // The listener of WebTransport has no certificate for a client that names no protocol, and sends an alert.
    if (!/^ERR_SSL_.*ALERT/.test(codeOf(error))) throw connectError(error, 'TLS');
  } finally {
    clearTimeout(timer);
    options.signal?.removeEventListener('abort', onAbort);
  }
  socket.destroy();
  return undefined;
}

/** An earlier release answers with an error of HTTP/1. */
function isGreeted(socket: TLSSocket): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const read = (): void => {
      const bytes = socket.read(greeting.length) as Buffer | null;
      if (bytes === null) return;
      socket.off('readable', read);
      resolve(bytes.equals(greeting));
    };
    socket.on('readable', read).once('error', reject);
    socket.once('close', () => reject(new Error('the server closed the connection')));
  });
}

class TlsConnection implements Connection {
  readonly via = 'tls';
  readonly #open: (signal: AbortSignal) => Promise<TlsByteStream | undefined>;
  readonly #closing = new AbortController();
  readonly #streams = new Set<TlsByteStream>();
  #unused: TlsByteStream | undefined;

  constructor(first: TlsByteStream, open: (signal: AbortSignal) => Promise<TlsByteStream | undefined>) {
    this.#open = open;
    this.#unused = this.#track(first);
  }

  async openStream(): Promise<ByteStream> {
    const unused = this.#unused;
    this.#unused = undefined;
    const stream = unused ?? (await this.#open(this.#closing.signal));
    if (stream === undefined)
      throw new TransportError('unreachable', 'TLS: the server no longer takes lanes');
    if (this.#closing.signal.aborted) stream.destroy();
    return stream === unused ? stream : this.#track(stream);
  }

  onLost(): void {
    // The streams share nothing that could be lost. Each reports its own end.
  }

  async close(): Promise<void> {
    this.#closing.abort();
    for (const stream of this.#streams) stream.destroy();
  }

  #track(stream: TlsByteStream): TlsByteStream {
    this.#streams.add(stream);
    stream.socket.once('close', () => this.#streams.delete(stream));
    return stream;
  }
}

/** Joins the chunks of one turn of the event loop, and cuts large ones into slices. */
class TlsByteStream extends DuplexByteStream {
  readonly isAlone = true;
  readonly socket: TLSSocket;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #isSending = false;
  #isEnding = false;
  #owesDrain = false;
  #isBulky = false;

  constructor(socket: TLSSocket) {
    super(socket, () => socket.destroy(), bindingOfSocket(socket));
    this.socket = socket.setNoDelay();
  }

  protected override received(chunk: Buffer): void {
    super.received(chunk);
    if (this.#isBulky || chunk.length < recordBytes) return;
    this.#isBulky = true;
    readTransiently(this.socket, (bytes) => this.receivedTransient(bytes)).catch((error: unknown) =>
      this.socket.destroy(new Error("the socket can't be read directly", { cause: error })),
    );
  }

  protected override send(chunk: Uint8Array): boolean {
    if (this.#isEnding) return true;
    this.#waiting.push(chunk);
    this.#waitingBytes += chunk.length;
    if (!this.#isSending) process.nextTick(() => this.#sendSlice());
    this.#isSending = true;
    this.#owesDrain ||= this.#waitingBytes >= sliceBytes;
    return !this.#owesDrain;
  }

  /** The socket has room after each slice, however much still waits here. */
  protected override drained(): void {
    if (!this.#owesDrain || this.#waitingBytes >= sliceBytes) return;
    this.#owesDrain = false;
    super.drained();
  }

  protected override endDuplex(): void {
    this.#isEnding = true;
    if (!this.#isSending) this.socket.end();
  }

  #sendSlice(): void {
    const { socket } = this;
    const parts = socket.writable ? this.#takeSlice() : [];
    const last = parts.pop();
    if (last === undefined) {
      this.#isSending = false;
      if (this.#isEnding) socket.end();
      return;
    }
    socket.cork();
    for (const part of parts) socket.write(part);
    socket.write(last, (error) => {
      if (error) return;
      // TLS has made its own copy.
      for (const part of [...parts, last]) bufferPool.sent(part);
      this.drained();
      this.#sendSlice();
    });
    socket.uncork();
  }

  /** A frame's header goes together with the start of its payload. */
  #takeSlice(): Uint8Array[] {
    const parts: Uint8Array[] = [];
    let bytes = 0;
    let whole = 0;
    for (const chunk of this.#waiting) {
      if (bytes >= sliceBytes) break;
      const part = chunk.subarray(0, sliceBytes);
      parts.push(part);
      bytes += part.length;
      if (part.length === chunk.length) whole++;
      else this.#waiting[whole] = chunk.subarray(sliceBytes);
    }
    this.#waiting = this.#waiting.slice(whole);
    this.#waitingBytes -= bytes;
    return parts;
  }
}
