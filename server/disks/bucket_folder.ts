import { rmdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { isBucketName } from '../../backend/engine/buckets/bucket_names.ts';
import { hasCode } from '../../base/system_errors.ts';
import type { ThreadContext } from '../process/thread_context.ts';
import { inTime } from './state_copies.ts';
import { hasMinioDisks } from '../config/minio_disks.ts';

/** Removes the empty folders of a deleted bucket from this host's disks, because `s3d server` makes a bucket of each. */
export async function removeBucketFolder(
  { config, roles, logger }: ThreadContext,
  bucket: string,
): Promise<void> {
  // MinIO's own folders stay until they are freed, and no start makes a deleted bucket of them.
  if (hasMinioDisks(config) || !isBucketName(bucket)) return;
  const folders = [config.base_path, ...roles.nodes.map(({ path }) => dirname(path))];
  const disks = folders.filter((folder) => basename(folder) === '.s3d.sys').map((folder) => dirname(folder));
  await Promise.all(
    disks.map((disk) =>
      inTime(disk, rmdir(join(disk, bucket))).catch((error: unknown) => {
        if (!hasCode(error, 'ENOENT', 'ENOTDIR', 'ENOTEMPTY'))
          logger.warn(
            { err: error, bucket },
            'could not remove the folder of a deleted bucket; the next start may make the bucket again',
          );
      }),
    ),
  );
}
