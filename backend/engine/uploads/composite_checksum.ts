import type { Checksum, ChecksumAlgorithm, ChecksumType } from '../../backend.ts';
import type { Checksums } from '../../content/checksums/checksums.ts';
import type { NumberedPart } from './read_parts.ts';

/** Stored part that the client has listed for the final object. */
export type ChosenPart = NumberedPart;

/** Computes the checksum of a multipart object from those of its parts, without reading their content. */
export function checksumOfParts(
  checksums: Checksums,
  object: {
    readonly algorithm: ChecksumAlgorithm;
    readonly type: ChecksumType;
    readonly parts: readonly ChosenPart[];
  },
): Checksum {
  const { algorithm, type, parts } = object;
  if (type === 'FULL_OBJECT') {
    const raw = checksums.combine(
      algorithm,
      parts.map(({ row }) => ({ checksum: row.checksum, lengthBytes: row.sizeBytes })),
    );
    return { algorithm, type, value: Buffer.from(raw).toString('base64') };
  }
  const raw = checksums.compose(
    algorithm,
    parts.map(({ row }) => row.checksum),
  );
  return { algorithm, type, value: `${Buffer.from(raw).toString('base64')}-${parts.length}` };
}
