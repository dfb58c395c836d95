import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { bufferPool } from '../bytes/buffer_pool.ts';
import { endOfTurn } from '../async/end_of_turn.ts';
import { InFlight } from '../async/in_flight.ts';
import { errorOf, fieldsOf, type ErrorFields, type ErrorKinds } from './errors.ts';
import { StreamReader, StreamSender } from './streams.ts';
import { Packer, unpack, type StreamName } from './values.ts';

/** An object of functions that one thread offers to another. */
export type Functions<Offer> = Record<keyof Offer, (...args: never[]) => unknown>;

const kinds = {
  call: 0,
  notice: 1,
  result: 2,
  error: 3,
  abort: 4,
  chunk: 5,
  end: 6,
  read: 7,
  cancel: 8,
} as const;

/** The ID is that of a call or of a stream. The side that began it has chosen it. */
type Item =
  | readonly [typeof kinds.call | typeof kinds.notice, id: number, name: string, args: readonly unknown[]]
  | readonly [typeof kinds.result | typeof kinds.chunk, id: number, value: unknown]
  | readonly [typeof kinds.error | typeof kinds.abort, id: number, error: ErrorFields]
  | readonly [typeof kinds.end, id: number, error?: ErrorFields]
  | readonly [typeof kinds.read, id: number, bytes: number]
  | readonly [typeof kinds.cancel, id: number];

type Message = readonly [items: readonly Item[], gathered: ArrayBuffer | undefined];

/** The port was closed, or the thread at its other end has ended. A call that fails so may have had its effect. */
export class PortClosedError extends Error {
  override readonly name = 'PortClosedError';

  constructor() {
    super('the other thread has closed the connection');
  }
}

interface CallsOptions {
  /** Functions that the other side may call. */
  readonly offer?: object;
  readonly errors?: ErrorKinds;
  /**
   * Whether bytes of the buffer pool pass without a copy, and count as sent. Otherwise all bytes are copied at once, and
   * their owner may reuse them. The pool loses the blocks that are under way when the port closes.
   */
  readonly handsOverBytes?: boolean;
  /** Whether messages wait for `endOfTurn`, to be handled together with those of other ports. */
  readonly waitsForOthers?: boolean;
  /** A stream that this side sends waits while this many bytes are unread. Default 512 KiB. */
  readonly windowBytes?: number;
  /** Makes the error for calls and streams that end with the port. Default: a PortClosedError. */
  readonly closedError?: () => Error;
  readonly onClose?: () => void;
}

/**
 * Calls between two threads, in both directions. They begin in the order in which they were made. All that one side
 * has to say in a turn of its event loop goes in one message, because waking a thread costs more than most calls.
 *
 * Arguments and results may contain plain data, bytes, errors and streams of bytes. Ports and sockets move to the other
 * thread. The last argument may be an AbortSignal. Calls have no time limit of their own: they end with the port, and a
 * thread that hangs is ended.
 */
export class Calls<Other extends Functions<Other> = object> {
  readonly #port: MessagePort;
  readonly #options: CallsOptions;
  readonly #packer: Packer;
  readonly #waiting = new InFlight<PromiseWithResolvers<unknown>>();
  readonly #aborts = new InFlight<AbortController>();
  readonly #senders = new InFlight<StreamSender>();
  readonly #readers = new InFlight<StreamReader>();
  #items: Item[] = [];
  #lastId = 0;
  #isClosed = false;

