import { given } from '../../../base/given.ts';
import type { Operation } from '../../../s3db/database.ts';
import type { Bucket, ForeignVersion } from '../../backend.ts';
import { defaultRetentionAt } from '../../object_lock_configuration.ts';
import { isPaired } from '../../replication_configuration.ts';
import { isProbe, meetsTerms, requireTerms } from '../paired_buckets.ts';
import { refuse, type EngineContext } from '../context.ts';
import { timeOfVersionId } from '../ids.ts';
import { rowUnchanged, type ReadRow } from '../read_bucket.ts';
import { compareVersions, versionKey } from '../rows/row_keys.ts';
import { encodeBucket } from '../rows/bucket_row.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { storedAt } from '../store_time.ts';
import { makeGarbage, putVersion, type NewHead, type VersionFields } from './version_change.ts';
import { headAbove, putHead, rewriteVersion } from './heads.ts';
import { liftVersion } from './late_versions.ts';
import { sharedAcl } from './acl_writes.ts';
import { stampChanges } from './attributes.ts';
import { admitReplica } from './deleted_versions.ts';
import { requireLockOf } from './object_lock.ts';
import { replaceAsOriginal } from './replaced_versions.ts';
import { queueNew } from './replication_queue.ts';
import { placeInSecond } from './rounded_times.ts';
import { headOf, readNamed, readNull, readRow, unchanged, type Target } from './targets.ts';
import { isOwnId, isPossibleId } from './version_ids.ts';
import { NULL_VERSION, versioningOf } from './versioning.ts';

/** Every later version of the key gets a later time, so a replica from a wrong clock would spoil them all. */
const maxAheadMs = 24 * 3_600_000;
const maxTimeMs = Date.UTC(9999, 11, 31);
const maxSequence = 2 ** 32 - 1;

/**
 * Returns the operations that put a version of another store at its place in the key's history.
 * @throws the errors of `checkForeign` and `admitReplica`
 */
export async function insertVersion(
  context: EngineContext,
  target: Target,
  { foreign, fields }: { readonly foreign: ForeignVersion; readonly fields: VersionFields },
): Promise<NewHead> {
  const linked = await checkForeign(context, target, foreign);
  const admitted = foreign.kind === 'replica' ? await admitReplica(context, target, foreign) : undefined;
  const isWithdrawn = foreign.original?.withdrawn !== undefined;
  const placed = isWithdrawn ? foreign : await placeInSecond(context, target, foreign);
  const change =
    linked === undefined
      ? await insert(context, target, { foreign: placed, fields })
      : fill(context, target, { linked, fields });
  const more = await foreign.rows?.();
  return {
    ...change,
    conditions: [
      ...unchanged(target),
      ...change.conditions,
      ...(admitted?.conditions ?? []),
      ...(more?.conditions ?? []),
    ],
    operations: [...change.operations, ...(admitted?.operations ?? []), ...(more?.operations ?? [])],
  };
}

/**
 * Checks that the key can take the version. For the kind `content`, returns the version that waits for its bytes.
 * @throws BackendError VersionAlreadyExists, NoSuchVersion, InvalidArgument, InvalidRequest, ServiceUnavailable,
 * SiteSettingsDiffer
 */
export async function checkForeign(
  context: EngineContext,
  target: Target,
  foreign: ForeignVersion,
): Promise<ReadRow<VersionRow> | undefined> {
  const { versionId, kind } = foreign;
  checkIdentity(foreign, kind === 'replica' ? context.clock() + maxAheadMs : maxTimeMs);
  const bucket = target.bucket.row;
  if (versionId !== NULL_VERSION && versioningOf(bucket) === 'Never') refuseUnversioned();
  if (foreign.lock !== undefined) requireLockOf(bucket);
  await context.requireFormat(foreign.original?.withdrawn === undefined ? 3 : 13);
  const found = await readExisting(context, target, versionId);
  const details = { Key: target.key, VersionId: versionId };
  if (found === undefined) {
    if (kind === 'content') refuse('NoSuchVersion', 'The specified version does not exist.', details);
  } else if (kind !== 'content' || found.row.isAtSource !== true) {
    refuse('VersionAlreadyExists', 'The key already has a version with this ID.', details);
  }
  // A restored site concludes from `SiteSettingsDiffer` that the version wasn't deleted here, so that is checked first.
  const terms = foreign.original?.terms;
  if (isProbe(terms) && !meetsTerms(bucket, terms)) await admitReplica(context, target, foreign);
  requireTerms(bucket, terms);
  return found;
}

