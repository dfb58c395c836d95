import { RequestError } from '../../s3/client/errors.ts';
import { hasCode } from '../../base/system_errors.ts';
import { given } from '../../base/given.ts';
import { ArchiveWriter } from './archive_writer.ts';
import type { BucketClient } from '../../s3/client/bucket_client.ts';
import { download, readAttributes } from './download.ts';
import { TransferError } from './errors.ts';
import type { ExportOutput } from './export_output.ts';
import { leftOutOf } from './left_out.ts';
import { hasObjectLock, mayReadLock, lockOf } from './locks.ts';
import type { Progress } from './progress.ts';
import { archiveFormat, describeVersion } from './records.ts';
import { listVersions, oldestFirst, type ListedVersion } from './versions.ts';

const checkpointEveryMs = 1000;

interface Export {
  readonly client: BucketClient;
  readonly progress: Progress;
  /** Whether the bucket has, or once had, versioning. */
  readonly versioned: boolean;
}

/** Writes all versions of a bucket to an archive: by key, and the oldest first. */
export async function exportBucket(output: ExportOutput, options: Export): Promise<void> {
  const { client, progress, versioned } = options;
  const { resumed } = output;
  const writer = new ArchiveWriter(output.write, resumed?.writer);
  const objectLock = versioned && (await hasObjectLock(client));
  const leftOut = await leftOutOf(client);
  progress.report(`not in the archive: ${leftOut.join(', ')}`);
  if (objectLock === undefined)
    progress.report(
      'this key may not read whether the bucket has object lock, so retention and legal holds may be missing',
    );
  if (resumed === undefined) {
    const started = new Date().toISOString();
    await writer.record({
      type: 'start',
      format: archiveFormat,
      bucket: client.bucket,
      versioned,
      started,
      ...given({ object_lock: objectLock }),
      left_out: leftOut,
    });
  } else {
    if (resumed.versioned !== versioned) throw versioningChanged();
    Object.assign(progress.counts, resumed.counts);
    progress.report(`resuming after key ${JSON.stringify(resumed.afterKey)}`);
  }
  let afterKey = resumed?.afterKey;
  let savedMs = -Infinity;
  for await (const version of oldestFirst(listVersions(client, { afterKey }))) {
    if (!versioned && version.versionId !== 'null') throw versioningChanged();
    if (
      afterKey !== undefined &&
      version.key !== afterKey &&
      performance.now() - savedMs >= checkpointEveryMs
    ) {
      await output.save?.({ afterKey, versioned, writer: writer.state, counts: progress.counts });
      savedMs = performance.now();
    }
    await exportVersion(version, { ...options, writer, objectLock });
    afterKey = version.key;
  }
  await writer.end();
}

async function exportVersion(
  version: ListedVersion,
  {
    client,
    progress,
    versioned,
    writer,
    objectLock,
  }: Export & { readonly writer: ArchiveWriter; readonly objectLock: boolean | undefined },
): Promise<void> {
  const { key, isLatest } = version;
  const identity = { key, version_id: version.versionId, last_modified: version.lastModified };
  const label = describeVersion(identity);
  if (version.isDeleteMarker) {
    await writer.record({ type: 'delete_marker', ...identity });
    progress.counts.versions++;
    return;
  }
  const name = { key, versionId: versioned ? version.versionId : undefined };
  const { records } = writer.state;
  try {
    using object = await download(client, name);
    const attributes = await readAttributes(client, { ...name, headers: object.headers });
    const lock = lockOf(object.headers);
    const isLockKnown = objectLock !== true || (await mayReadLock(client, name, lock));
    await writer.object(
      { type: 'object', ...identity, ...attributes, ...given({ lock }) },
      { content: progress.counting(object.content), isLatest },
    );
    progress.counts.versions++;
    if (!isLockKnown)
      progress.problem(`${label} may lack its retention or legal hold: this key may not read them`);
    if ('x-amz-missing-meta' in object.headers)
      progress.problem(`${label} lacks metadata whose names can't be headers`);
  } catch (error) {
    // A version can't be left out once a part of it is written.
    if (!(error instanceof RequestError) || writer.state.records !== records) throw error;
    if (hasCode(error, 'NoSuchKey', 'NoSuchVersion')) {
      progress.report(`${label} was deleted during the export`);
      return;
    }
    // InvalidRequest is the answer for SSE-C without the customer's key.
    if (!hasCode(error, 'InvalidRequest', 'AccessDenied')) throw error;
    await writer.record({ type: 'skipped', ...identity, reason: error.message });
    progress.problem(`${label} is not exported: ${error.message}`);
  }
}

function versioningChanged(): Error {
  return new TransferError(
    "the bucket's versioning changed during the export; start again with another file",
  );
}
