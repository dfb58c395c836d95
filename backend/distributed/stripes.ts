import assert from 'node:assert/strict';

/**
 * Sizes of the stripes and blocks of one content. Stored in its locator and never changed. FORMAT.md describes the
 * layout.
 */
export interface Geometry {
  readonly sizeBytes: number;
  readonly data: number;
  readonly parity: number;
  /** Length of a block, except in the last stripe. */
  readonly blockSizeBytes: number;
}

const usualBlockBytes = 256 * 1024;
const bigBlockBytes = 512 * 1024;
/** Content of at least this size uses big blocks. */
const bigContentBytes = 64 * 1024 * 1024;
/** Maximum number of content bytes per stripe. It limits the memory of one request if K is large. */
const maxStripeBytes = 8 * 1024 * 1024;
const blockStepBytes = 4096;
/** A shard has fewer than 2^20 blocks, so huge content gets larger ones than the operator has chosen. */
const plannedStripes = 2 ** 18;
/** Maximum length of a block. A gateway holds one for each slow client, and a read of a single byte checks a whole one. */
const maxBlockBytes = 2 * 1024 * 1024;

/**
 * Returns the block length for content of `sizeBytes` (undefined: unknown) and a code with `data` data blocks.
 * @param wishedBytes content bytes per stripe that the operator has chosen; 0 if none
 */
export function chooseBlockSize(data: number, sizeBytes: number | undefined, wishedBytes = 0): number {
  const shareOf = (bytes: number): number =>
    Math.max(1, Math.floor(bytes / data / blockStepBytes)) * blockStepBytes;
  const usual = sizeBytes !== undefined && sizeBytes >= bigContentBytes ? bigBlockBytes : usualBlockBytes;
  const wished = shareOf(Math.max(wishedBytes, (sizeBytes ?? 0) / plannedStripes));
  return Math.min(shareOf(maxStripeBytes), maxBlockBytes, wishedBytes === 0 ? usual : wished);
}

/** Returns the content bytes per stripe, except for the last stripe. */
export function stripeBytes(geometry: Geometry): number {
  return geometry.data * geometry.blockSizeBytes;
}

/** Returns the number of stripes: 0 for empty content. */
export function stripeCount(geometry: Geometry): number {
  return Math.ceil(geometry.sizeBytes / stripeBytes(geometry));
}

/** Returns the length of each block in the given stripe. */
export function blockLength(geometry: Geometry, stripe: number): number {
  const before = stripe * stripeBytes(geometry);
  assert(stripe >= 0 && before < geometry.sizeBytes, `stripe ${stripe} is past the end`);
  return Math.min(geometry.blockSizeBytes, Math.ceil((geometry.sizeBytes - before) / geometry.data));
}

/** Returns the length of each shard. */
export function shardLength(geometry: Geometry): number {
  const count = stripeCount(geometry);
  return count === 0 ? 0 : (count - 1) * geometry.blockSizeBytes + blockLength(geometry, count - 1);
}

/** Part of a stripe that a range of content covers. */
export interface StripePart {
  readonly stripe: number;
  /** The range within the stripe's content: bytes `from` to `to - 1`. */
  readonly from: number;
  readonly to: number;
  readonly blockBytes: number;
  /** First and last data block that contain bytes of the range. */
  readonly firstBlock: number;
  readonly lastBlock: number;
  /**
   * Bytes needed from each block: `low` to `high - 1`. They are the same for all blocks of the stripe, so that the
   * missing blocks can be reconstructed from the same bytes of any K blocks.
   */
  readonly low: number;
  readonly high: number;
}

/** Returns the part of a stripe that lies in `offset` to `offset + lengthBytes - 1`. The two must overlap. */
export function stripePart(
  geometry: Geometry,
  at: { readonly stripe: number; readonly offset: number; readonly lengthBytes: number },
): StripePart {
  const start = at.stripe * stripeBytes(geometry);
  const blockBytes = blockLength(geometry, at.stripe);
  const end = Math.min(start + stripeBytes(geometry), geometry.sizeBytes);
  const from = Math.max(at.offset - start, 0);
  const to = Math.min(at.offset + at.lengthBytes, end) - start;
  assert(from < to, `stripe ${at.stripe} holds nothing of the range`);
  const firstBlock = Math.floor(from / blockBytes);
  const lastBlock = Math.floor((to - 1) / blockBytes);
  const one = firstBlock === lastBlock;
  // A range over several blocks needs the end of its first block and the start of its last one. Since the same bytes
  // are read from every block, whole blocks are read.
  const low = one ? from - firstBlock * blockBytes : 0;
  const high = one ? to - lastBlock * blockBytes : blockBytes;
  return { stripe: at.stripe, from, to, blockBytes, firstBlock, lastBlock, low, high };
}
