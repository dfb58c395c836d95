import { pairRow, type Pair } from '../../backend/engine/paired_buckets.ts';
import { findFreedSince, movePrefixes, readMove } from '../../backend/migration/disks/before_freeing.ts';
import { bytesEqual, startsWith } from '../../s3db/key_bytes.ts';
import { putOf } from '../../s3db/state/backup_file.ts';
import type { Config } from '../../server/config/config.ts';
import { readBackup } from './backup.ts';
import { minioPaths } from '../../server/config/minio_disks.ts';

/**
 * Returns what the operator must know before a restore: warnings if the backup needs files of MinIO that are gone, and its pair of sites.
 * @throws as `readBackup`
 */
export async function reviewBackup(
  file: string,
  config: Config,
): Promise<{ readonly ofFreedFiles: readonly string[]; readonly pair: Pair | undefined }> {
  const prefixes = [...movePrefixes, pairRow.key];
  // These are a few rows for each bucket.
  const items: { readonly key: Uint8Array; readonly value: Uint8Array }[] = [];
  await readBackup(file, (rows) => {
    for (const row of rows) {
      const { table, key } = putOf(row);
      // The copies don't keep the frames of the file in memory.
      if (table === 'state' && prefixes.some((prefix) => startsWith(key, prefix)))
        items.push({ key: Buffer.from(key), value: Buffer.from(row[1]) });
    }
  });
  const state: Parameters<typeof readMove>[0] = {
    get: async (_, key) => items.find((item) => bytesEqual(item.key, key))?.value,
    scan: async ({ prefix }) => ({
      items: items.filter(({ key }) => startsWith(key, prefix)),
      prefixes: [],
      truncated: false,
    }),
  };
  const { warnings } = await findFreedSince(await readMove(state), { paths: minioPaths(config) });
  return { ofFreedFiles: warnings, pair: await pairRow.read(state) };
}
