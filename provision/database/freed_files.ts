import { findFreedSince, movePrefixes, readMove } from '../../backend/migration/disks/before_freeing.ts';
import { bytesEqual, startsWith } from '../../s3db/key_bytes.ts';
import { putOf } from '../../s3db/state/backup_file.ts';
import type { Config } from '../../server/config/config.ts';
import { readBackup } from './backup.ts';
import { minioPaths } from '../../server/config/minio_disks.ts';

/**
 * Returns warnings if the backup needs files of MinIO that are gone.
 * @throws as `readBackup`
 */
export async function warningsOfFreedFiles(file: string, config: Config): Promise<readonly string[]> {
  // These are a few rows for each bucket.
  const items: { readonly key: Uint8Array; readonly value: Uint8Array }[] = [];
  await readBackup(file, (rows) => {
    for (const row of rows) {
      const { table, key } = putOf(row);
      // The copies don't keep the frames of the file in memory.
      if (table === 'state' && movePrefixes.some((prefix) => startsWith(key, prefix)))
        items.push({ key: Buffer.from(key), value: Buffer.from(row[1]) });
    }
  });
  const move = await readMove({
    get: async (_, key) => items.find((item) => bytesEqual(item.key, key))?.value,
    scan: async ({ prefix }) => ({
      items: items.filter(({ key }) => startsWith(key, prefix)),
      prefixes: [],
      truncated: false,
    }),
  });
  return (await findFreedSince(move, { paths: minioPaths(config) })).warnings;
}
