import { resolve } from 'node:path';
import { hasCode } from '../../base/system_errors.ts';
import { readPemFile, TextEncodingError } from '../../base/files/text_file.ts';
import { ArchiveFiles } from '../../s3db/backup/archive/archive_files.ts';
import type { ArchiveStore } from '../../s3db/backup/archive/archive_store.ts';
import { DirectoryStore } from '../../s3db/backup/archive/directory_store.ts';
import { loadClusterSecret } from '../../server/certificates/cluster_secret.ts';
import { isArchiveTarget, isUrl } from '../../server/config/archive.ts';
import type { Config } from '../../server/config/config.ts';
import { UsageError } from '../../server/errors.ts';

/**
 * Opens the archive that the arguments name, or else that of the config. Changes nothing.
 * @throws UsageError
 */
export async function openStore(config: Config, args: readonly string[]): Promise<ArchiveStore> {
  const [target = config.archive.target, surplus] = args;
  if (target === undefined || surplus !== undefined) {
    throw new UsageError(
      `admin db: one directory or bucket expected, here or as [archive] target in ${config.file}`,
    );
  }
  // The message doesn't repeat the target, which may have a password in it.
  if (!isArchiveTarget(target)) {
    throw new UsageError('admin db: expected a directory, or a bucket as https://HOST/BUCKET/PREFIX');
  }
  if (isUrl(target)) return openBucket(config, new URL(target));
  return new DirectoryStore(args.length > 0 ? resolve(target) : resolve(config.base_path, target));
}

/** Like `openStore`, for reading and writing the files of the config's cluster. */
export async function openFiles(config: Config, args: readonly string[]): Promise<ArchiveFiles> {
  const store = await openStore(config, args);
  return new ArchiveFiles(store, (await loadClusterSecret(config.cluster.secret_file)).clusterId);
}

async function openBucket(config: Config, url: URL): Promise<ArchiveStore> {
  const {
    access_key_id: accessKeyId,
    secret_access_key: secretAccessKey,
    region = config.region,
  } = config.archive;
  if (accessKeyId === undefined || secretAccessKey === undefined) {
    throw new UsageError(`${config.file}: archive: a bucket needs access_key_id and secret_access_key`);
  }
  const BucketStore = await import('./bucket_store.ts').then((module) => module.BucketStore);
  return new BucketStore(url, { region, accessKeyId, secretAccessKey, ca: await readAuthority(config) });
}

async function readAuthority(config: Config): Promise<string | undefined> {
  if (config.archive.ca_file === undefined) return undefined;
  const file = resolve(config.base_path, config.archive.ca_file);
  try {
    return await readPemFile(file);
  } catch (error) {
    if (error instanceof TextEncodingError) throw new UsageError(error.message);
    if (hasCode(error, 'ENOENT'))
      throw new UsageError(`${config.file}: archive.ca_file: there is no ${file}`);
    throw error;
  }
}
