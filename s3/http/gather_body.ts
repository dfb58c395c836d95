import type { Readable } from 'node:stream';
import { endOfTurn } from '../../base/async/end_of_turn.ts';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';

/** Size from which the pieces that have arrived are passed on without waiting for more. */
const chunkBytes = 240 * 1024;

/**
 * Joins the pieces of a request's body that arrive in one turn of the event loop into chunks, which the buffer pool lends.
 * Behind TLS, the HTTP parser pushes 16 KiB at a time. Each piece would cost the stream and all its readers a step, and
 * leave garbage.
 * @returns the stream's new `push`, and a function that passes on the pieces at once
 */
export function gatherBody(incoming: Readable): {
  readonly push: (piece: Buffer | null) => boolean;
  readonly flush: () => void;
} {
  const push = incoming.push.bind(incoming);
  let pieces: Buffer[] = [];
  let heldBytes = 0;
  let hasRoom = true;
  const flush = (): void => {
    const [first] = pieces;
    if (first === undefined) return;
    const chunk = pieces.length === 1 ? first : joined(pieces, heldBytes);
    pieces = [];
    heldBytes = 0;
    hasRoom = push(chunk);
  };
  const gather = (piece: Buffer | null): boolean => {
    if (piece === null) {
      flush();
      return push(null);
    }
    if (pieces.length === 0) void endOfTurn().then(flush);
    pieces.push(piece);
    heldBytes += piece.length;
    // The parser stops reading at false, and goes on only when the stream asks for more than it has been given.
    if (heldBytes < chunkBytes && incoming.readableLength + heldBytes < incoming.readableHighWaterMark)
      return true;
    flush();
    return hasRoom;
  };
  incoming.push = gather;
  return { push: gather, flush };
}

function joined(pieces: readonly Buffer[], lengthBytes: number): Uint8Array {
  // Some readers don't return their chunks, and the garbage collector frees private memory much sooner.
  const chunk = bufferPool.takePrivate(lengthBytes);
  let filled = 0;
  for (const piece of pieces) {
    chunk.set(piece, filled);
    filled += piece.length;
    // Freed at once, its memory is still in the processor's cache for a later piece.
    bufferPool.freeForeign(piece);
  }
  return bufferPool.lend(chunk);
}
