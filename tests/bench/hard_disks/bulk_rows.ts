/** Adds many objects to a stopped store by writing their rows into each replica, since PUTs would take hours. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { glob } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { writeInline } from '../../../backend/distributed/inline_content.ts';
import { decodeBucket, type BucketRow } from '../../../backend/engine/rows/bucket_row.ts';
import { encodeContent } from '../../../backend/engine/rows/content_row.ts';
import { bucketKey, currentKey, versionKey } from '../../../backend/engine/rows/row_keys.ts';
import { encodeVersion } from '../../../backend/engine/rows/version_row.ts';
import type { Operation } from '../../../s3db/database.ts';
import { getRow, openBytesLevel } from '../../../s3db/tables/level_tables.ts';
import { fillLevel, objectName } from '../scale/sorted_objects.ts';
import { bucket, range } from './client.ts';

const rowsPerBatch = 1000;
const prefixBytes = 6;
/** A prime above any number of objects. Multiplying by it scatters neighbouring keys over the content IDs. */
const scatter = 67_867_979;
/** The content lies in its row, because a start would find shards missing that were never written. */
const content = Buffer.from('a few bytes');
const metadata = { system: { contentType: 'application/octet-stream' }, user: {} };

/** Returns the ETag of an object, without quotes. Each has its own, so that a HEAD can be checked. */
export function etagOf(i: number): string {
  return hashOf(i).toString('hex', 0, 16);
}

/**
 * Writes the objects, whose keys are those of `objectName`. Each kind of row comes in the order of its keys, so LevelDB
 * ends up as after a full compaction. A store that has grown by requests needs more reads than this one.
 */
export async function addObjects(disks: readonly string[], count: number): Promise<void> {
  assert(count < scatter, `there can be at most ${scatter - 1} objects`);
  const replicas = await Array.fromAsync(glob(disks.map((disk) => join(disk, '.s3d.sys/db/state-*'))));
  const bucketRow = await readBucket(replicas[0] ?? assert.fail('the disks have no replica of the metadata'));
  const template = await contentRowOf(hashOf(-1));
  const mtimeMs = Date.now();
  for (const replica of replicas) await fillLevel(replica, rowsOf(bucketRow, { count, template, mtimeMs }));
}

async function readBucket(replica: string): Promise<BucketRow> {
  const level = await openBytesLevel(replica);
  try {
    return decodeBucket(
      (await getRow(level, 'buckets', bucketKey(bucket))) ?? assert.fail('the bucket has no row'),
    );
  } finally {
    await level.close();
  }
}

async function contentRowOf(contentId: Uint8Array): Promise<Buffer> {
  const sizeBytes = content.length;
  const options = { inlineBytes: sizeBytes, sizeBytes, signal: undefined };
  const written = await writeInline(contentId, Readable.from([content]), options);
  assert('locator' in written);
  return Buffer.from(encodeContent({ sizeBytes, locator: written.locator, metadata }));
}

/** Yields the same batches each time, as replicas must have the same rows. */
function* rowsOf(
  { id: bucketId, owner }: BucketRow,
  { count, template, mtimeMs }: { count: number; template: Buffer; mtimeMs: number },
): Generator<Operation[]> {
  const idAt = (position: number): Buffer => {
    const id = hashOf(position);
    id.writeUIntBE(position * Math.floor(2 ** (8 * prefixBytes) / count), 0, prefixBytes);
    return id;
  };
  const idOffset = template.indexOf(hashOf(-1));
  const contentRow = (position: number): Operation => {
    const [key, value] = [idAt(position), Buffer.from(template)];
    key.copy(value, idOffset);
    return { type: 'put', table: 'objects', key, value };
  };
  const fields = {
    bucketId,
    owner,
    mtimeMs,
    versionId: 'null',
    sizeBytes: content.length,
    storageClass: 'STANDARD',
  };
  const version = (i: number): Uint8Array =>
    encodeVersion({ ...fields, contentId: idAt((i * scatter) % count), etag: etagOf(i) });
  const kinds: ((i: number) => Operation)[] = [
    contentRow,
    (i) => ({ type: 'put', table: 'objects', key: currentKey(bucket, objectName(i)), value: version(i) }),
    (i) => ({
      type: 'put',
      table: 'versions',
      key: versionKey(bucket, { key: objectName(i), mtimeMs }),
      value: version(i),
    }),
  ];
  for (const rowOf of kinds)
    for (const from of range(count, rowsPerBatch))
      yield range(Math.min(rowsPerBatch, count - from)).map((at) => rowOf(from + at));
}

function hashOf(i: number): Buffer {
  return hash('sha256', String(i), 'buffer');
}
