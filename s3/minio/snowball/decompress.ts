import { pipeline, Readable, type Transform } from 'node:stream';
import { constants, createGunzip, createZstdDecompress } from 'node:zlib';
import { ByteReader } from '../../../backend/minio_disks/byte_reader.ts';
import { decompress } from '../../../backend/minio_disks/s2.ts';
import { S3Error } from '../../errors.ts';

const magicBytes = 10;
/** A window of 16 MiB, as in MinIO. */
const zstdOptions = { params: { [constants.ZSTD_d_windowLogMax]: 24 } };

/**
 * Yields a stream without the compression that its first bytes show.
 * @param pace is applied to what was compressed, because rate limits have seen only its smaller form
 * @throws S3Error NotImplemented; the errors of zlib and of `s2.ts`
 */
export async function* decompressed(
  source: AsyncIterable<Buffer>,
  pace: (stream: AsyncIterable<Uint8Array>) => AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  await using reader = new ByteReader(source);
  const magic = (await reader.peek(magicBytes)).toString('hex');
  const stream = reader.rest();
  if (/^(?:04224d18|425a683.314159265359)/.test(magic))
    throw new S3Error('NotImplemented', "s3d doesn't unpack LZ4 or bzip2. Use gzip, zstd or S2.");
  if (magic.startsWith('1f8b08')) yield* pace(through(stream, createGunzip()));
  else if (/^(?:28b52ffd|5.2a4d18)/.test(magic))
    yield* pace(through(stream, createZstdDecompress(zstdOptions)));
  else if (magic.startsWith('ff060000')) yield* pace(decompress(stream, { start: 0, end: Infinity }));
  else yield* stream;
}

function through(stream: AsyncIterable<Buffer>, transform: Transform): AsyncIterable<Buffer> {
  // Every error destroys the transform, and so reaches its reader.
  return pipeline(Readable.from(stream, { objectMode: false }), transform, () => undefined);
}
