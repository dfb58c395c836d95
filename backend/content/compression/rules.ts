export const compressionAlgorithms = ['zstd', 'gzip', 'snappy', 'lz4'] as const;
export type CompressionAlgorithm = (typeof compressionAlgorithms)[number];

export const defaultLevel = 3;

/** How the frames of some content are compressed. */
export interface Compression {
  readonly algorithm: CompressionAlgorithm;
  readonly level?: number | undefined;
}

/** An algorithm, or none. */
export interface CompressionChoice {
  readonly algorithm: CompressionAlgorithm | 'none';
  /** From 1 to 19 for zstd and from 1 to 9 for gzip. Default: 3. Snappy and LZ4 have no levels. */
  readonly level?: number | undefined;
}

/** Compression for a bucket, for a storage class, or for a storage class in one bucket. */
export interface CompressionRule extends CompressionChoice {
  readonly bucket?: string | undefined;
  readonly storageClass?: string | undefined;
}

/** Compression of new content. The first rule that matches applies; without one, `algorithm` does. */
export interface CompressionOptions extends CompressionChoice {
  readonly rules?: readonly CompressionRule[];
}

/** Bucket and storage class of new content. */
export interface ContentDestination {
  readonly bucket: string;
  readonly storageClass: string;
}

/** Returns the compression of new content. Undefined: it isn't compressed. */
export function chooseCompression(
  options: CompressionOptions,
  { bucket, storageClass }: ContentDestination,
): Compression | undefined {
  const matches = (rule: CompressionRule): boolean =>
    (rule.bucket ?? bucket) === bucket && (rule.storageClass ?? storageClass) === storageClass;
  const { algorithm, level } = options.rules?.find(matches) ?? options;
  return algorithm === 'none' ? undefined : { algorithm, level };
}

/** Returns what the level must be, if it doesn't suit the algorithm. */
export function expectedLevel({ algorithm, level }: CompressionChoice): string | undefined {
  if (level === undefined) return undefined;
  if (algorithm === 'snappy' || algorithm === 'lz4') return `left out, because ${algorithm} has no levels`;
  const highest = algorithm === 'gzip' ? 9 : 19;
  const isValid = Number.isInteger(level) && level >= 1 && level <= highest;
  return isValid ? undefined : `a whole number from 1 to ${highest} for ${algorithm}`;
}
