/** Checks MinIO's disks before a new store is made beside them. Nothing here writes to them. */
import type { CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { runningMinio } from '../../backend/migration/disks/activity.ts';
import { neededBytes, roomBytes } from '../../backend/migration/disks/room.ts';
import { MinioDisksError, unreadableReasons } from '../../backend/minio_disks/errors.ts';
import type { MinioDisks } from '../../backend/minio_disks/minio_disks.ts';
import type { BucketSurvey, Unreadable } from '../../backend/minio_disks/survey.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { counted } from '../../base/text/counted.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { visibleText } from '../../base/text/visible_text.ts';
import { UsageError } from '../../server/errors.ts';
import type { Reporter } from '../reporter.ts';
import type { VolumeSettings } from './settings.ts';
import { surveyDisks } from './survey.ts';
import { carriedProtections, lostProtections, storedVariables } from '../../iam/minio/stored_config.ts';
import { minioFileName } from '../../server/recovery_file/contents.ts';
import type { SecretFiles } from './store_file.ts';

const progressMs = 10_000;

/**
 * Does nothing unless the folders hold a MinIO, and no store of s3d yet.
 * @returns what the new store must keep of MinIO's stored config
 * @throws UsageError
 */
export async function checkMinioDisks(
  { masterKey, accepts }: VolumeSettings,
  { paths, code }: { readonly paths: readonly string[]; readonly code: CodeShape },
  say: Reporter['note'],
): Promise<SecretFiles | undefined> {
  const found = await surveyDisks(paths);
  if (!found.some(({ hasMinio }) => hasMinio) || found.some(({ file }) => file?.isFounded === true))
    return undefined;
  const running = await runningMinio(paths);
  if (running !== undefined)
    throw refusal(`MinIO is running on these disks, as process ${running}; stop it first`);
  const { MinioDisks } = await import('../../backend/minio_disks/minio_disks.ts');
  try {
    const disks = await MinioDisks.open(paths, { kmsKey: masterKey && `${masterKey.id}:${masterKey.key}` });
    say("found MinIO's disks; checking what they hold");
    const total = disks.paths.length + disks.missingDisks;
    if (paths.length < total && !accepts.missingDisks)
      throw refusal(
        `MinIO has ${total} disks, but the line names only ${paths.length}`,
        'name them all, with an empty folder in place of a dead one, or set S3D_ACCEPT_MISSING_DISKS=on',
      );
    // The store would lie in their mount points too. It outlives only one of these being covered by its disk.
    if (Math.min(disks.missingDisks, disks.unused.length) > 1 && !accepts.missingDisks)
      throw refusal(
        `${disks.missingDisks} of MinIO's disks are missing:`,
        ...disks.unused.map((line) => `  ${line}`),
        'mount them first, because later they would hide what s3d has written into these folders',
        'if the folders are new disks, set S3D_ACCEPT_MISSING_DISKS=on',
      );
    for (const line of disks.unused) say(`warning: ${line}, so it counts as a missing disk`);
    const { buckets, unreadable } = await surveyAloud(disks, say);
    const sum = (field: 'versions' | 'bytes'): number => buckets.reduce((all, one) => all + one[field], 0);
    say(
      `MinIO has ${counted(buckets.length, 'bucket')} with ${counted(sum('versions'), 'version')} and ${readableBytes(sum('bytes'))}`,
    );
    const losses = [...unreadable.flatMap(lossLines), ...(await lostUsers(disks))];
    if (losses.length > 0 && !accepts.unreadable)
      throw refusal(
        "not all on MinIO's disks can be read:",
        ...losses,
        'to start without these, set S3D_ACCEPT_UNREADABLE=on',
      );
    for (const line of losses) say(`warning: not moved in: ${line}`);
    const overhead = paths.length === 1 ? 1 : (code.data + code.parity) / code.data;
    const fittingBytes = await roomBytes({ folders: paths, overhead });
    const warning = checkRoom(buckets, { fittingBytes, isAccepted: accepts.noRoom });
    if (warning !== undefined) say(`warning: ${warning}`);
    return await keptSettings(disks, accepts);
  } catch (error) {
    if (!(error instanceof MinioDisksError || error instanceof RemoteError)) throw error;
    const kind = error instanceof RemoteError && error.isTransient ? 'unavailable' : 'config';
    throw new UsageError(visibleText(error.message), { cause: error, kind });
  }
}

async function keptSettings(
  disks: MinioDisks,
  accepts: VolumeSettings['accepts'],
): Promise<SecretFiles | undefined> {
  const objects = { read: (key: string) => disks.readSystemObject(key) };
  try {
    const lost = await lostProtections(objects, carriedProtections);
    if (lost.length > 0 && !accepts.lostSettings)
      throw refusal(
        ...lost,
        'the store may be less safe without these; to start anyway, set S3D_ACCEPT_LOST_SETTINGS=on',
      );
    const variables = await storedVariables(objects);
    return Object.keys(variables).length === 0 ? undefined : { [minioFileName]: JSON.stringify(variables) };
  } catch (error) {
    if (!(error instanceof RemoteError) || error.isTransient) throw error;
    // The move reports a config that can't be read.
    if (accepts.unreadable) return undefined;
    throw refusal(
      `MinIO's config can't be read: ${error.message}`,
      'to start without it, set S3D_ACCEPT_UNREADABLE=on',
    );
  }
}

async function surveyAloud(disks: MinioDisks, say: Reporter['note']): ReturnType<MinioDisks['survey']> {
  let current: BucketSurvey | undefined;
  const timer = setInterval(() => {
    if (current !== undefined)
      say(`checking bucket ${current.name}: ${counted(current.versions, 'version')} so far`);
  }, progressMs);
  try {
    return await disks.survey({ onBucket: (counts) => (current = counts) });
  } finally {
    clearInterval(timer);
  }
}

function lossLines({ reason, count, examples }: Unreadable): string[] {
  return [
    `${counted(count, 'version')} ${count === 1 ? 'is' : 'are'} ${unreadableReasons[reason]}`,
    ...examples.map(({ bucket, key, message }) => `  ${JSON.stringify(`${bucket}/${key}`)}: ${message}`),
    ...(count > examples.length ? [`  and ${count - examples.length} more`] : []),
  ];
}

/** The start imports the users only once, so a missing key must show before that. */
async function lostUsers(disks: MinioDisks): Promise<string[]> {
  const { readStoredUsers } = await import('../../iam/minio/stored_users.ts');
  try {
    await readStoredUsers({
      list: (prefix) => disks.listSystemObjects(prefix),
      read: (key) => disks.readSystemObject(key),
    });
    return [];
  } catch (error) {
    if (error instanceof RemoteError && error.isTransient) throw error;
    return [`all users, groups and policies: ${messageOf(error)}`];
  }
}

/** Returns a warning if not all buckets fit. */
function checkRoom(
  buckets: readonly BucketSurvey[],
  { fittingBytes, isAccepted }: { readonly fittingBytes: number; readonly isAccepted: boolean },
): string | undefined {
  const needs = buckets.map(neededBytes).filter((bytes) => bytes > 0);
  const allBytes = needs.reduce((sum, bytes) => sum + bytes, 0);
  if (allBytes <= fittingBytes) return undefined;
  const problem = `the copies need ${readableBytes(allBytes)}, but the disks have room for ${readableBytes(fittingBytes)}`;
  if (needs.some((bytes) => bytes <= fittingBytes))
    return `${problem}; all buckets are served, and each is copied when 's3d admin migrate free' has made room for it`;
  if (isAccepted) return `${problem}; all buckets are served, but none is copied until you add space`;

  throw refusal(
    `${problem}, which is too little for any bucket`,
    "add space, or set S3D_ACCEPT_NO_ROOM=on to serve the objects from MinIO's files meanwhile",
  );
}

function refusal(...lines: readonly string[]): UsageError {
  return new UsageError([...lines.map(visibleText), 'nothing was changed'].join('\n'));
}
