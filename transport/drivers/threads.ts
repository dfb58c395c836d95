import { Buffer } from 'node:buffer';
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { formatAddress } from '../../base/address.ts';
import type { AcceptStream, ByteStream, ByteStreamEvents, Connection, Driver, Listener } from '../driver.ts';
import { TransportError } from '../errors.ts';

/** When this many bytes are under way in one direction, `write` returns false. */
const highWaterBytes = 1024 * 1024;
/** Writes are gathered into messages of up to about this size. Each message costs some microseconds. */
const gatheredBytes = 256 * 1024;
/** How many received bytes are reported together, so that the other side may send more. */
const reportedBytes = 128 * 1024;
/** Time limit for the other side to close a stream that was ended here. */
const lingerMs = 1000;

/** Request of a thread to open a stream to a server in another thread of the process. */
export interface StreamRequest {
  /** Address of the server, HOST:PORT. */
  readonly to: string;
  readonly port: MessagePort;
}

/** Servers of this thread that other threads of the process can reach without the network. */
export class ThreadServers {
  readonly #accepting = new Map<string, (stream: PortStream) => void>();
  #nextPort = 1;
  /** Listens only for other threads. */
  readonly driver: Driver = {
    name: 'threads',
    listen: async (options, accept) => this.#listen(options, accept),
    connect: async () => {
      throw new TransportError('unreachable', 'this thread has the servers');
    },
  };

  /** Returns a driver that listens for other threads too, and does everything else like `driver`. */
  beside(driver: Driver): Driver {
    const { receiveBudget } = driver;
    return {
      name: driver.name,
      ...(receiveBudget === undefined ? {} : { receiveBudget }),
      listen: async (options, accept) => {
        const outer = await driver.listen(options, accept);
        const inner = this.#listen({ host: options.host, port: outer.port }, accept);
        return {
          host: outer.host,
          port: outer.port,
          reload: (tls) => outer.reload(tls),
          close: async () => {
            await inner.close();
            await outer.close();
          },
        };
      },
      connect: (options) => driver.connect(options),
      better: (via) => driver.better?.(via),
      other: (via) => driver.other?.(via),
    };
  }

  /** Gives the stream of another thread to the server that it asks for. Without such a server, the stream is closed. */
  accept({ to, port }: StreamRequest): void {
    const accept = this.#accepting.get(to);
    if (accept === undefined) {
      port.close();
      return;
    }
    accept(new PortStream(port));
  }

  #listen({ host, port }: { readonly host: string; readonly port: number }, accept: AcceptStream): Listener {
    const address = { host, port: port === 0 ? this.#nextPort++ : port };
    const name = formatAddress(address);
    if (this.#accepting.has(name)) throw new TransportError('unreachable', `${name} is taken`);
    const open = new Set<PortStream>();
    this.#accepting.set(name, (stream) => {
      open.add(stream);
      stream.onceClosed(() => open.delete(stream));
      accept(stream, { address: 'another thread', drop: () => stream.destroy() });
    });
    return {
      ...address,
      reload: async () => {
        // Threads of one process need no certificates.
      },
      close: async () => {
        this.#accepting.delete(name);
        for (const stream of open) stream.destroy();
      },
    };
  }
}

/**
 * Returns a driver that connects to the `ThreadServers` of another thread.
 * @param open passes a request to that thread, and the request's port with it
 */
export function threadDriver(open: (request: StreamRequest) => void): Driver {
  return {
    name: 'threads',
    listen: async () => {
      throw new TransportError('unreachable', 'this thread has no servers');
    },
    connect: async ({ host, port }) => new ThreadConnection(formatAddress({ host, port }), open),
  };
}

class ThreadConnection implements Connection {
  readonly via = 'threads';
  readonly #to: string;
  readonly #open: (request: StreamRequest) => void;
  readonly #streams = new Set<PortStream>();

  constructor(to: string, open: (request: StreamRequest) => void) {
    this.#to = to;
    this.#open = open;
  }

