import { Socket, type Server } from 'node:net';

/** One of the threads that listen on the same port. */
export interface PortSharer {
  /** Open connections of each thread, from `connectionCounts`. */
  readonly counts: Int32Array;
  /** Position of this thread in `counts`. */
  readonly position: number;
  /** Whether this thread opens the port. */
  readonly isFirst: boolean;
  /** Moves a connection to another thread, before it returns. That thread gives it to `ConnectionSpread.adopt`. */
  readonly pass: (socket: Socket, to: number) => void;
}

/** Added to the count of a thread while it takes no connections, so that it is never chosen. */
const absent = 2 ** 30;
/** A thread keeps a connection unless it has more than this many times the connections of another one. */
const tolerance = 1.1;
/** Node.js 24 can't move a socket to another thread. */
export const canPass = Object.getOwnPropertySymbols(Socket.prototype).some(
  ({ description }) => description === 'messaging_transfer_symbol',
);

export function connectionCounts(threads: number): Int32Array {
  return new Int32Array(new SharedArrayBuffer(threads * Int32Array.BYTES_PER_ELEMENT)).fill(absent);
}

type Place = Pick<PortSharer, 'counts' | 'position'>;

export function openConnections(counts: Int32Array): number {
  return counts.reduce((sum, count) => sum + (count % absent), 0);
}

export function takesConnections({ counts, position }: Place): boolean {
  return Atomics.load(counts, position) < absent;
}

/** Makes a thread pass all new connections to the others, if Node.js can do that. */
export function passAllOn({ counts, position }: Place): void {
  if (canPass) Atomics.or(counts, position, absent);
}

/**
 * Gives all threads of a port about the same number of connections. The system chooses a thread by a hash of the
 * addresses, so the ten connections of one client often leave a thread idle and give another one half of the work.
 */
export class ConnectionSpread {
  readonly #server: Server;
  readonly #sharer: PortSharer;
  readonly #listeners: readonly ((socket: Socket) => void)[];
  readonly #open = new Set<Socket>();
  #surplus = 0;

  /** Takes the place of the server's present `connection` listeners. */
  constructor(server: Server, sharer: PortSharer) {
    const { counts, position } = sharer;
    this.#server = server;
    this.#sharer = sharer;
    this.#listeners = server.listeners('connection');
    server.once('listening', () => Atomics.sub(counts, position, absent));
    server.removeAllListeners('connection').on('connection', (socket: Socket) => {
      const seen = [...counts];
      const fewest = Math.min(...seen);
      const to = canPass && (seen[position] ?? 0) > fewest * tolerance ? seen.indexOf(fewest) : position;
      Atomics.add(counts, to, 1);
      if (to === position) this.adopt(socket);
      else sharer.pass(socket, to);
    });
  }

  /** Serves a connection that is already counted for this thread. */
  adopt(socket: Socket): void {
    this.#open.add(socket);
    socket.once('close', () => {
      this.#open.delete(socket);
      Atomics.sub(this.#sharer.counts, this.#sharer.position, 1);
    });
    if (this.#server.listening) for (const listener of this.#listeners) listener.call(this.#server, socket);
    else socket.destroy();
  }

  /** Counts the connections that this thread has beyond its share, after another thread has come. */
  rebalance(): void {
    const { counts } = this.#sharer;
    const share = Math.ceil(openConnections(counts) / counts.filter((count) => count < absent).length);
    this.#surplus = takesConnections(this.#sharer) ? this.#open.size - share : Infinity;
  }

  /** Returns whether an answer is to end its connection. One in use can't move, but the client's next one can. */
  sheds(): boolean {
    return this.#surplus > 0 && --this.#surplus >= 0;
  }

  /** Resolves when all connections have ended. The server itself waits only for those that it has accepted. */
  async close(): Promise<void> {
    Atomics.or(this.#sharer.counts, this.#sharer.position, absent);
    await Promise.all([...this.#open].map((socket) => new Promise((end) => socket.once('close', end))));
  }
}