/** @throws BackendError InvalidArgument */
export function checkIdentity(
  { versionId, mtimeMs, sequence = 0, etag = '' }: Omit<ForeignVersion, 'kind'>,
  latestMs = maxTimeMs,
): void {
  const isUpTo = (value: number, max: number): boolean =>
    Number.isInteger(value) && value >= 0 && value <= max;
  const checks = {
    'ID must have 1 to 1,024 visible ASCII characters': isPossibleId(versionId),
    'time is before 1970 or too far in the future': isUpTo(mtimeMs, latestMs),
    'sequence must be an unsigned 32-bit number': isUpTo(sequence, maxSequence),
    'ETag must have at most 256 visible ASCII characters, and no quote': /^[\x21\x23-\x7e]{0,256}$/.test(
      etag,
    ),
  };
  for (const [rule, holds] of Object.entries(checks)) {
    if (!holds) refuse('InvalidArgument', `The version's ${rule}.`);
  }
}

async function readExisting(
  context: EngineContext,
  target: Target,
  versionId: string,
): Promise<ReadRow<VersionRow> | undefined> {
  if (headOf(target) === undefined) return undefined;
  const name = { bucket: target.bucket.row.name, key: target.key, versionId };
  return versionId === NULL_VERSION ? readNull(context, name, target) : readNamed(context, name);
}

function rowOf(
  context: EngineContext,
  target: Target,
  { foreign, fields }: { readonly foreign: ForeignVersion; readonly fields: VersionFields },
): VersionRow {
  const { versionId, mtimeMs, sequence = 0, kind } = foreign;
  const bucket = target.bucket.row;
  if (fields.deleteMarker === true && versioningOf(bucket) === 'Never') refuseUnversioned();
  // A version that this store could have written itself needs no tie-breaker and no entry in the index of IDs.
  const isPlain =
    sequence === 0 &&
    (versionId === NULL_VERSION || timeOfVersionId(versionId) === mtimeMs) &&
    mtimeMs > (headOf(target)?.row.mtimeMs ?? -1);
  const nowMs = Math.floor(context.clock());
  const { storedMs } = storedAt(context, nowMs);
  const row: VersionRow = {
    ...fields,
    ...(fields.deleteMarker === true
      ? {}
      : given({ etag: foreign.etag, lock: foreign.lock, changedMs: foreign.changedMs })),
    bucketId: bucket.id,
    versionId,
    mtimeMs,
    // The version has the same age by both clocks.
    ...(storedMs === undefined ? {} : { storedMs: Math.max(0, storedMs - (nowMs - mtimeMs)) }),
    ...(isPlain ? {} : { sequence }),
    ...(kind === 'replica' ? { replication: 'REPLICA' } : {}),
    // The sender chooses the version's time, so an undo must not go by it.
    ...(kind === 'replica' && bucket.undo !== undefined ? { placedMs: nowMs } : {}),
    // A migration or a third store can bring a version again that a client has deleted.
    ...(foreign.original === undefined && isPaired(bucket) ? { revivedMs: nowMs } : {}),
    ...(kind === 'import' || foreign.isImported === true ? { isImported: true } : {}),
  };
  if (foreign.original !== undefined) {
    const { owner, acl, aclWrites, withdrawn, uncoveredMs, revivedMs } = foreign.original;
    return sharedAcl({ ...row, owner, ...given({ acl, aclWrites, withdrawn, uncoveredMs, revivedMs }) });
  }
  // An imported version may be older than its bucket's default retention, which then never applied to it.
  if (kind !== 'replica' || fields.deleteMarker === true) return row;
  return withDefaultRetention(row, bucket, Math.max(nowMs, storedMs ?? 0));
}

/** The sender chooses a replica's dates. So the default counts from the arrival, and replaces a retention that has ended. */
function withDefaultRetention(row: VersionRow, bucket: Bucket, arrivalMs: number): VersionRow {
  const own = row.lock?.retention;
  const retention = defaultRetentionAt(bucket, arrivalMs);
  if (retention === undefined || (own !== undefined && own.untilMs > arrivalMs)) return row;
  const locked = { ...row, lock: { ...row.lock, retention } };
  // The default just outranks the ended retention, which the sender repeats with each change of the version.
  return (own && stampChanges(locked, { before: row, nowMs: 0 })) ?? locked;
}

