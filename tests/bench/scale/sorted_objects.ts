import { randomBytes, randomFillSync } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { currentKey, versionKey } from '../../../backend/engine/rows/row_keys.ts';
import type { BucketRow } from '../../../backend/engine/rows/bucket_row.ts';
import { encodeContent } from '../../../backend/engine/rows/content_row.ts';
import { encodeVersion } from '../../../backend/engine/rows/version_row.ts';
import type { Operation } from '../../../s3db/database.ts';
import { openBytesLevel, toLevelOperation } from '../../../s3db/tables/level_tables.ts';
import { cpuMsOf } from './figures.ts';

const rowsPerBatch = 1000;
const idBytes = 32;
const mtimeMs = Date.now();

export function objectName(i: number): string {
  return `object-${String(i).padStart(9, '0')}`;
}

/** Returns the keys of the rows that a listing reads: those of the object, and of its version. */
export function listedRows(
  bucket: string,
  i: number,
): { readonly table: string; readonly key: Uint8Array }[] {
  const key = objectName(i);
  return [
    { table: 'objects', key: currentKey(bucket, key) },
    { table: 'versions', key: versionKey(bucket, { key, mtimeMs }) },
  ];
}

/**
 * Yields batches with three rows for each object, of the real sizes. Their content IDs don't match, so the objects can only
 * be listed. Each kind of row comes in the order of its keys, which saves LevelDB most compactions.
 */
export function* sortedObjects(
  bucket: Pick<BucketRow, 'id' | 'name' | 'owner'>,
  objects: number,
): Generator<Operation[]> {
  const contentId = randomBytes(idBytes);
  const fillRandomly = randomSource();
  const withNewId = (template: Uint8Array): (() => Buffer) => {
    const at = Buffer.from(template).indexOf(contentId);
    return () => fillRandomly(copyOf(template), at);
  };
  const withName = (template: Uint8Array): ((i: number) => Buffer) => {
    const at = Buffer.from(template).indexOf(objectName(0));
    return (i) => {
      const key = copyOf(template);
      key.write(objectName(i), at, 'latin1');
      return key;
    };
  };
  const keys = {
    current: withName(currentKey(bucket.name, objectName(0))),
    version: withName(versionKey(bucket.name, { key: objectName(0), mtimeMs })),
  };
  const metadata = { system: { contentType: 'application/octet-stream' }, user: {} };
  const content = withNewId(encodeContent({ sizeBytes: 1, locator: contentId, metadata }));
  const { id: bucketId, owner } = bucket;
  const fields = { versionId: 'null', mtimeMs, sizeBytes: 1, etag: '0'.repeat(32), storageClass: 'STANDARD' };
  const version = withNewId(encodeVersion({ ...fields, bucketId, contentId, owner }));
  const kinds: ((i: number) => Operation)[] = [
    (i) => {
      const key = fillRandomly(copyOf(contentId), 0);
      key.writeUIntBE(i, 0, 6);
      return { type: 'put', table: 'objects', key, value: content() };
    },
    (i) => ({ type: 'put', table: 'objects', key: keys.current(i), value: version() }),
    (i) => ({ type: 'put', table: 'versions', key: keys.version(i), value: version() }),
  ];
  for (const rowOf of kinds) {
    for (let from = 0; from < objects; from += rowsPerBatch) {
      const length = Math.min(rowsPerBatch, objects - from);
      yield Array.from({ length }, (_, at) => rowOf(from + at));
    }
  }
}

function copyOf(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafe(bytes.length);
  copy.set(bytes);
  return copy;
}

/** Returns a function that writes a random ID into a buffer. A call of the system's generator for each would be slow. */
function randomSource(): (target: Buffer, at: number) => Buffer {
  const pool = Buffer.alloc(4096 * idBytes);
  let used = pool.length;
  return (target, at) => {
    if (used === pool.length) {
      randomFillSync(pool);
      used = 0;
    }
    used += pool.copy(target, at, used, used + idBytes);
    return target;
  };
}

/** Writes the batches into a closed Level database, and lets LevelDB finish its compactions. */
export async function fillLevel(directory: string, batches: Iterable<Operation[]>): Promise<void> {
  const level = await openBytesLevel(directory, { writeBufferBytes: 2 * 1024 * 1024 });
  for (const batch of batches) await level.batch(batch.map(toLevelOperation), { sync: false });
  while ((await cpuMsOf(() => sleep(200))) > 10);
  await level.close();
}
