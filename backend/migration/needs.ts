/** Decides what a version of the source needs here. What clients did here wins. */
import { refuse } from '../engine/context.ts';
import { compareVersions, versionsOfKey } from '../engine/rows/row_keys.ts';
import { decodeVersion, type VersionRow } from '../engine/rows/version_row.ts';
import { headOf, readHead } from '../engine/versions/targets.ts';
import { NULL_VERSION } from '../engine/versions/versioning.ts';
import { disksRemote } from '../remotes/remote.ts';
import { ROWS } from './rows.ts';
import type { History, SourceVersion } from './source.ts';
import { isSame, readLocal, type Transfer } from './transfer.ts';

/** Replicas of a key's older versions aren't recognized, and arrive as noncurrent duplicates. */
const maxOriginals = 100;

export interface Candidate {
  readonly history: History;
  readonly version: SourceVersion;
  /** Whether clients could use the key before, so that a missing version was written late to the source. */
  readonly isLate: boolean;
}

/** @throws BackendError OperationAborted if only a person can decide */
export async function needOf(
  transfer: Transfer,
  candidate: Candidate,
): Promise<'nothing' | 'import' | 'content' | 'replacement'> {
  const { version, isLate } = candidate;
  const local = await readLocal(transfer, version);
  if (local === 'deleted') return (await isWrittenAgain(transfer, version)) ? refuseConflict() : 'nothing';
  if (local === undefined) {
    if (!isLate && transfer.migration.isContinued !== true) return 'import';
    if (await isOwnReplica(transfer, version)) return 'nothing';
    await checkNothingHidden(transfer, candidate);
    return 'import';
  }
  if (isSame(local, version)) return local.isAtSource === true ? 'content' : 'nothing';
  if (local.isImported !== true) {
    // A client wrote it before the migration was continued.
    const isEqual = local.etag === version.etag && local.sizeBytes === version.sizeBytes;
    return isEqual || version.mtimeMs <= local.mtimeMs ? 'nothing' : refuseConflict();
  }
  if (version.versionId !== NULL_VERSION || version.deleteMarker || version.mtimeMs < local.mtimeMs)
    refuse('OperationAborted', `The source has ${describe(version)}, but here is ${describe(local)}.`);
  await checkNothingHidden(transfer, candidate);
  return 'replacement';
}

/** Returns whether MinIO has run again, and has replaced a `null` version after a client had changed it here. */
export async function isWrittenAgain(
  { context, migration }: Transfer,
  version: SourceVersion,
): Promise<boolean> {
  // The clock of a remote may differ from ours, and a time in the future says nothing.
  if (
    migration.remote !== disksRemote ||
    version.versionId !== NULL_VERSION ||
    version.mtimeMs > context.clock()
  )
    return false;
  return (
    version.mtimeMs > ((await ROWS.tombstone(migration, version).read(context.state))?.wallMs ?? Infinity)
  );
}

export async function newestHere(
  { context, bucket }: Transfer,
  key: string,
): Promise<VersionRow | undefined> {
  return headOf(await readHead(context, { bucket: bucket.name, key }, Promise.resolve(bucket)))?.row;
}

/** Returns whether a rule that the bucket had earlier has sent this version to the source. */
async function isOwnReplica(
  { context, bucket }: Transfer,
  { key, versionId }: SourceVersion,
): Promise<boolean> {
  if (versionId === NULL_VERSION) return false;
  const prefix = versionsOfKey(bucket.name, key);
  const { items } = await context.state.scan({ table: 'versions', prefix, limit: maxOriginals });
  return items
    .flatMap(({ value }) => decodeVersion(value).copies ?? [])
    .some((copy) => copy.destination === bucket.name && copy.versionId === versionId);
}

/** Refuses a late write to the source that would become current above what a client wrote here. */
async function checkNothingHidden(transfer: Transfer, { history, version }: Candidate): Promise<void> {
  const { key } = history;
  const head = await newestHere(transfer, key);
  if (head === undefined || head.isExpiry === true || compareVersions(version, head) < 0) return;
  const { versionId } = head;
  const isListed = versionId !== NULL_VERSION && history.versions.some((one) => one.versionId === versionId);
  const isOfSource = head.isImported === true || isListed;
  if (!isOfSource || (await readLocal(transfer, { key, versionId })) === 'deleted') refuseConflict();
}

function refuseConflict(): never {
  return refuse(
    'OperationAborted',
    'The key was changed here, and later at the source. Write it here again with the content that it should have.',
  );
}

function describe(version: VersionRow | SourceVersion): string {
  const what =
    version.deleteMarker === true
      ? 'a delete marker'
      : `an object of ${version.sizeBytes} bytes with ETag ${version.etag}`;
  return `${what} from ${new Date(version.mtimeMs).toISOString()}`;
}