async function insert(
  context: EngineContext,
  target: Target,
  version: { readonly foreign: ForeignVersion; readonly fields: VersionFields },
): Promise<NewHead> {
  const { kind, original } = version.foreign;
  const replacement = await replaceAsOriginal(context, target, version.foreign);
  const made = { ...rowOf(context, target, version), ...replacement.fields };
  // Replicas aren't passed on, so no loop can form. Only the other site of a pair gets those of a third store.
  const isSent = kind !== 'replica' || (original === undefined && isPaired(target.bucket.row));
  const { row, operations: entries } = isSent
    ? queueNew(context, target, made)
    : { row: made, operations: [] };
  // A row key without a tie-breaker sorts before all others of its millisecond, so such a version gets one now.
  const tied = await readPlainAt(context, target, row.mtimeMs);
  const head = headAfter(headOf(target)?.row, { row, tied: tied?.row });
  return liftVersion(context, target, {
    row,
    head,
    growth: { bytes: row.sizeBytes, versions: row.deleteMarker === true ? 0 : 1 },
    conditions: [
      ...replacement.conditions,
      ...(tied === undefined ? [] : [rowUnchanged('versions', tied.key, tied)]),
    ],
    operations: [
      ...replacement.operations,
      ...(tied === undefined
        ? []
        : [
            { type: 'delete', table: 'versions', key: tied.key } as const,
            ...putVersion(target, { ...tied.row, sequence: 0 }),
          ]),
      ...putVersion(target, row),
      ...putHead(target, head),
      ...entries,
      ...(isOwnId(row.versionId) ? [] : allowForeignIds(target)),
    ],
  });
}

async function readPlainAt(
  context: EngineContext,
  target: Target,
  mtimeMs: number,
): Promise<ReadRow<VersionRow> | undefined> {
  if (mtimeMs > (headOf(target)?.row.mtimeMs ?? -1)) return undefined;
  const key = versionKey(target.bucket.row.name, { key: target.key, mtimeMs });
  return readRow(context, { table: 'versions', key });
}

function headAfter(
  before: VersionRow | undefined,
  { row, tied }: { readonly row: VersionRow; readonly tied: VersionRow | undefined },
): VersionRow {
  if (before === undefined) return row;
  let head = before;
  if (tied?.versionId === head.versionId) head = { ...head, sequence: 0 };
  else if (tied?.versionId === NULL_VERSION) head = { ...head, nullSequence: 0 };
  if (compareVersions(row, head) > 0) return headAbove(row, head);
  return {
    ...head,
    ...(row.versionId === NULL_VERSION
      ? given({ nullMtimeMs: row.mtimeMs, nullSequence: row.sequence })
      : {}),
    insertions: (head.insertions ?? 0) + 1,
  };
}

function allowForeignIds({ bucket }: Target): Operation[] {
  if (bucket.row.hasForeignIds === true) return [];
  const value = encodeBucket({ ...bucket.row, hasForeignIds: true });
  return [{ type: 'put', table: 'buckets', key: bucket.key, value }];
}

/** Gives its bytes to a version that was read from its source. Clients may have changed its tags, ACL and lock. */
function fill(
  context: EngineContext,
  target: Target,
  { linked, fields }: { readonly linked: ReadRow<VersionRow>; readonly fields: VersionFields },
): NewHead {
  const { isAtSource: _, ...kept } = linked.row;
  if (fields.deleteMarker === true || fields.sizeBytes !== kept.sizeBytes) {
    refuse('InvalidRequest', `The version has ${kept.sizeBytes} bytes, but ${fields.sizeBytes} were copied.`);
  }
  const row = { ...kept, contentId: fields.contentId, ...given({ checksum: fields.checksum }) };
  const { head, operations } = rewriteVersion(target, row);
  return {
    row,
    head,
    growth: { bytes: 0, versions: 0 },
    conditions: [rowUnchanged('versions', linked.key, linked)],
    operations: [...operations, makeGarbage(context, kept.contentId)],
  };
}

function refuseUnversioned(): never {
  return refuse('InvalidRequest', 'The bucket needs versioning for the versions of another store.');
}
