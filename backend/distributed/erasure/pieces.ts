import assert from 'node:assert/strict';

import type { Pieces } from './codec.ts';

/** Returns the total length of all pieces. */
export function piecesLength(pieces: Pieces): number {
  let length = 0;
  for (const piece of pieces) length += piece.byteLength;
  return length;
}

/** Returns views of the bytes `from` to `to - 1` of the pieces. */
export function slicePieces(
  pieces: Pieces,
  range: { readonly from: number; readonly to: number },
): Uint8Array[] {
  const views: Uint8Array[] = [];
  let at = 0;
  for (const piece of pieces) {
    const start = Math.max(range.from - at, 0);
    const end = Math.min(range.to - at, piece.byteLength);
    if (start < end) views.push(start === 0 && end === piece.byteLength ? piece : piece.subarray(start, end));
    at += piece.byteLength;
    if (at >= range.to) break;
  }
  return views;
}

/** Reads a block from front to back in slices. After the end of the block, it returns zeros. */
export class PiecesCursor {
  readonly #pieces: Pieces;
  #piece = 0;
  #offset = 0;

  constructor(pieces: Pieces) {
    this.#pieces = pieces;
  }

  /** Returns how many of the next bytes lie in one piece: 0 only at the end of the block. */
  bytesInPiece(): number {
    while (this.#pieces[this.#piece]?.byteLength === this.#offset) {
      this.#piece += 1;
      this.#offset = 0;
    }
    return (this.#pieces[this.#piece]?.byteLength ?? 0) - this.#offset;
  }

  /** Returns a view of the next bytes, at most `bytesInPiece`. */
  take(count: number): Uint8Array {
    const piece = this.#pieces[this.#piece];
    assert(piece !== undefined, 'the block has no more bytes');
    return piece.subarray(this.#offset, (this.#offset += count));
  }

  /** Fills `target` with the next bytes. */
  copyTo(target: Uint8Array): void {
    let done = 0;
    while (done < target.byteLength) {
      const piece = this.#pieces[this.#piece];
      if (piece === undefined) {
        target.fill(0, done);
        return;
      }
      const count = Math.min(target.byteLength - done, piece.byteLength - this.#offset);
      target.set(
        this.#offset === 0 && count === piece.byteLength
          ? piece
          : piece.subarray(this.#offset, this.#offset + count),
        done,
      );
      done += count;
      this.#offset += count;
      if (this.#offset === piece.byteLength) {
        this.#piece += 1;
        this.#offset = 0;
      }
    }
  }
}

/** Returns whether the pieces, padded with zeros, are equal to `bytes`. */
export function piecesEqual(pieces: Pieces, bytes: Uint8Array): boolean {
  assert(piecesLength(pieces) <= bytes.byteLength, 'a block is longer than the block length of its stripe');
  let at = 0;
  for (const piece of pieces) {
    if (Buffer.compare(piece, bytes.subarray(at, at + piece.byteLength)) !== 0) return false;
    at += piece.byteLength;
  }
  return bytes.subarray(at).every((byte) => byte === 0);
}
