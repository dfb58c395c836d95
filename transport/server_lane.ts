import type { Buffer } from 'node:buffer';
import { endSpans, withSpans, type Spans, type Tracer } from '../base/tracing.ts';
import { BodyReader, type CreditBudget } from './body_reader.ts';
import { BodySender } from './body_sender.ts';
import { emptyBody } from './client_lane.ts';
import { Deadlines, type Due } from './deadlines.ts';
import { TransportError, messageOf } from './errors.ts';
import { decodeNamed, decodeRequest, encodeError, flagEnd, flagRemote, frameType } from './frame.ts';
import type { RequestFrame } from './frame.ts';
import type { Lane, LaneRole } from './lane.ts';
import { bulkWindowBytes, maxActiveRequests, maxHeaderBytes, smallWindowBytes } from './limits.ts';
import { spanEndOf, TraceContextReader } from './trace_context.ts';
import type { Handler, IncomingCall, PeerId } from './transport.ts';
import { InFlight } from '../base/async/in_flight.ts';

/** The handlers of a server, by method name. */
interface HandlerTable {
  readonly calls: ReadonlyMap<string, Handler>;
  readonly notices: ReadonlyMap<string, (from: PeerId, payload: Uint8Array) => void>;
}

interface ServerLaneOptions {
  readonly lane: Lane;
  readonly handlers: HandlerTable;
  /** Flow-control credit that the bodies of all requests share. */
  readonly budget: CreditBudget;
  /** Continues the traces of callers. If absent, their trace context is ignored. */
  readonly tracer?: Tracer | undefined;
  onClosed(error: TransportError): void;
  /**
   * Called when the handler of a one-way message (notice) throws, because there is no response that could report it.
   */
  onNoticeError(method: string, error: unknown): void;
}

/** Server side of a lane (a stream from a peer): receives requests and sends their responses. */
export class ServerLane implements LaneRole {
  readonly lane: Lane;
  readonly from: PeerId;
  readonly deadlines = new Deadlines();
  readonly windowBytes: number;
  readonly #options: ServerLaneOptions;
  readonly #calls = new InFlight<ServerCall>();
  readonly #traceContext = new TraceContextReader();
  /** Number of running handlers, including those whose call has ended. */
  #running = 0;
  #idle: (() => void) | undefined;
  #lastId = 0;

  constructor(options: ServerLaneOptions) {
    this.#options = options;
    this.lane = options.lane;
    this.from = options.lane.hello.from;
    this.windowBytes = options.lane.kind === 'bulk' ? bulkWindowBytes : smallWindowBytes;
    options.lane.attach(this);
  }

  onFrame(type: number, flags: number, id: number, payload: Buffer): void {
    switch (type) {
      case frameType.request:
        this.#onRequest(id, decodeRequest(payload), (flags & flagEnd) !== 0);
        return;
      case frameType.credit:
        this.#known(id);
        if (payload.length !== 4) throw new TransportError('protocol', 'a broken CREDIT');
        this.#calls.get(id)?.onCredit(payload.readUInt32BE(0));
        return;
      case frameType.cancel:
        this.#known(id);
        this.#calls.get(id)?.onCancel();
        return;
      case frameType.notice:
        this.#onNotice(payload);
        return;
      default:
        throw new TransportError('protocol', `frame of type ${type} isn't for a server`);
    }
  }

  /** Returns for how many milliseconds the oldest active call has been running; 0 if there is none. */
  longestCallMs(): number {
    const [oldest] = this.#calls.values();
    return oldest === undefined ? 0 : performance.now() - oldest.startMs;
  }

  onLastFrame(id: number): void {
    this.#calls.get(id)?.onLastFrame();
  }

  onData(id: number, part: Buffer, last: boolean): void {
    this.#known(id);
    // If the call has ended, ignore its data: the client does not know yet.
    this.#calls.get(id)?.onData(part, last);
  }

