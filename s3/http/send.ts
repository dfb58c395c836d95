import type { ServerResponse } from 'node:http';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { type PaceLimits, PacedWait } from './pace.ts';
import type { Reply, ReplyStream } from './reply.ts';

/** The client disconnected, or was disconnected because it read too slowly. So no error can be sent to it. */
export class ClientGoneError extends Error {
  override readonly name = 'ClientGoneError';
}

/**
 * Writes a reply to a node:http response and waits until the last byte was passed to the socket. Headers are sent with
 * the first chunk, so a stream that fails at once can still be answered with an error.
 * @throws ClientGoneError, and any error of the stream. `headersSent` tells whether an error can still be sent.
 */
export async function writeReply(
  outgoing: ServerResponse,
  reply: Reply,
  options: {
    readonly head: boolean;
    readonly pace: PaceLimits;
    /** Whether to end the response. If false, the caller must end it; a response with a stream is ended in any case. */
    readonly end: boolean;
    /** Called when the first chunk of a stream is ready to be sent. */
    readonly onFirstChunk?: () => void;
    /** Called with the number of body bytes so far, also if the reply can't be finished. */
    readonly onSent: (bytes: number) => void;
  },
): Promise<void> {
  const { body } = reply;
  if (body !== undefined && typeof body !== 'string') {
    await writeStream(outgoing, reply, { ...options, stream: body });
    return;
  }
  checkOpen(outgoing);
  const text = options.head ? undefined : body;
  const sizeBytes = text === undefined ? 0 : Buffer.byteLength(text);
  if (mustTellLength(reply, options.head)) reply.headers['content-length'] = String(sizeBytes);
  outgoing.writeHead(reply.status, reply.headers);
  if (options.end) outgoing.end(text);
  else if (text !== undefined) outgoing.write(text);
  else outgoing.flushHeaders();
  options.onSent(sizeBytes);
}

/** Returns whether to set Content-Length. HTTP forbids it for some statuses, and for HEAD the reply already has it. */
function mustTellLength(reply: Reply, head: boolean): boolean {
  return !head && reply.status !== 204 && reply.status !== 304;
}

async function writeStream(
  outgoing: ServerResponse,
  reply: Reply,
  options: {
    readonly stream: ReplyStream;
    readonly pace: PaceLimits;
    readonly onFirstChunk?: () => void;
    readonly onSent: (bytes: number) => void;
  },
): Promise<void> {
  const { sizeBytes } = options.stream;
  if (sizeBytes !== undefined) reply.headers['content-length'] = String(sizeBytes);
  const iterator = options.stream.stream[Symbol.asyncIterator]();
  const drain = new Drain(outgoing, options.pace);
  let sentBytes = 0;
  let finished = false;
  try {
    checkOpen(outgoing);
    let result = await iterator.next();
    options.onFirstChunk?.();
    while (result.done !== true) {
      const chunk = result.value;
      if (sizeBytes !== undefined && sentBytes + chunk.length === sizeBytes) {
        await mustEnd(iterator);
        // A small object is sent together with its headers.
        if (!outgoing.headersSent) outgoing.writeHead(reply.status, reply.headers);
        sentBytes += chunk.length;
        finished = true;
        outgoing.end(chunk, whenSent(outgoing, chunk));
        break;
      }
      if (!outgoing.headersSent) outgoing.writeHead(reply.status, reply.headers);
      sentBytes += chunk.length;
      if (sizeBytes !== undefined && sentBytes > sizeBytes) {
        throw new Error(`The body is longer than the announced ${sizeBytes} bytes.`);
      }
      drain.progress(chunk.length);
      // Nothing is read ahead: the socket's buffer in the kernel keeps the client busy meanwhile.
      if (!write(outgoing, chunk)) await drain.wait();
      result = await iterator.next();
    }
    if (!finished) {
      if (sizeBytes !== undefined && sentBytes !== sizeBytes) {
        throw new Error(`The body ended after ${sentBytes} of ${sizeBytes} bytes.`);
      }
      finished = true;
      if (!outgoing.headersSent) outgoing.writeHead(reply.status, reply.headers);
      outgoing.end();
    }
  } finally {
    options.onSent(sentBytes);
    drain.release();
    if (!finished) await iterator.return?.();
  }
}

/**
 * Writes a chunk, and returns whether the response has room for more. If the system takes all of it at once, its memory
 * returns at once too. The next block is then read into the same memory, which is still in the processor's cache.
 */
function write(outgoing: ServerResponse, chunk: Uint8Array): boolean {
  const { socket } = outgoing;
  let release: (() => void) | undefined = whenSent(outgoing, chunk);
  // Without this, node:http would keep the chunk until the next tick.
  socket?.cork();
  const hasRoom = outgoing.write(chunk, () => release?.());
  socket?.uncork();
  if (socket?.writable !== true || outgoing.writableLength > 0) return hasRoom;
  release();
  release = undefined;
  return true;
}

/** Returns a callback for the write of a chunk, which lets its memory be used again. */
function whenSent({ socket }: ServerResponse, chunk: Uint8Array): () => void {
  return () => {
    // A socket that was destroyed may call back before the system has let go of the bytes.
    if (socket?.destroyed === false) bufferPool.sent(chunk);
  };
}

function checkOpen(outgoing: ServerResponse): void {
  if (outgoing.destroyed) throw new ClientGoneError('The client closed the connection.');
}

/**
 * Checks that the stream ends after the announced bytes. This runs before the last chunk is sent, so that the stream's
 * own final checks can still fail the answer.
 */
async function mustEnd(iterator: AsyncIterator<Uint8Array>): Promise<void> {
  for (let result = await iterator.next(); result.done !== true; result = await iterator.next()) {
    if (result.value.length > 0) throw new Error('The body is longer than the announced size.');
  }
}

/** Waits for a response's buffer to empty, with a time limit. */
class Drain {
  readonly #outgoing: ServerResponse;
  readonly #client: PacedWait;

  constructor(outgoing: ServerResponse, pace: PaceLimits) {
    this.#outgoing = outgoing;
    this.#client = new PacedWait(pace);
    outgoing.on('drain', this.#client.wake).on('close', this.#client.wake);
  }

  progress(bytes: number): void {
    this.#client.progress(bytes);
  }

  async wait(): Promise<void> {
    checkOpen(this.#outgoing);
    if (!(await this.#client.wait())) throw new ClientGoneError('The client reads too slowly.');
    checkOpen(this.#outgoing);
  }

  release(): void {
    this.#client.release();
    this.#outgoing.off('drain', this.#client.wake).off('close', this.#client.wake);
  }
}