  constructor(port: MessagePort, options: CallsOptions = {}) {
    this.#port = port;
    this.#options = options;
    this.#packer = new Packer((stream) => this.#sendStream(stream), options.handsOverBytes === true);
    const handle = (event: () => void): void =>
      options.waitsForOthers === true ? void endOfTurn().then(event) : event();
    port.on('message', ([items, gathered]: Message) =>
      handle(() => {
        for (const item of items) if (!this.#isClosed) this.#receive(item, gathered);
      }),
    );
    // A lost message could be a part of a stream.
    for (const end of ['messageerror', 'close']) port.on(end, () => handle(() => this.close()));
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** @throws the function's error, or PortClosedError; at once for an argument that can't be sent */
  call<Name extends keyof Other & string>(
    name: Name,
    ...args: Parameters<Other[Name]>
  ): Promise<Awaited<ReturnType<Other[Name]>>> {
    if (this.#isClosed) return Promise.reject(this.#closedError());
    const id = ++this.#lastId;
    this.#send([kinds.call, id, name, args.map(this.#packer.pack)]);
    const answer = Promise.withResolvers<unknown>();
    this.#waiting.set(id, answer);
    const result = answer.promise as Promise<Awaited<ReturnType<Other[Name]>>>;
    const signal: unknown = (args as unknown[]).at(-1);
    if (!(signal instanceof AbortSignal)) return result;
    const abort = (): void => this.#send([kinds.abort, id, fieldsOf(signal.reason)]);
    if (signal.aborted) abort();
    signal.addEventListener('abort', abort);
    return result.finally(() => signal.removeEventListener('abort', abort));
  }

  /** Calls a function without waiting for it. If it throws, that is an uncaught error of the other thread. */
  tell<Name extends keyof Other & string>(name: Name, ...args: Parameters<Other[Name]>): void {
    if (!this.#isClosed) this.#send([kinds.notice, ++this.#lastId, name, args.map(this.#packer.pack)]);
  }

  /** Resolves when the calls that were made so far have ended. */
  async answered(): Promise<void> {
    await Promise.allSettled([...this.#waiting.values()].map(({ promise }) => promise));
  }

  /** Sends what was said so far, without waiting for the end of the turn. */
  readonly flush = (): void => {
    const items = this.#items;
    if (items.length === 0) return;
    this.#items = [];
    const { gathered, moved } = this.#packer.finish();
    this.#port.postMessage([items, gathered] satisfies Message, moved);
  };

  /** Sends what was said so far, and ends all calls and streams on both sides. */
  close(): void {
    if (this.#isClosed) return;
    this.flush();
    this.#isClosed = true;
    this.#port.close();
    const error = this.#closedError();
    for (const answer of this.#waiting.values()) answer.reject(error);
    for (const controller of this.#aborts.values()) controller.abort(error);
    for (const sender of this.#senders.values()) sender.cancel();
    for (const reader of this.#readers.values()) reader.end(error);
    this.#options.onClose?.();
  }

  #closedError(): Error {
    return this.#options.closedError?.() ?? new PortClosedError();
  }

  #send(item: Item): void {
    if (!this.#isClosed && this.#items.push(item) === 1) setImmediate(this.flush);
  }

  #receive(item: Item, gathered: ArrayBuffer | undefined): void {
    const { errors = [] } = this.#options;
    const id = item[1];
    switch (item[0]) {
      case kinds.call:
        this.#run(item, gathered)
          .then((result) => this.#send([kinds.result, id, this.#packer.pack(result)]))
          .catch((error: unknown) => this.#send([kinds.error, id, fieldsOf(error)]));
        return;
      case kinds.notice:
        void this.#run(item, gathered);
        return;
      case kinds.result:
        this.#waiting.delete(id)?.resolve(unpack(item[2], { gathered, errors, stream: this.#readStream }));
        return;
      case kinds.error:
        this.#waiting.delete(id)?.reject(errorOf(item[2], errors));
        return;
      case kinds.abort:
        this.#aborts.get(id)?.abort(errorOf(item[2], errors));
        return;
      case kinds.chunk: {
        const chunk = unpack(item[2], { gathered, errors, stream: this.#readStream }) as Uint8Array;
        const reader = this.#readers.get(id);
        if (reader === undefined) bufferPool.sent(chunk);
        else reader.push(chunk);
        return;
      }
      case kinds.end:
        this.#readers.delete(id)?.end(item[2] && errorOf(item[2], errors));
        return;
      case kinds.read:
        this.#senders.get(id)?.wasRead(item[2]);
        return;
      case kinds.cancel:
        this.#senders.get(id)?.cancel();
    }
  }

  async #run(
    [, id, name, args]: Extract<Item, { length: 4 }>,
    gathered: ArrayBuffer | undefined,
  ): Promise<unknown> {
    const { offer = {}, errors = [] } = this.#options;
    const streams: StreamReader[] = [];
    const around = {
      gathered,
      errors,
      stream: (streamName: StreamName): StreamReader => {
        const stream = this.#readStream(streamName);
        streams.push(stream);
        return stream;
      },
      signal: (): AbortSignal => {
        const controller = new AbortController();
        this.#aborts.set(id, controller);
        return controller.signal;
      },
    };
    try {
      const run = Reflect.get(offer, name) as (...args: unknown[]) => unknown;
      return await run.call(offer, ...args.map((arg) => unpack(arg, around)));
    } finally {
      this.#aborts.delete(id);
      // After the answer, so that the caller learns the reason before its stream is closed.
      for (const stream of streams) setImmediate(() => stream.cancel());
    }
  }

  #sendStream(source: AsyncIterable<Uint8Array>): StreamName {
    const { windowBytes = 512 * 1024 } = this.#options;
    const id = ++this.#lastId;
    const sender = new StreamSender(windowBytes);
    this.#senders.set(id, sender);
    if (this.#isClosed) sender.cancel();
    const end = (item: Item): void => {
      this.#senders.delete(id);
      this.#send(item);
    };
    sender
      .run(source, (chunk) => this.#send([kinds.chunk, id, this.#packer.pack(chunk)]))
      .then(
        () => end([kinds.end, id]),
        (error: unknown) => end([kinds.end, id, fieldsOf(error)]),
      );
    return [id, windowBytes];
  }

  readonly #readStream = ([id, windowBytes]: StreamName): StreamReader => {
    const reader = new StreamReader({
      windowBytes,
      wasRead: (bytes) => this.#send([kinds.read, id, bytes]),
      cancel: () => {
        this.#readers.delete(id);
        this.#send([kinds.cancel, id]);
      },
    });
    this.#readers.set(id, reader);
    return reader;
  };
}

/** Opens a channel, gives one of its ends away, and returns the other. */
export function newPort(give: (port: MessagePort) => void): MessagePort {
  const { port1, port2 } = new MessageChannel();
  give(port2);
  return port1;
}
