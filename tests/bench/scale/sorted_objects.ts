import { randomBytes, randomFillSync } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { currentKey, versionKey } from '../../../backend/engine/rows/row_keys.ts';
import { encodeContent, encodeVersion, type BucketRow } from '../../../backend/engine/rows/rows.ts';
import type { Operation } from '../../../s3db/database.ts';
import { openBytesLevel, toLevelOperation } from '../../../s3db/tables/level_tables.ts';
import { cpuMsOf } from './figures.ts';

const rowsPerBatch = 5000;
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
  const contentId = randomBytes(32);
  const withNewId = (template: Uint8Array): (() => Buffer) => {
    const at = Buffer.from(template).indexOf(contentId);
    return () => randomFillSync(Buffer.from(template), at, contentId.length);
  };
  const metadata = { system: { contentType: 'application/octet-stream' }, user: {} };
  const content = withNewId(encodeContent({ sizeBytes: 1, locator: contentId, metadata }));
  const { id: bucketId, owner } = bucket;
  const fields = { versionId: 'null', mtimeMs, sizeBytes: 1, etag: '0'.repeat(32), storageClass: 'STANDARD' };
  const version = withNewId(encodeVersion({ ...fields, bucketId, contentId, owner }));
  const kinds = [
    (i: number) => {
      const key = randomBytes(32);
      key.writeUIntBE(i, 0, 6);
      return { table: 'objects', key, value: content() };
    },
    (i: number) => ({ table: 'objects', key: currentKey(bucket.name, objectName(i)), value: version() }),
    (i: number) => ({
      table: 'versions',
      key: versionKey(bucket.name, { key: objectName(i), mtimeMs }),
      value: version(),
    }),
  ];
  for (const rowOf of kinds) {
    for (let from = 0; from < objects; from += rowsPerBatch) {
      const length = Math.min(rowsPerBatch, objects - from);
      yield Array.from({ length }, (_, at) => ({ type: 'put', ...rowOf(from + at) }));
    }
  }
}

/** Writes the batches into a closed Level database, and lets LevelDB finish its compactions. */
export async function fillLevel(directory: string, batches: Iterable<Operation[]>): Promise<void> {
  const level = await openBytesLevel(directory, { writeBufferBytes: 2 * 1024 * 1024 });
  for (const batch of batches) await level.batch(batch.map(toLevelOperation), { sync: false });
  while ((await cpuMsOf(() => sleep(200))) > 10);
  await level.close();
}
