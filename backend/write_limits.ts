import type { Dialect } from '../base/dialect/dialect.ts';

/** S3's size limit for one PUT and for one part. */
export const maxSinglePutBytes = 5 * 1024 ** 3;
/** A shard has fewer than 2^20 blocks. With one data shard, blocks of 256 KiB hold twice this much. */
export const maxLargeWriteBytes = 128 * 1024 ** 3;

/**
 * Returns the size limit for one PUT, part or copy.
 * @param isForeign whether another store has accepted the content already. It must be able to arrive in either dialect.
 */
export function maxWriteBytes(dialect: Dialect, isForeign = false): number {
  return dialect.largeWrites || isForeign ? maxLargeWriteBytes : maxSinglePutBytes;
}
