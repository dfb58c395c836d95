import { hasCode } from '../../base/system_errors.ts';
import { element, root } from '../../s3/xml/write.ts';
import type { ArchiveReader } from './archive_reader.ts';
import { contentMd5, type BucketClient } from '../../s3/client/bucket_client.ts';
import { ArchiveError, TransferError } from './errors.ts';
import { KeyImport, withoutEncryption } from './key_import.ts';
import { hasObjectLock, inForce } from './locks.ts';
import type { Progress } from './progress.ts';
import { describeVersion } from './records.ts';
import { listVersions, readVersioning } from './versions.ts';

interface Import {
  readonly client: BucketClient;
  readonly progress: Progress;
  /** Whether objects are encrypted as the bucket says, and not as they were in the source. */
  readonly defaultEncryption: boolean;
  /** Whether retention and legal holds are left out. */
  readonly withoutLocks: boolean;
}

/** Adds the versions of an archive that a bucket lacks. Creates the bucket if it is missing. */
export async function importBucket(
  reader: ArchiveReader,
  { client, progress, defaultEncryption, withoutLocks }: Import,
): Promise<void> {
  const start = await reader.start();
  if (start.left_out !== undefined) progress.report(`not in the archive: ${start.left_out.join(', ')}`);
  if (start.versioned && start.object_lock === undefined)
    progress.report(
      "the archive doesn't say whether the bucket had object lock, so retention and legal holds may be missing",
    );
  const versioned = await prepareBucket(client, {
    versioning: start.versioned,
    objectLock: start.object_lock === true && !withoutLocks,
  });
  // If the key may not ask, the write of a locked version will tell.
  const takesLocks = versioned && (await hasObjectLock(client)) !== false;
  let current: KeyImport | undefined;
  const finishKey = async (): Promise<void> => {
    if (current === undefined || !(await current.finish())) return;
    progress.report(`${JSON.stringify(current.key)} has newer versions in the bucket than in the archive`);
  };
  for await (const version of reader.versions()) {
    const label = describeVersion(version);
    if (version.type === 'skipped') {
      progress.problem(`${label} is missing in the archive: ${version.reason}`);
      continue;
    }
    // Without versioning, either would destroy an object.
    if (!start.versioned && (version.type === 'delete_marker' || version.key === current?.key)) {
      throw new ArchiveError(`the archive is of a bucket without versioning, but has a history for ${label}`);
    }
    if (version.key !== current?.key) {
      await finishKey();
      current = new KeyImport(client, { key: version.key, versioned });
    }
    const lock = version.type === 'object' && !withoutLocks ? inForce(version.lock, Date.now()) : undefined;
    const outcome = await current.add(
      version.type === 'object'
        ? {
            ...version,
            headers: defaultEncryption ? withoutEncryption(version.headers) : version.headers,
            lock: takesLocks ? lock : undefined,
          }
        : version,
    );
    if (outcome === 'conflict') {
      progress.problem(`${label} is not imported: the bucket has something else under that key`);
      continue;
    }
    progress.counts[outcome === 'imported' ? 'versions' : 'present']++;
    if (outcome === 'less locked')
      progress.problem(
        `${label} is in the bucket already, but without the retention or legal hold of the archive`,
      );
    else if (lock !== undefined && !takesLocks)
      progress.problem(`${label} lacks its retention or legal hold: the bucket has no object lock`);
  }
  await finishKey();
}

/** Resolves with whether the bucket has, or once had, versioning. */
async function prepareBucket(
  client: BucketClient,
  needs: { readonly versioning: boolean; readonly objectLock: boolean },
): Promise<boolean> {
  const status = await readVersioning(client).catch(async (error: unknown) => {
    if (!hasCode(error, 'NoSuchBucket')) throw error;
    const headers = needs.objectLock ? { 'x-amz-bucket-object-lock-enabled': 'true' } : {};
    await client.send({ method: 'PUT', headers });
    return readVersioning(client);
  });
  if (!needs.versioning || status === 'Enabled') return status !== undefined;
  // Versioning can't be taken back, so for a bucket that is in use, its owner decides.
  if ((await listVersions(client).next()).done !== true) {
    throw new TransferError(
      `the archive has versions: enable versioning for bucket ${client.bucket}, or import into a new one`,
    );
  }
  const body = Buffer.from(root('VersioningConfiguration', element('Status', 'Enabled')));
  const headers = contentMd5(body);
  await client.retrying(() => client.send({ method: 'PUT', query: { versioning: '' }, headers, body }));
  return true;
}
