import { Buffer } from 'node:buffer';
import { randomBytes } from 'node:crypto';
import { bufferPool } from '../base/bytes/buffer_pool.ts';
import type { ByteStream } from './driver.ts';
import { TransportError, messageOf, type TransportErrorCode } from './errors.ts';
import {
  FrameParser,
  type LaneKind,
  decodeNamed,
  encodeError,
  flagOverdraft,
  flagTrace,
  frameHeaderBytes,
  frameType,
} from './frame.ts';
import {
  type Hello,
  clientNonce,
  decodeHello,
  encodeHello,
  isRelayed,
  nonceBytes,
  proofsEqual,
  prove,
} from './handshake.ts';
import { LaneWriter } from './lane_writer.ts';
import {
  answerCheckMs,
  handshakeMs,
  heartbeatPaddingBytes,
  maxDataBytes,
  maxSmallDataBytes,
  overdraftBytes,
} from './limits.ts';
import type { PeerId } from './transport.ts';

/** Handles the requests on an authenticated lane, as its client or as its server. */
export interface LaneRole {
  /**
   * Called for each frame that belongs to a request or is a one-way message (NOTICE), except DATA. The lane itself
   * handles the other frames, such as PING. Throwing a TransportError `protocol` ends the lane.
   */
  onFrame(type: number, flags: number, id: number, payload: Buffer): void;
  /** Called before the first part of a body's last DATA frame. */
  onLastFrame?(id: number): void;
  onData(id: number, part: Buffer, last: boolean): void;
  /** Called for each part of the trace context of a request that follows. */
  onTraceContext?(id: number, piece: Buffer): void;
  /** Called when the lane has ended. No other call follows. */
  onClosed(error: TransportError): void;
}

/** ID and secret with which a process authenticates itself. */
export interface LaneIdentity {
  readonly self: PeerId;
  readonly clusterId: string;
  readonly secret: Uint8Array;
}

interface OpenLaneOptions extends LaneIdentity {
  readonly peer: PeerId;
  readonly kind: LaneKind;
}

function tooEarly(): never {
  throw new TransportError('protocol', 'a frame before the lane is open');
}

/** Payload of a PING or PONG for which no round trip waits. */
const noToken = Buffer.alloc(8);

const notOpen: LaneRole = { onFrame: tooEarly, onData: tooEarly, onClosed: () => undefined };

/** A long-lived stream of frames on which both sides are authenticated. */
export class Lane {
  readonly writer: LaneWriter;
  readonly #stream: ByteStream;
  readonly #parser: FrameParser;
  #role: LaneRole = notOpen;
  #handshake: Handshake | undefined;
  #hello: Hello | undefined;
  #closed: TransportError | undefined;
  readonly #roundTrips = new Map<bigint, { resolve(): void; reject(error: TransportError): void }>();
  #lastRoundTrip = 0n;
  /** Time of the last sign of life from the other side, by `performance.now()`. */
  #heardMs = performance.now();
  /** Time of the last PONG. Undefined except on the server's side of an open lane. */
  #answeredMs: number | undefined;
  /**
   * Whether received chunks are freed as soon as the readers of their bodies are done with them. The garbage collector
   * would let tens of megabytes pile up, and then collect the whole heap.
   */
  #lendsChunks = false;
  /** Number of bytes in the current chunk that belong to bodies. */
  #bodyBytes = 0;

