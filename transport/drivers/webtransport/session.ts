import type { Buffer } from 'node:buffer';
import { Duplex } from 'node:stream';
import type { AcceptStream, ByteStream } from '../../driver.ts';
import { messageOf } from '../../errors.ts';
import { handshakeMs, kib } from '../../limits.ts';
import { DuplexByteStream } from '../duplex.ts';
import type { LibrarySession, LibraryStream } from './library_types.ts';

/** Maximum number of streams in the life of a session. Over HTTP/2, the library fails after 100, closed ones included. */
export const maxStreamsPerSession = 16;
/** Largest write. The library never interrupts one, so other lanes wait for it. */
const maxWriteBytes = 64 * kib;

interface SessionOptions {
  /** Hash of the server's pinned certificate, which is the channel binding of all streams. */
  readonly hash: Buffer;
  /** Closes the connection that carries the session. */
  disconnect(): void;
}

/** Either side of a WebTransport session, over either version of HTTP. */
export class Session {
  readonly #session: LibrarySession;
  readonly #options: SessionOptions;
  readonly #streams = new Set<Duplex>();
  readonly #ended = Promise.withResolvers<Error>();
  #error: Error | undefined;
  #streamCount = 0;
  #isRetired = false;
  #unusedTimer: NodeJS.Timeout | undefined;

  constructor(session: LibrarySession, options: SessionOptions) {
    this.#session = session;
    this.#options = options;
    this.#closeAfter(Promise.all([session.ready, session.closed]), 'the WebTransport session was closed');
    this.#forbid(session.datagrams.readable, 'datagram');
    this.#forbid(session.incomingUnidirectionalStreams, 'unidirectional stream');
  }

  /** Resolves with the reason once the session has ended. */
  get ended(): Promise<Error> {
    return this.#ended.promise;
  }

  /** Waits until a client's session is established. */
  async connected(): Promise<void> {
    this.#forbid(this.#session.incomingBidirectionalStreams, 'stream from the server');
    await this.#unlessEnded(this.#session.ready);
  }

  async openStream(): Promise<ByteStream> {
    return this.#adopt(await this.#unlessEnded(this.#session.createBidirectionalStream()));
  }

  /** Accepts the client's streams. Closes the session if it has none for as long as a handshake may take. */
  serve(accept: AcceptStream): void {
    this.#unusedTimer = setTimeout(() => this.#closeIfUnused(), handshakeMs).unref();
    this.#closeAfter(this.#acceptStreams(accept), 'the WebTransport session was closed');
  }

  /** Closes the session as soon as its streams have ended. */
  retire(): void {
    this.#isRetired = true;
    this.#closeIfUnused();
  }

  /** Ends the session and its streams at once. */
  close(reason: string): void {
    if (this.#error !== undefined) return;
    this.#error = new Error(reason);
    clearTimeout(this.#unusedTimer);
    this.#unusedTimer = undefined;
    for (const stream of this.#streams) stream.destroy(this.#error);
    this.#ended.resolve(this.#error);
    this.#options.disconnect();
  }

  async #acceptStreams(accept: AcceptStream): Promise<void> {
    const origin = { address: this.#session.peerAddress ?? '', drop: () => this.close('a lane was refused') };
    // The library throws at the end of a session if one of its queues was cancelled.
    for await (const stream of this.#session.incomingBidirectionalStreams.values({ preventCancel: true })) {
      accept(this.#adopt(stream), origin);
    }
  }

  #adopt(stream: LibraryStream): ByteStream {
    if (this.#error !== undefined) throw this.#error;
    if (++this.#streamCount > maxStreamsPerSession) {
      throw new Error(`more than ${maxStreamsPerSession} streams in one session`);
    }
    const duplex = duplexOf(stream);
    this.#streams.add(duplex);
    duplex.on('close', () => {
      this.#streams.delete(duplex);
      this.#unusedTimer?.refresh();
      if (this.#isRetired) this.#closeIfUnused();
    });
    return new DuplexByteStream(duplex, () => duplex.destroy(), this.#options.hash);
  }

  #closeIfUnused(): void {
    if (this.#streams.size === 0) this.close('the WebTransport session has no streams');
  }

  /** Ends the session if anything arrives in a queue that the protocol doesn't use. The library would keep all of it. */
  #forbid(queue: ReadableStream<unknown>, what: string): void {
    queue
      .getReader()
      .read()
      .then(
        ({ done }) => {
          if (!done) this.close(`unexpected ${what}`);
        },
        (error: unknown) => this.close(messageOf(error)),
      );
  }

  #closeAfter(work: Promise<unknown>, reason: string): void {
    work.then(
      () => this.close(reason),
      (error: unknown) => this.close(messageOf(error)),
    );
  }

  #unlessEnded<T>(work: Promise<T>): Promise<T> {
    return Promise.race([this.ended.then((error) => Promise.reject(error)), work]);
  }
}

/** Unlike `Duplex.fromWeb`, the result splits large writes, and is destroyed without waiting for a blocked one. */
function duplexOf({ readable, writable }: LibraryStream): Duplex {
  const reader = readable.getReader();
  const writer = writable.getWriter();
  async function write(chunk: Buffer): Promise<void> {
    for (let at = 0; at < chunk.length; at += maxWriteBytes)
      await writer.write(chunk.subarray(at, at + maxWriteBytes));
  }
  return new Duplex({
    read() {
      reader
        .read()
        .then(({ value }) => this.push(value ?? null))
        .catch((error: unknown) => this.destroy(new Error(messageOf(error), { cause: error })));
    },
    write(chunk: Buffer, _encoding, done) {
      write(chunk).then(() => done(), done);
    },
    final(done) {
      writer.close().then(() => done(), done);
    },
    destroy(error, done) {
      // These fail only if that direction has ended already.
      void Promise.allSettled([writer.abort(), reader.cancel()]);
      done(error);
    },
  });
}
