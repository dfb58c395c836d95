import { Buffer } from 'node:buffer';
import { randomUUID } from 'node:crypto';
import { BroadcastChannel } from 'node:worker_threads';
import { formatAddress } from '../../base/http/address.ts';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { given } from '../../base/given.ts';
import type { AcceptStream, ByteStream, ByteStreamEvents, Connection, Driver } from '../driver.ts';
import { TransportError } from '../errors.ts';

const via = 'process';
/** When this many bytes are under way in one direction, `write` returns false. */
const highWaterBytes = 1024 * 1024;
const states = { elsewhere: 0, closed: 1, listening: 2 } as const;

interface Address {
  readonly host: string;
  readonly port: number;
}

interface OwnServer {
  /** Name of the channel on which clients announce each new stream. */
  readonly channel: string;
  /** One of `states`, in shared memory. */
  readonly state: Int32Array;
}

/** The servers that a process may run, by address. Other threads get a copy. */
export type OwnServers = ReadonlyMap<string, OwnServer>;

export function ownServers(addresses: readonly Address[]): OwnServers {
  const state = (): Int32Array => new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  return new Map(
    addresses.map((address) => [formatAddress(address), { channel: randomUUID(), state: state() }]),
  );
}

/** Records that this process does run the server, so that nobody looks for it on the network before it listens. */
export function claimServer(servers: OwnServers, address: Address): void {
  servers.get(formatAddress(address))?.state.fill(states.closed);
}

/**
 * Returns a driver that reaches the servers of its own process, on any thread, without sockets or TLS. On a starved
 * machine, those would cost the little CPU time there is, and a late answer would be taken for a blocked protocol.
 * All other servers and clients use `network`.
 */
export function withinProcess(network: Driver, servers: OwnServers): Driver {
  return {
    name: network.name,
    ...given({ receiveBudget: network.receiveBudget }),
    listen: async (options, accept) => {
      // This comes first, because it proves that nobody else has the address.
      const listener = await network.listen(options, accept);
      const server = servers.get(formatAddress(listener));
      if (server === undefined) return listener;
      const stop = acceptStreams(server, accept);
      Atomics.store(server.state, 0, states.listening);
      return {
        host: listener.host,
        port: listener.port,
        reload: (tls) => listener.reload(tls),
        close: () => {
          Atomics.store(server.state, 0, states.closed);
          stop();
          return listener.close();
        },
      };
    },
    connect: async (options) => {
      const server = servers.get(formatAddress(options));
      const state = server && Atomics.load(server.state, 0);
      if (server === undefined || state === states.elsewhere) return network.connect(options);
      if (state === states.listening) return connectTo(server);
      throw new TransportError('unreachable', `${formatAddress(options)} of this process is not in service`);
    },
    isOwn: (address) => {
      const server = servers.get(formatAddress(address));
      return server !== undefined && Atomics.load(server.state, 0) !== states.elsewhere;
    },
    better: (used) => (used === via ? undefined : network.better?.(used)),
    other: (used) => (used === via ? undefined : network.other?.(used)),
  };
}

/** Returns the function that stops accepting, and ends all streams. */
function acceptStreams(server: OwnServer, accept: AcceptStream): () => void {
  const open = new Set<ByteStream>();
  const channel = new BroadcastChannel(server.channel);
  channel.onmessage = ({ data }) => {
    const stream = new ChannelStream(data as string, { open, isServer: true });
    accept(stream, { address: 'this process', drop: () => stream.destroy() });
  };
  return () => {
    channel.close();
    for (const stream of open) stream.destroy();
  };
}

function connectTo(server: OwnServer): Connection {
  const open = new Set<ByteStream>();
  return {
    via,
    openStream: async () => {
      const name = randomUUID();
      const stream = new ChannelStream(name, { open, isServer: false });
      const channel = new BroadcastChannel(server.channel);
      channel.postMessage(name);
      channel.close();
      return stream;
    },
    // It is nothing but its streams, and they report their own end.
    onLost: () => undefined,
    close: async () => open.forEach((stream) => stream.destroy()),
  };
}

/** Bytes of the stream, the number of further bytes that were read, or the end. */
type Message = Uint8Array | number | 'end';

/** One end of a stream. Unlike a port, a channel is found by its name, so no thread has to pass it on. */
class ChannelStream implements ByteStream {
  readonly #channel: BroadcastChannel;
  /** Has this stream until it is closed. */
  readonly #open: Set<ByteStream>;
  #events: ByteStreamEvents | undefined;
  readonly #beforeStart: Message[] = [];
  /** Defined until the server has joined the channel, which would drop them. */
  #unsent: Message[] | undefined;
  #sentBytes = 0;
  #readBytes = 0;

  constructor(
    name: string,
    { open, isServer }: { readonly open: Set<ByteStream>; readonly isServer: boolean },
  ) {
    this.#open = open.add(this);
    this.#channel = new BroadcastChannel(name);
    this.#channel.onmessage = ({ data }) => this.#receive(data as Message);
    if (isServer) this.#send(0);
    else this.#unsent = [];
  }

  start(events: ByteStreamEvents): void {
    if (!this.#open.has(this)) setImmediate(() => events.onClose(undefined));
    this.#events = events;
    queueMicrotask(() => this.#beforeStart.splice(0).forEach((message) => this.#receive(message)));
  }

  write(chunk: Uint8Array): boolean {
    if (!this.#open.has(this)) return true;
    this.#sentBytes += chunk.length;
    // A view would take all of its memory along, or share it.
    this.#send(new Uint8Array(chunk));
    queueMicrotask(() => bufferPool.sent(chunk));
    return this.#sentBytes < highWaterBytes;
  }

  end(): void {
    this.destroy();
  }

  destroy(): void {
    if (!this.#open.delete(this)) return;
    this.#channel.postMessage('end');
    this.#channel.close();
    const events = this.#events;
    setImmediate(() => events?.onClose(undefined));
  }

  #send(message: Message): void {
    if (this.#unsent === undefined) this.#channel.postMessage(message);
    else this.#unsent.push(message);
  }

  #receive(message: Message): void {
    if (!this.#open.has(this)) return;
    for (const unsent of this.#unsent ?? []) this.#channel.postMessage(unsent);
    this.#unsent = undefined;
    if (this.#events === undefined) this.#beforeStart.push(message);
    else if (message === 'end') this.destroy();
    else if (typeof message === 'number') {
      const wasFull = this.#sentBytes >= highWaterBytes;
      this.#sentBytes -= message;
      if (wasFull && this.#sentBytes < highWaterBytes) this.#events.onDrain();
    } else {
      this.#readBytes += message.length;
      if (this.#readBytes >= highWaterBytes / 4) {
        this.#send(this.#readBytes);
        this.#readBytes = 0;
      }
      this.#events.onData(Buffer.from(message.buffer));
    }
  }
}