  async openStream(): Promise<ByteStream> {
    const { port1, port2 } = new MessageChannel();
    const stream = new PortStream(port1);
    this.#streams.add(stream);
    stream.onceClosed(() => this.#streams.delete(stream));
    this.#open({ to: this.#to, port: port2 });
    return stream;
  }

  onLost(): void {
    // The connection is nothing but its streams, and each of them reports its own end.
  }

  async close(): Promise<void> {
    for (const stream of this.#streams) stream.destroy();
  }
}

/** A chunk of data, the number of bytes that the other side has received, or null at the end of the stream. */
type Message = Uint8Array | number | null;

/** One end of a stream between two threads. */
class PortStream implements ByteStream {
  readonly #port: MessagePort;
  #events: ByteStreamEvents | undefined;
  #gathered: Uint8Array[] = [];
  #gatheredBytes = 0;
  /** Bytes that were sent and that the other side hasn't reported as received. */
  #underWayBytes = 0;
  /** Bytes that were received and not reported yet. */
  #unreportedBytes = 0;
  #isFull = false;
  #isEnded = false;
  #isClosed = false;
  #linger: NodeJS.Timeout | undefined;
  #onClosed: (() => void) | undefined;

  constructor(port: MessagePort) {
    this.#port = port;
    port.on('close', () => this.#close());
    port.unref();
  }

  /** Sets a function that is called once when the stream has ended, whether it was started or not. */
  onceClosed(listener: () => void): void {
    this.#onClosed = listener;
  }

  start(events: ByteStreamEvents): void {
    this.#events = events;
    if (this.#isClosed) {
      setImmediate(() => events.onClose(undefined));
      return;
    }
    this.#port.on('message', (message: Message) => this.#receive(message));
    // A listener for messages keeps the process running, unlike a stream of the other drivers.
    this.#port.unref();
  }

  write(chunk: Uint8Array): boolean {
    if (this.#isClosed || this.#isEnded) return true;
    if (this.#gathered.length === 0) queueMicrotask(() => this.#send());
    this.#gathered.push(chunk);
    this.#gatheredBytes += chunk.length;
    if (this.#gatheredBytes >= gatheredBytes) this.#send();
    if (this.#underWayBytes + this.#gatheredBytes < highWaterBytes) return true;
    this.#isFull = true;
    return false;
  }

  end(): void {
    if (this.#isClosed || this.#isEnded) return;
    this.#send();
    this.#isEnded = true;
    this.#port.postMessage(null satisfies Message);
    this.#linger = setTimeout(() => this.destroy(), lingerMs);
    this.#linger.unref();
  }

  destroy(): void {
    this.#port.close();
    this.#close();
  }

  /** Sends what was written, as one buffer that then belongs to the other thread. */
  #send(): void {
    if (this.#isClosed || this.#gathered.length === 0) return;
    const message = Buffer.allocUnsafeSlow(this.#gatheredBytes);
    let at = 0;
    for (const chunk of this.#gathered) {
      message.set(chunk, at);
      at += chunk.length;
    }
    this.#underWayBytes += at;
    this.#gathered = [];
    this.#gatheredBytes = 0;
    this.#port.postMessage(message satisfies Message, [message.buffer]);
  }

  #receive(message: Message): void {
    if (this.#isClosed) return;
    if (message === null) {
      this.destroy();
    } else if (typeof message === 'number') {
      this.#underWayBytes -= message;
      if (!this.#isFull || this.#underWayBytes >= highWaterBytes / 2) return;
      this.#isFull = false;
      this.#events?.onDrain();
    } else {
      this.#unreportedBytes += message.length;
      if (this.#unreportedBytes >= reportedBytes) {
        this.#port.postMessage(this.#unreportedBytes satisfies Message);
        this.#unreportedBytes = 0;
      }
      this.#events?.onData(Buffer.from(message.buffer, message.byteOffset, message.byteLength));
    }
  }

  #close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#gathered = [];
    clearTimeout(this.#linger);
    this.#onClosed?.();
    const events = this.#events;
    if (events !== undefined) setImmediate(() => events.onClose(undefined));
  }
}
