import { randomUUID } from 'node:crypto';
import { bucketKey, currentKey } from '../../../../backend/engine/rows/row_keys.ts';
import { messageOf } from '../../../../base/text/error_causes.ts';
import type { ArchiveStore } from '../../../../s3db/backup/archive/archive_store.ts';
import { isUrl } from '../../../../server/config/archive.ts';
import type { DatabaseAdmin } from '../../../../server/database/database_admin.ts';
import { readRow } from './rows.ts';

/**
 * Returns whether an archive is in a bucket of the store itself. Its key may work only below its prefix, so it can't ask for
 * the bucket's ID as replication does. Instead, this writes a file and looks for its row.
 */
export async function isInOwnBucket(
  database: DatabaseAdmin,
  store: ArchiveStore,
  report: (line: string) => void,
): Promise<boolean> {
  if (!isUrl(store.location)) return false;
  const [, bucket = '', ...folders] = new URL(store.location).pathname.split('/');
  if ((await readRow(database, { table: 'buckets', key: bucketKey(bucket) })) === undefined) return false;
  const name = `${randomUUID()}.probe`;
  await store.put(name, new Uint8Array(0));
  const key = currentKey(bucket, [...folders, name].join('/'));
  const row = await readRow(database, { table: 'objects', key }).finally(() =>
    // A key that may not delete still makes a good archive.
    store
      .delete(name)
      .catch((error: unknown) => report(`warning: could not delete ${name}: ${messageOf(error)}`)),
  );
  return row !== undefined;
}
