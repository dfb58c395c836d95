/**
 * Systematic Reed-Solomon code with K data and M parity blocks over GF(2^8): any K of the K + M blocks are enough to
 * compute the others. Blocks 0 to K-1 are data, K to K+M-1 are parity. Byte x of a block depends only on byte x of the
 * others, so the code also works on the same byte range of all blocks. Calls are synchronous and keep no references to
 * their arguments.
 */
export interface Codec {
  readonly data: number;
  readonly parity: number;
  /**
   * Returns the M parity blocks, each `lengthBytes` long, in one buffer that shares its memory with nothing else.
   * Shorter data blocks are padded with zeros.
   */
  encode(data: readonly Pieces[], lengthBytes: number): Uint8Array[];
  /**
   * Returns the blocks with the numbers in `wanted`, in that order, each `lengthBytes` long. They share their memory
   * with nothing else. `present` has one entry for each of the K + M blocks; the first K that are defined are used.
   * @throws RangeError when fewer than K are defined
   */
  reconstruct(present: readonly (Pieces | undefined)[], request: ReconstructRequest): Uint8Array[];
}

/** Block that consists of several pieces in order, so that received chunks need not be copied into one buffer. */
export type Pieces = readonly Uint8Array[];

export interface ReconstructRequest {
  readonly wanted: readonly number[];
  readonly lengthBytes: number;
}

/** Returns a buffer of exactly `sizeBytes` for computed blocks. It shares its memory with nothing else. */
export type Allocate = (sizeBytes: number) => Buffer;

/** Number of data blocks (K) and parity blocks (M) of a code. */
export interface CodeShape {
  readonly data: number;
  readonly parity: number;
}

/** @throws RangeError unless K >= 1, M >= 0 and K + M <= 256 */
export function checkShape(shape: CodeShape): void {
  const { data, parity } = shape;
  if (!Number.isInteger(data) || data < 1)
    throw new RangeError(`data must be an integer of at least 1, not ${data}`);
  if (!Number.isInteger(parity) || parity < 0) {
    throw new RangeError(`parity must be an integer of at least 0, not ${parity}`);
  }
  if (data + parity > 256) {
    throw new RangeError(`data + parity must be at most 256, not ${data} + ${parity}`);
  }
}

/** Returns the number of shards that a write must store. */
export function writeQuorum({ data, parity }: CodeShape): number {
  return data + Math.min(parity, 1);
}

export function shardCount({ data, parity }: CodeShape): number {
  return data + parity;
}

export function isSameCode(a: CodeShape, b: CodeShape): boolean {
  return a.data === b.data && a.parity === b.parity;
}

/** Returns the code as operators write it, such as `4+2`. */
export function codeText({ data, parity }: CodeShape): string {
  return `${data}+${parity}`;
}

/** Reads what `codeText` writes. Undefined for other text, and for an impossible code. */
export function parseCodeText(text: string): CodeShape | undefined {
  const [, data, parity] = /^(\d{1,3}) ?\+ ?(\d{1,3})$/.exec(text) ?? [];
  const code = { data: Number(data), parity: Number(parity) };
  return code.data >= 1 && shardCount(code) <= 256 ? code : undefined;
}

export function usablePercent({ data, parity }: CodeShape): number {
  return Math.round((100 * data) / (data + parity));
}