  onTraceContext(id: number, piece: Buffer): void {
    if (this.#options.tracer !== undefined) this.#traceContext.add(id, piece);
  }

  onClosed(error: TransportError): void {
    for (const call of this.#calls.values()) call.onLost(error);
    this.#calls.clear();
    this.deadlines.close();
    this.#options.onClosed(error);
  }

  /** Resolves when no handler is running. */
  settled(): Promise<void> {
    if (this.#running === 0) return Promise.resolve();
    return new Promise((resolve) => (this.#idle = resolve));
  }

  // The following methods are for ServerCall.

  get budget(): CreditBudget {
    return this.#options.budget;
  }

  finished(id: number): void {
    this.#calls.delete(id);
  }

  handlerSettled(): void {
    this.#running--;
    if (this.#running === 0) this.#idle?.();
  }

  error(
    id: number,
    failure: { readonly code: string; readonly message: string; readonly remote: boolean },
  ): void {
    this.lane.writer.frame(
      frameType.error,
      { id, flags: failure.remote ? flagRemote : 0 },
      encodeError(failure.code, failure.message),
    );
  }

  #onRequest(id: number, request: RequestFrame, end: boolean): void {
    if (id <= this.#lastId) throw new TransportError('protocol', `request ${id} came before`);
    this.#lastId = id;
    const handler = this.#options.handlers.calls.get(request.method);
    if (handler === undefined) {
      const message = `there is no handler for the method ${JSON.stringify(request.method)}`;
      this.error(id, { code: 'protocol', message, remote: false });
      return;
    }
    if (this.#running >= maxActiveRequests || this.#calls.size >= maxActiveRequests) {
      this.error(id, {
        code: 'overloaded',
        message: `${maxActiveRequests} requests are at work`,
        remote: false,
      });
      return;
    }
    const spans = this.#startSpans(id, request.method);
    const call = new ServerCall(this, { id, request, end, spans });
    this.#calls.set(id, call);
    this.#running++;
    if (this.#options.tracer === undefined) call.run(handler);
    else withSpans(spans, () => call.run(handler));
  }

  #startSpans(id: number, method: string): Spans {
    const { tracer } = this.#options;
    if (tracer === undefined) return undefined;
    return this.#traceContext.take(id)?.map((parent) =>
      tracer.start(method, {
        kind: 'server',
        parent,
        attributes: { 's3d.server': this.lane.hello.to, 's3d.client': this.from },
      }),
    );
  }

  #onNotice(payload: Buffer): void {
    const { name, rest } = decodeNamed(payload);
    const handler = this.#options.handlers.notices.get(name);
    if (handler === undefined)
      throw new TransportError('protocol', `there is no handler for the notice ${name}`);
    try {
      handler(this.from, rest);
    } catch (error) {
      this.#options.onNoticeError(name, error);
    }
  }

  #known(id: number): void {
    if (id === 0 || id > this.#lastId) throw new TransportError('protocol', `there is no request ${id}`);
  }
}

interface IncomingRequest {
  readonly id: number;
  readonly request: RequestFrame;
  /** Whether the request has no body. */
  readonly end: boolean;
  readonly spans: Spans;
}

/** One active request. The handler gets it as an `IncomingCall`. */
class ServerCall implements IncomingCall, Due {
  readonly header: Uint8Array;
  readonly body: AsyncIterable<Uint8Array>;
  readonly startMs = performance.now();
  dueMs: number;
  readonly #lane: ServerLane;
  readonly #id: number;
  readonly #deadlineMs: number;
  readonly #spans: Spans;
  readonly #reader: BodyReader | undefined;
  #sender: BodySender | undefined;
  /** Tells the handler that the call was cancelled or has failed. Created only if the handler uses the signal. */
  #abort: AbortController | undefined;
  #over: TransportError | 'done' | undefined;

  constructor(lane: ServerLane, incoming: IncomingRequest) {
    this.#lane = lane;
    this.#id = incoming.id;
    this.#spans = incoming.spans;
    this.#deadlineMs = incoming.request.deadlineMs;
    this.header = incoming.request.header;
    this.dueMs = this.startMs + this.#deadlineMs;
    lane.deadlines.add(this);
    if (incoming.end) {
      this.body = emptyBody;
      return;
    }
    this.#reader = new BodyReader({
      windowBytes: lane.windowBytes,
      budget: lane.budget,
      grant: (bytes) => lane.lane.writer.credit(this.#id, bytes),
      onProgress: () => this.#progress(),
      onReturn: () => {
        if (this.#over === undefined) lane.lane.writer.frame(frameType.cancel, { id: this.#id });
      },
      onFinished: () => undefined,
    });
    this.body = this.#reader;
  }

  get from(): PeerId {
    return this.#lane.from;
  }

  get signal(): AbortSignal {
    if (this.#abort === undefined) {
      this.#abort = new AbortController();
      if (this.#over instanceof TransportError) this.#abort.abort(this.#over);
    }
    return this.#abort.signal;
  }

  run(handler: Handler): void {
    void this.#run(handler);
  }

  onLastFrame(): void {
    this.#reader?.expectEnd();
  }

  onData(part: Buffer, last: boolean): void {
    if (this.#reader === undefined) throw new TransportError('protocol', 'a body after its end');
    if (!this.#reader.push(part, last)) throw new TransportError('protocol', 'more body than was granted');
  }

  onCredit(bytes: number): void {
    this.#sender?.grant(bytes);
  }

  onCancel(): void {
    this.onLost(new TransportError('cancelled', 'the caller cancelled the call'));
  }

  onLost(error: TransportError): void {
    if (this.#finish(error)) this.#lane.finished(this.#id);
  }

  onDue(): void {
    const error = new TransportError('deadline', `nothing moved for ${this.#deadlineMs} ms`);
    this.#lane.error(this.#id, { code: error.code, message: error.message, remote: false });
    this.onLost(error);
  }

  async #run(handler: Handler): Promise<void> {
    let response;
    try {
      response = await handler(this);
      if ((response.header?.length ?? 0) > maxHeaderBytes) {
        throw new TypeError(`a response's header has at most ${maxHeaderBytes} bytes`);
      }
    } catch (error) {
      this.#fail(error);
      return;
    } finally {
      this.#lane.handlerSettled();
    }
    if (this.#over !== undefined) {
      // Nobody needs the response any more. Tell its source to stop.
      if (response.body !== undefined) discard(response.body);
      return;
    }
    this.#progress();
    const writer = this.#lane.lane.writer;
    const header = response.header ?? empty;
    if (response.body === undefined) {
      writer.frame(frameType.response, { id: this.#id, flags: flagEnd }, header);
      this.#done();
      return;
    }
    writer.frame(frameType.response, { id: this.#id }, header);
    this.#sender = new BodySender({
      id: this.#id,
      writer,
      onProgress: () => this.#progress(),
      onDone: (error) => {
        this.#sender = undefined;
        if (error === undefined) this.#done();
        else this.#fail(error.cause);
      },
    });
    this.#sender.start(response.body);
  }

  #fail(error: unknown): void {
    if (this.#over !== undefined) return;
    const code = error instanceof TransportError ? (error.remoteCode ?? error.code) : 'internal';
    this.#lane.error(this.#id, { code, message: messageOf(error), remote: true });
    endSpans(this.#spans, { error: code });
    this.onLost(
      error instanceof TransportError
        ? error
        : new TransportError('cancelled', 'the handler failed', { cause: error }),
    );
  }

  /** Ends the call after the whole response was sent. The caller then stops sending its body too. */
  #done(): void {
    if (this.#finish('done')) this.#lane.finished(this.#id);
  }

  #progress(): void {
    this.dueMs = performance.now() + this.#deadlineMs;
  }

  #finish(how: TransportError | 'done'): boolean {
    if (this.#over !== undefined) return false;
    this.#over = how;
    endSpans(this.#spans, how === 'done' ? undefined : spanEndOf(how));
    this.#lane.deadlines.delete(this);
    // An error's stack trace is too expensive to be made for every call.
    if (this.#reader?.finished === false)
      this.#reader.fail(how === 'done' ? new TransportError('cancelled', 'the call is over') : how);
    this.#sender?.stop();
    this.#sender = undefined;
    if (how !== 'done') this.#abort?.abort(how);
    return true;
  }
}

/** Closes a body that nobody will read. Does not wait, and ignores errors. */
function discard(body: AsyncIterable<Uint8Array>): void {
  const iterator = body[Symbol.asyncIterator]();
  if (iterator.return !== undefined) iterator.return().catch(() => undefined);
}

const empty = new Uint8Array(0);
