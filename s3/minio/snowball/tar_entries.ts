/** Reads a tar as a stream. The reader of the package `tar` drops the PAX records in which MinIO's clients send metadata. */
import { Header } from 'tar';
import { ByteReader } from '../../../backend/minio_disks/byte_reader.ts';
import { UnreadableError } from '../../../backend/minio_disks/errors.ts';
import { strictUtf8 } from '../../../base/text/strict_utf8.ts';
import { S3Error } from '../../errors.ts';

const blockBytes = 512;
const pieceBytes = 256 * 1024;
/** Limit for the PAX records and the long names of one entry together. */
const maxRecordsBytes = 64 * 1024;

export interface TarEntry {
  readonly path: string;
  readonly type: Header['type'];
  readonly sizeBytes: number;
  readonly records: ReadonlyMap<string, Buffer>;
  /** Valid until the next entry is requested, which skips what wasn't read. */
  readonly body: AsyncIterable<Buffer>;
}

/** @throws S3Error BadRequest, also from a body */
export async function* tarEntries(source: AsyncIterable<Buffer>): AsyncGenerator<TarEntry> {
  await using reader = new ByteReader(source);
  let [records, recordsBytes, leftBytes] = [new Map<string, Buffer>(), 0, 0];
  async function* unread(): AsyncGenerator<Buffer> {
    while (leftBytes > 0) {
      const piece = await reader.take(Math.min(leftBytes, pieceBytes)).catch(refuseDamage);
      leftBytes -= piece.length;
      yield piece;
    }
  }
  try {
    // minio-go writes no blocks of zeros at the end.
    while ((await reader.peek(1)).length > 0) {
      const header = headerOf(await reader.take(blockBytes));
      if (header.nullBlock) break;
      const { type } = header;
      let sizeBytes = sizeOf(String(header.size));
      if (/^(?:(?:Old)?ExtendedHeader|NextFileHasLong)/.test(type)) {
        recordsBytes += sizeBytes;
        if (recordsBytes > maxRecordsBytes) throw invalid('an entry has too much metadata');
        const bytes = await reader.take(sizeBytes);
        if (type === 'NextFileHasLongPath')
          records.set('path', bytes.at(-1) === 0 ? bytes.subarray(0, -1) : bytes);
        else if (type !== 'NextFileHasLongLinkpath') readRecords(bytes, records);
      } else {
        const [longPath, longSize] = [records.get('path'), records.get('size')];
        const path = longPath === undefined ? header.path : strictUtf8(longPath);
        // Two such names could become the same key.
        if (path === undefined || (longPath === undefined && path.includes('\ufffd')))
          throw invalid('a name is not UTF-8');
        if (longSize !== undefined) sizeBytes = sizeOf(longSize.toString('latin1'));
        leftBytes = sizeBytes;
        const body = unread();
        // `Header` takes a file for a directory if its shortened name happens to end with a slash.
        yield {
          path,
          type:
            type === 'Directory' && !path.endsWith('/') && header.path?.endsWith('/') === true
              ? 'File'
              : type,
          sizeBytes,
          records,
          body,
        };
        await body.return(undefined);
        for await (const _skipped of unread());
        [records, recordsBytes] = [new Map<string, Buffer>(), 0];
      }
      await reader.take((blockBytes - (sizeBytes % blockBytes)) % blockBytes);
    }
    if (recordsBytes > 0) throw invalid('its content is cut short');
    for await (const rest of reader.rest())
      if (rest.some((byte) => byte !== 0)) throw invalid('data follows its end');
  } catch (error) {
    refuseDamage(error);
  }
}

function headerOf(block: Buffer): Header {
  let header: Header;
  try {
    header = new Header(block);
  } catch {
    throw invalid('a header has an invalid number');
  }
  if (!header.cksumValid && !header.nullBlock) throw invalid('a header has a wrong checksum');
  return header;
}

function sizeOf(text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw invalid('an entry has an invalid size');
  return Number(text);
}

/** A record is `LENGTH NAME=VALUE` and a line end. The length counts all of it. */
function readRecords(bytes: Buffer, records: Map<string, Buffer>): void {
  for (let at = 0; at < bytes.length;) {
    const [start = ''] = /^\d{1,6} /.exec(bytes.toString('latin1', at, at + 7)) ?? [];
    const end = at + Number(start);
    const record = bytes.subarray(at + start.length, end);
    const equals = record.indexOf('=');
    if (equals < 1 || bytes[end - 1] !== 0x0a) throw invalid('a PAX record is invalid');
    records.set(record.toString('latin1', 0, equals), record.subarray(equals + 1, -1));
    at = end;
  }
}

function refuseDamage(error: unknown): never {
  const isOfZlib = error instanceof Error && 'code' in error && /^(?:Z|ZSTD)_/.test(String(error.code));
  throw isOfZlib || error instanceof UnreadableError ? invalid(error.message) : error;
}

function invalid(why: string): S3Error {
  return new S3Error('BadRequest', `The archive can't be unpacked: ${why}.`);
}
