/** Carries the first host's reads of MinIO's disks over connections of the exchange. README.md has the protocol. */
import { once } from 'node:events';
import type { Socket } from 'node:net';

/** Returns the bytes of the answer to a request, or undefined if this host lets nobody read. */
export type AnswerRead = (request: Uint8Array) => AsyncIterable<Uint8Array> | undefined;

const lengthBytes = 4;
const maxRequestBytes = 1024 ** 2;
/** More than the largest read of a file. */
const maxPieceBytes = 80 * 1024 ** 2;
/** Time after which the answering host closes a connection on which nothing moves. */
const idleMs = 60_000;
/** The same for the asking host. It is shorter, so that no request meets a connection that is being closed. */
const silenceMs = 30_000;
const maxConnections = 16;
const maxWaiting = 100_000;
const turnMs = 120_000;

/** Answers the requests of an authenticated connection, one after the other, until it ends. */
export async function answerReads(socket: Socket, answer: AnswerRead): Promise<void> {
  socket.setNoDelay().setTimeout(idleMs, () => socket.destroy());
  const closed = new AbortController();
  socket.once('close', () => closed.abort());
  for await (const request of piecesOf(socket, maxRequestBytes)) {
    const pieces = answer(request);
    if (pieces === undefined) return;
    for await (const piece of pieces)
      if (piece.length > 0 && !writePiece(socket, piece)) await once(socket, 'drain', closed);
    writePiece(socket, new Uint8Array());
  }
}

interface Connection {
  readonly socket: Socket;
  readonly pieces: AsyncGenerator<Buffer>;
}

/** The connections to one host. Each carries one request at a time. */
export class ReadPool implements Disposable {
  readonly #connect: () => Promise<Socket>;
  readonly #idle: Connection[] = [];
  readonly #waiting = new Set<() => void>();
  #busy = 0;
  #isClosed = false;

  /** @param connect returns an authenticated connection */
  constructor(connect: () => Promise<Socket>) {
    this.#connect = connect;
  }

  /** Yields the bytes of the answer. */
  async *send(request: Uint8Array): AsyncGenerator<Uint8Array> {
    await this.#turn();
    let connection: Connection | undefined;
    let isWhole = false;
    try {
      connection = await this.#take();
      writePiece(connection.socket, request);
      for (;;) {
        const next = await connection.pieces.next();
        if (next.done === true) throw new Error('connection closed');
        if (next.value.length === 0) break;
        yield next.value;
      }
      isWhole = true;
    } finally {
      if (connection !== undefined && isWhole && !this.#isClosed) this.#idle.push(connection);
      else connection?.socket.destroy();
      const [next] = this.#waiting;
      if (next === undefined) this.#busy -= 1;
      else next();
    }
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const { socket } of this.#idle.splice(0)) socket.destroy();
  }

  async #turn(): Promise<void> {
    if (this.#busy < maxConnections) {
      this.#busy += 1;
      return;
    }
    if (this.#waiting.size >= maxWaiting) throw new Error(`${maxWaiting} reads are waiting`);
    await new Promise<void>((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#waiting.delete(begin);
        reject(new Error(`no connection was free for ${turnMs} ms`));
      }, turnMs);
      const begin = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(begin);
        resolve();
      };
      this.#waiting.add(begin);
    });
  }

  async #take(): Promise<Connection> {
    if (this.#isClosed) throw new Error('the reading has ended');
    for (let idle = this.#idle.pop(); idle !== undefined; idle = this.#idle.pop())
      if (!idle.socket.destroyed) return idle;
    const socket = await this.#connect();
    socket.setNoDelay().setTimeout(silenceMs, () => socket.destroy(new Error('timeout')));
    return { socket, pieces: piecesOf(socket, maxPieceBytes) };
  }
}

function writePiece(socket: Socket, piece: Uint8Array): boolean {
  const length = Buffer.alloc(lengthBytes);
  length.writeUInt32LE(piece.length);
  return socket.write(Buffer.concat([length, piece]));
}

async function* piecesOf(socket: Socket, maxBytes: number): AsyncGenerator<Buffer> {
  let chunks: Buffer[] = [];
  let [have, wanted] = [0, lengthBytes];
  for await (const chunk of socket as AsyncIterable<Buffer>) {
    chunks.push(chunk);
    if ((have += chunk.length) < wanted) continue;
    let bytes = Buffer.concat(chunks);
    for (;;) {
      wanted = lengthBytes + (bytes.length < lengthBytes ? 0 : bytes.readUInt32LE());
      if (wanted > lengthBytes + maxBytes) throw new Error(`a message has more than ${maxBytes} bytes`);
      if (bytes.length < wanted) break;
      yield bytes.subarray(lengthBytes, wanted);
      bytes = bytes.subarray(wanted);
    }
    [chunks, have] = [[bytes], bytes.length];
  }
}
