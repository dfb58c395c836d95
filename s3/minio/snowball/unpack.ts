/** Stores each file of a "snowball" tar as an object. Files before a failure stay stored, as in MinIO. */
import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import { Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { checkSize } from '../../../backend/engine/content/ingest.ts';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { errorTable, isRefusal, refusedArgument, S3Error } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { emptyReply, type Reply } from '../../http/reply.ts';
import { describesObject, storeEntry } from '../../operations/objects/store_entry.ts';
import { writeChecksum } from '../../request/checksums.ts';
import { decodeHeaderText } from '../../request/header_text.ts';
import { maxPutBytes, objectBody } from '../../request/object_body.ts';
import { quoted } from '../../request/object_headers.ts';
import { objectMarks } from '../../request/object_marks.ts';
import { decompressed } from './decompress.ts';
import { tarEntries, type TarEntry } from './tar_entries.ts';

const option = 'x-amz-meta-minio-snowball-';
const metadataRecord = 'minio.metadata.';
/** Small files are held in memory, and are written together so that they share their syncs. */
const smallBytes = 64 * 1024;
const smallAtOnce = 16;
/** Other types, such as links, are no objects. */
const storedTypes = /^(?:(?:Old|Contiguous|Sparse)?File|Directory|(?:Character|Block)Device|FIFO)$/;

export async function unpackArchive(call: Call): Promise<Reply> {
  const { backend } = call.services;
  const { authorize } = await objectMarks(call, { preconditions: undefined });
  const request = { bucket: call.bucket, authorize, signal: call.signal };
  const body = objectBody(call);
  if (call.payload.kind === 'unsigned' && body.contentMd5 === undefined && body.checksum === undefined) {
    await backend.headBucket(request);
    const md5 = createHash('md5');
    await storeAll(
      call,
      copied(body.stream, (piece) => md5.update(piece)),
    );
    return emptyReply(200, { etag: quoted(md5.digest('hex')) });
  }
  // Signatures and digests are verified at the body's end, and no object may be replaced before that.
  await using staged = await backend.stageContent({ ...request, body });
  await storeAll(call, copied(staged.read()));
  const headers = { etag: quoted(staged.etag) };
  writeChecksum(staged.checksum, headers);
  return emptyReply(200, headers);
}

/** Yields copies, because files outlive the pooled chunks in which they came. */
async function* copied(
  source: AsyncIterable<Uint8Array>,
  see?: (piece: Buffer) => void,
): AsyncGenerator<Buffer> {
  for await (const chunk of source) {
    const piece = Buffer.from(chunk);
    bufferPool.sent(chunk);
    see?.(piece);
    yield piece;
  }
}

/** Yields the tar. A tiny body can expand without end, so it gets the limit of one PUT, and lets other requests run. */
async function* tarOf(call: Call, body: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const { access, signal } = call;
  const maxBytes = maxPutBytes(call);
  let sizeBytes = 0;
  for await (const piece of decompressed(body, (stream) => access.rates?.pace(stream) ?? stream)) {
    sizeBytes += piece.length;
    checkSize(sizeBytes, maxBytes);
    yield Buffer.from(piece.buffer, piece.byteOffset, piece.length);
    await nextTurn();
    signal.throwIfAborted();
  }
}

async function storeAll(call: Call, body: AsyncIterable<Buffer>): Promise<void> {
  const isOn = (name: string): boolean => call.headers.get(option + name)?.toLowerCase() === 'true';
  const prefix = decodeHeaderText(call.headers.get(`${option}prefix`) ?? '');
  let skipped: { count: number; readonly key: string; readonly code: string } | undefined;
  const store = async ([key, entry]: readonly [string, TarEntry]): Promise<void> => {
    try {
      if (entry.path.split('/').includes('..'))
        throw refusedArgument('key', "A name in the archive contains '..'.");
      await storeEntry(call, {
        key,
        headers: headersOf(entry),
        body: { stream: entry.body, sizeBytes: entry.sizeBytes },
      });
    } catch (error) {
      if (!isOn('ignore-errors') || !isRefusal(error) || errorTable[error.code].status >= 500) throw error;
      (skipped ??= { count: 0, key, code: error.code }).count += 1;
    }
  };
  const waiting = new Map<string, TarEntry>();
  const flush = async (): Promise<void> => {
    await mapConcurrently([...waiting], smallAtOnce, store);
    waiting.clear();
  };
  for await (const entry of tarEntries(tarOf(call, body))) {
    const isFolder = entry.type === 'Directory';
    if (
      !storedTypes.test(entry.type) ||
      (isFolder && isOn('ignore-dirs')) ||
      posix.join('/', entry.path) === '/'
    )
      continue;
    const key = posix.join('/', prefix, entry.path, isFolder ? '/' : '').slice(1);
    // If a key repeats in the archive, store the earlier file first, so that the later one replaces it.
    if (waiting.has(key) || waiting.size >= smallAtOnce) await flush();
    if (entry.sizeBytes > smallBytes) await store([key, entry]);
    else
      waiting.set(key, { ...entry, body: Readable.from([Buffer.concat(await Array.fromAsync(entry.body))]) });
  }
  await flush();
  if (skipped !== undefined)
    call.services.logger.warn(
      { requestId: call.requestId, bucket: call.bucket, ...skipped },
      'files of an archive were refused, and the client asked to ignore that',
    );
}

function headersOf({ type, records }: TarEntry): [string, string][] {
  const refuse = (what: string): never => {
    throw new S3Error('NotImplemented', `s3d doesn't unpack files with ${what}.`);
  };
  if (type === 'SparseFile') refuse('holes');
  return [...records].flatMap(([record, bytes]): [string, string][] => {
    const value = decodeHeaderText(bytes.toString('latin1'));
    if (record.startsWith('GNU.sparse.')) refuse('holes');
    if (record === 'minio.versionId' && value !== '') refuse('a version ID');
    if (!record.startsWith(metadataRecord)) return [];
    const name = record.slice(metadataRecord.length).toLowerCase();
    if (describesObject(name) || name === 'x-amz-storage-class') return [[name, value]];
    return /^x-(?:amz|minio)-/.test(name) ? refuse(name) : [];
  });
}