  private constructor(stream: ByteStream, handshake: Handshake) {
    this.#stream = stream;
    this.#handshake = handshake;
    this.writer = new LaneWriter({
      stream,
      onOverflow: () => this.destroy(new TransportError('overloaded', "the other side doesn't read")),
    });
    this.#parser = new FrameParser({
      onFrame: (type, flags, id, payload) =>
        this.#onFrame(type, flags, id, this.#lendsChunks ? Buffer.from(payload) : payload),
      onLastFrame: (id) => this.#role.onLastFrame?.(id),
      onData: (id, part, last) => {
        this.#bodyBytes += part.length;
        this.#role.onData(id, part, last);
      },
    });
    stream.start({
      onData: (chunk) => this.#onChunk(chunk),
      copies: (sizeBytes) => this.#parser.copies(sizeBytes),
      onDrain: () => {
        // While more data waits, the stream has room only because the other side has received some. On a slow link, that
        // can be the only sign of life for a while, because heartbeats wait behind the data.
        if (this.writer.queuedBytes > 0) this.#heardMs = performance.now();
        this.writer.onDrain();
      },
      onClose: (error) =>
        this.#onClosed(
          new TransportError('unreachable', error === undefined ? 'the lane was closed' : error.message, {
            cause: error,
          }),
        ),
    });
  }

  /**
   * Opens a lane as the client.
   * @throws TransportError `refused`, `protocol`, `unreachable` or `deadline`; the stream is then closed
   */
  static async open(stream: ByteStream, options: OpenLaneOptions): Promise<Lane> {
    const handshake = new Handshake();
    const lane = new Lane(stream, handshake);
    const hello = encodeHello({
      kind: options.kind,
      nonce: clientNonce(stream.binding),
      clusterId: options.clusterId,
      from: options.self,
      to: options.peer,
    });
    lane.writer.frame(frameType.hello, { flags: flagOverdraft }, hello);
    return lane.#guard(async () => {
      const challenge = await handshake.next(frameType.challenge);
      if (challenge.length !== nonceBytes) throw new TransportError('protocol', 'a broken CHALLENGE');
      const opening = { secret: options.secret, hello, challenge };
      lane.writer.frame(frameType.proof, {}, prove('client', opening));
      handshake.onLast(() => lane.#authenticated(options.kind));
      const accept = await handshake.next(frameType.accept);
      if (!proofsEqual(accept, prove('server', opening))) {
        throw new TransportError('refused', `${options.peer} doesn't know this cluster's secret`);
      }
      lane.#hello = decodeHello(hello);
    });
  }

  /**
   * Accepts a lane as the server. The lane's `hello` tells who opened it.
   * @throws the same errors as `open`
   */
  static async accept(stream: ByteStream, identity: LaneIdentity): Promise<Lane> {
    const handshake = new Handshake();
    const lane = new Lane(stream, handshake);
    return lane.#guard(async () => {
      const payload = Buffer.from(await handshake.next(frameType.hello));
      const hello = decodeHello(payload);
      if (hello.clusterId !== identity.clusterId) {
        throw new TransportError('refused', `this is cluster ${identity.clusterId}, not ${hello.clusterId}`);
      }
      if (hello.to !== identity.self) {
        throw new TransportError('refused', `this is ${identity.self}, not ${hello.to}`);
      }
      if (isRelayed(hello.nonce, stream.binding)) {
        throw new TransportError(
          'refused',
          'the handshake belongs to another TLS session: something relays it',
        );
      }
      const challenge = randomBytes(nonceBytes);
      lane.writer.frame(frameType.challenge, { flags: flagOverdraft }, challenge);
      const opening = { secret: identity.secret, hello: payload, challenge };
      const expected = prove('client', opening);
      handshake.onLast((proof) => {
        if (!proofsEqual(proof, expected)) {
          throw new TransportError('refused', 'the proof does not match the secret of this cluster');
        }
        lane.#authenticated(hello.kind);
        lane.writer.frame(frameType.accept, {}, prove('server', opening));
      });
      await handshake.next(frameType.proof);
      lane.#hello = hello;
      lane.#answeredMs = performance.now();
    });
  }

  /** First frame of the client. It says who opened the lane, and for which kind of traffic. */
  get hello(): Hello {
    if (this.#hello === undefined) throw new Error('the lane is not open');
    return this.#hello;
  }

  get kind(): LaneKind {
    return this.hello.kind;
  }

  get heardMs(): number {
    return this.#heardMs;
  }

  get closed(): boolean {
    return this.#closed !== undefined;
  }

  /**
   * Sets the receiver of all further frames. Must be called in the same turn of the event loop in which `open` or
   * `accept` resolved, because a frame without a receiver ends the lane.
   */
  attach(role: LaneRole): void {
    this.#role = role;
    const error = this.#closed;
    if (error !== undefined) queueMicrotask(() => role.onClosed(error));
  }

  ping(): void {
    // Anything that is waiting to be sent already shows that this side is alive.
    if (this.writer.queuedBytes === 0) this.writer.frame(frameType.ping, {}, noToken);
  }

  /** Fills a packet of the full size with answers that nobody has asked for. The other side ignores them. */
  pad(): void {
    const frames = (heartbeatPaddingBytes - this.writer.queuedBytes) / (frameHeaderBytes + noToken.length);
    for (let i = 0; i < frames; i++) this.writer.frame(frameType.pong, {}, noToken);
  }

  /**
   * Resolves once the other side has received everything that was written before.
   * @throws TransportError if the lane ends
   */
  roundTrip(): Promise<undefined> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed);
    const token = Buffer.alloc(8);
    token.writeBigUInt64BE(++this.#lastRoundTrip);
    const { promise, resolve, reject } = Promise.withResolvers<undefined>();
    this.#roundTrips.set(this.#lastRoundTrip, { resolve: () => resolve(undefined), reject });
    this.writer.frame(frameType.ping, {}, token);
    return promise;
  }

  /** Tells the other side the reason, then ends the lane. */
  fail(error: TransportError): void {
    if (this.#closed !== undefined) return;
    this.#parser.stop();
    this.writer.frame(frameType.fatal, {}, encodeError(error.code, error.message));
    this.writer.end();
    this.#onClosed(error);
  }

  /** Ends the lane at once. */
  destroy(error: TransportError): void {
    if (this.#closed !== undefined) return;
    this.#parser.stop();
    this.writer.close();
    this.#stream.destroy();
    this.#onClosed(error);
  }

  async #guard(steps: () => Promise<void>): Promise<Lane> {
    const timer = setTimeout(
      () => this.#handshake?.fail(new TransportError('deadline', `no handshake in ${handshakeMs} ms`)),
      handshakeMs,
    );
    try {
      await steps();
      return this;
    } catch (error) {
      const failure =
        error instanceof TransportError
          ? error
          : new TransportError('protocol', messageOf(error), { cause: error });
      this.fail(failure);
      throw failure;
    } finally {
      clearTimeout(timer);
      this.#handshake = undefined;
    }
  }

  #authenticated(kind: LaneKind): void {
    this.#lendsChunks = kind === 'bulk' && this.#stream.givesChunks === true;
    this.#parser.authenticated(kind, { gathers: kind === 'bulk' && !this.#lendsChunks });
    this.writer.maxDataBytes = kind === 'bulk' ? maxDataBytes : maxSmallDataBytes;
  }

  #onChunk(chunk: Buffer): void {
    if (this.#closed !== undefined) return;
    this.#heardMs = performance.now();
    try {
      if (this.#lendsChunks) this.#parseLent(chunk);
      else this.#parser.push(this.#stream.givesChunks === true ? copyAndFree(chunk) : chunk);
    } catch (error) {
      if (!(error instanceof TransportError)) throw error;
      this.#handshake?.fail(error);
      this.fail(error);
    }
    // On a slow link, the client's PING waits behind its data. It must hear that the lane works all the same.
    if (this.#answeredMs !== undefined && this.#heardMs - this.#answeredMs >= answerCheckMs)
      this.#pong(noToken);
  }

  #parseLent(chunk: Buffer): void {
    this.#bodyBytes = 0;
    this.#parser.push(chunk);
    // Readers get their parts through promises, so none of them is done yet.
    bufferPool.lendForeign(chunk);
    // All other bytes have been copied. Only their number matters to the pool.
    bufferPool.sent(chunk.subarray(this.#bodyBytes));
  }

  #pong(token: Buffer): void {
    if (this.#answeredMs !== undefined) this.#answeredMs = this.#heardMs;
    this.writer.frame(frameType.pong, {}, token);
  }

  #onFrame(type: number, flags: number, id: number, payload: Buffer): void {
    if (this.#handshake !== undefined && (flags & flagOverdraft) !== 0)
      this.writer.overdraftBytes = overdraftBytes;
    switch (type) {
      case frameType.ping:
        this.#pong(payload);
        return;
      case frameType.pong: {
        if ((flags & flagTrace) !== 0) {
          this.#role.onTraceContext?.(id, payload);
          return;
        }
        const token = payload.length === 8 ? payload.readBigUInt64BE() : 0n;
        this.#roundTrips.get(token)?.resolve();
        this.#roundTrips.delete(token);
        return;
      }
      case frameType.fatal: {
        const { name, rest } = decodeNamed(payload);
        const error = new TransportError(fatalCode(name), rest.toString('utf8'));
        this.#handshake?.fail(error);
        this.destroy(error);
        return;
      }
      default:
        if (this.#handshake === undefined) this.#role.onFrame(type, flags, id, payload);
        else this.#handshake.frame(type, payload);
    }
  }

  #onClosed(error: TransportError): void {
    if (this.#closed !== undefined) return;
    this.#closed = error;
    this.#parser.stop();
    this.writer.close();
    this.#handshake?.fail(error);
    for (const waiter of this.#roundTrips.values()) waiter.reject(error);
    this.#roundTrips.clear();
    this.#role.onClosed(error);
  }
}

/** A chunk of the HTTP/3 library holds on to a large buffer, however few bytes it has. */
function copyAndFree(chunk: Buffer): Buffer {
  const copy = Buffer.from(chunk);
  bufferPool.lendForeign(chunk);
  bufferPool.sent(chunk);
  return copy;
}

/** Converts the code that the other side ended the lane with. Unexpected codes count as a violation of the protocol. */
function fatalCode(name: string): TransportErrorCode {
  return name === 'refused' || name === 'overloaded' || name === 'deadline' || name === 'unreachable'
    ? name
    : 'protocol';
}

/** Receives the frames of a handshake in the expected order. An unexpected frame ends the handshake. */
class Handshake {
  #expected = 0;
  #waiting: { resolve(payload: Buffer): void; reject(error: TransportError): void } | undefined;
  #early: { readonly type: number; readonly payload: Buffer } | undefined;
  #error: TransportError | undefined;
  #onLast: ((payload: Buffer) => void) | undefined;

  next(type: number): Promise<Buffer> {
    if (this.#error !== undefined) return Promise.reject(this.#error);
    const early = this.#early;
    this.#early = undefined;
    this.#expected = type;
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject };
      if (early !== undefined) this.frame(early.type, early.payload);
    });
  }

  /**
   * Sets a check that runs as soon as the last frame of the handshake has arrived, before any later bytes are parsed.
   */
  onLast(check: (payload: Buffer) => void): void {
    this.#onLast = check;
  }

  frame(type: number, payload: Buffer): void {
    const waiting = this.#waiting;
    if (waiting === undefined) {
      if (this.#early !== undefined)
        throw new TransportError('protocol', 'unexpected frame in the handshake');
      this.#early = { type, payload };
      return;
    }
    if (type !== this.#expected) {
      throw new TransportError('protocol', `frame of type ${type} instead of ${this.#expected}`);
    }
    this.#onLast?.(payload);
    this.#waiting = undefined;
    waiting.resolve(payload);
  }

  fail(error: TransportError): void {
    this.#error ??= error;
    this.#waiting?.reject(error);
    this.#waiting = undefined;
  }
}
