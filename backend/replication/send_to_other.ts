import { isDeepStrictEqual } from 'node:util';
import { given } from '../../base/given.ts';
import { compareVersions } from '../engine/rows/row_keys.ts';
import { inForce } from '../engine/versions/object_lock.ts';
import { someVersions } from '../engine/versions/late_versions.ts';
import { copyOn } from '../engine/versions/replication_queue.ts';
import { NULL_VERSION } from '../engine/versions/versioning.ts';
import { ruleFor } from '../replication_configuration.ts';
import {
  confirmVersioning,
  ConflictError,
  differingAttributes,
  findCopy,
  isIntact,
  lookAt,
  lostCopy,
  unfit,
  type Subject,
} from './destination.ts';
import { historyHere, queueVersions } from './local_versions.ts';
import { topOf } from './newer_side.ts';
import { isMisfiled, obstacleTo } from './unfit_keys.ts';
import { md5Of, readSection, upload, type Transfer } from './upload.ts';

/**
 * Brings a version to a store that makes its own IDs, and puts every write on top of the key's history. Returns the ID
 * of the copy.
 */
export async function sendToOther(transfer: Transfer): Promise<string> {
  const { route, row, entry } = transfer;
  const known = copyOn(route, row)?.versionId;
  if (known === undefined && !entry.isRepeat && (await hasOriginal(transfer)))
    return updateCopy(transfer, row.versionId);
  const obstacle = known === row.versionId ? undefined : await obstacleTo(transfer);
  if (obstacle !== undefined) throw unkept(obstacle);
  const copyId = await (known === undefined ? putOnTop(transfer) : updateCopy(transfer, known));
  if (await isMisfiled(transfer, copyId))
    throw unkept("the destination doesn't list the copy under this key");
  return copyId;
}

function unkept(reason: string): ConflictError {
  return new ConflictError(`${reason}; use another key, or leave this one out of the rules`);
}

/** Writes a copy, unless an unrecorded one is there. */
async function putOnTop(transfer: Transfer): Promise<string> {
  const { context, route, key, row, entry } = transfer;
  const { topId, isNewerThere, candidates } = await topOf(transfer, entry);
  for (const { versionId } of candidates) {
    if (!(await isCopy(transfer, versionId))) continue;
    // Within one second, the times don't tell whether the version above it is newer than the one here.
    if (versionId !== topId && !isNewerThere) {
      const [newest] = await someVersions(context, { bucket: route.bucket, key });
      if (newest?.row.versionId === row.versionId) throw newerThere(transfer, topId);
    }
    // An earlier attempt found versioning switched off for the key, which may have changed.
    const isUnversioned = versionId === NULL_VERSION && versionId === topId && entry.sentAbove !== undefined;
    return isUnversioned ? writeAbove(transfer, topId) : updateCopy(transfer, versionId);
  }
  if (isNewerThere) throw newerThere(transfer, topId);
  return writeAbove(transfer, topId);
}

function newerThere({ route }: Transfer, topId: string): ConflictError {
  return new ConflictError(
    `the destination has a newer version (${topId}) that this store doesn't know; copy it here, ` +
      `or hide it with 's3d admin replication compare ${route.bucket} -mend -force'`,
  );
}

async function writeAbove(transfer: Transfer, topId: string): Promise<string> {
  if (topId !== '') await confirmVersioning(transfer);
  await requeueNewest(transfer, topId);
  await transfer.remember({ sentAbove: topId });
  const copyId = (await createCopy(transfer)) ?? ((await topOf(transfer)).topId || NULL_VERSION);
  if (copyId === NULL_VERSION && transfer.row.sizeBytes > 0)
    throw unfit('the destination keeps no versions of this key; enable versioning for all keys there');
  return copyId;
}

async function createCopy(transfer: Transfer): Promise<string | undefined> {
  const { context, remote, key, row, signal } = transfer;
  if (row.deleteMarker === true) return (await remote.delete({ key, signal })).versionId;
  // S3 refuses a retention that has ended.
  const retention = inForce(context, row.lock?.retention);
  const lock = { ...given({ retention }), ...(row.lock?.legalHold === true ? { legalHold: true } : {}) };
  return (await upload(transfer, { lock })).versionId;
}

/** Returns whether the version was imported from the destination, which still has it. */
async function hasOriginal(subject: Subject): Promise<boolean> {
  const { sequence, versionId, isImported } = subject.row;
  if ((sequence ?? isImported) === undefined && versionId !== NULL_VERSION) return false;
  return isIntact(subject, await findCopy(subject));
}

/** Returns whether a version at the destination is the result of an earlier attempt, and not another client's write. */
async function isCopy(transfer: Transfer, versionId: string): Promise<boolean> {
  const { remote, key, row, content, entry, signal } = transfer;
  if (content === undefined) return true;
  const name = { key, versionId, signal };
  const { etag, sizeBytes, metadata } = await remote.head(name);
  if (sizeBytes !== row.sizeBytes) return false;
  // Stores may respell metadata, so it isn't held against a write that is known to have been sent.
  const { user, system } = content.metadata ?? {};
  const isAlike =
    isDeepStrictEqual({ ...metadata.user }, { ...user }) &&
    isDeepStrictEqual({ ...metadata.system, ...system }, { ...metadata.system });
  if (!isAlike && entry.sentAbove === undefined) return false;
  if (etag === row.etag) return true;
  // The ETags of encrypted objects differ between stores.
  const theirs = await md5Of((await remote.get(name)).body);
  return theirs.equals(await md5Of(await readSection(transfer, { offset: 0, sizeBytes })));
}

/**
 * If the destination already has a newer version, queues it again, so that it ends on top. That is committed before the
 * older one is sent, so no crash can leave the older one as the current object.
 */
async function requeueNewest(transfer: Transfer, topId: string): Promise<void> {
  const { context, route, rules, key } = transfer;
  for await (const row of historyHere(context, route.bucket, key)) {
    if (compareVersions(row, transfer.row) <= 0) return;
    const copy = copyOn(route, row);
    const isThere = copy?.versionId !== undefined || (await hasOriginal({ ...transfer, row }));
    if (ruleFor(rules, { key, row }) !== undefined) {
      if (isThere) return queueVersions(context, route, [{ key, row, isRepeat: true, mayCover: topId }]);
      if (copy?.status === 'PENDING') return;
    } else if (isThere && (copy?.versionId ?? row.versionId) === topId) {
      throw new ConflictError(
        `it would hide the newer version ${topId} at the destination, which no rule sends again; let a rule select that one too`,
      );
    }
  }
}

/** Refuses what SeaweedFS acknowledges for a `null` version, but writes to another file. */
function checkChangeOfNull(key: string, differing: readonly string[]): void {
  const advice = 'write the object again here, so that it is sent as a new version';
  if (differing.includes('tags') && key.includes('/'))
    throw new ConflictError(
      `SeaweedFS would overwrite another object when it tags a null version in a folder; ${advice}`,
    );
  if (differing.includes('retention') || differing.includes('legalHold'))
    throw new ConflictError(`SeaweedFS ignores changes to the lock of a null version; ${advice}`);
}

/** Gives a copy the version's tags and lock, and returns its ID. A copy that was deleted there stays deleted. */
async function updateCopy(
  { context, route, remote, product, key, row, signal }: Transfer,
  versionId: string,
): Promise<string> {
  const name = { key, versionId, signal };
  const head = await lookAt(remote, name);
  if (head === undefined && row.deleteMarker !== true && row.replication !== 'REPLICA') throw lostCopy(route);
  if (typeof head !== 'object') return versionId;
  const differing = await differingAttributes(context, { remote, name, head, row });
  if (product === 'SeaweedFS' && versionId === NULL_VERSION) checkChangeOfNull(key, differing);
  // A lock that no client has changed here may be stronger there because this store was restored from a backup.
  if (
    differing.includes('legalHold') &&
    (row.lock?.legalHold === true || row.changedMs?.legalHold !== undefined)
  )
    await remote.putLegalHold({ ...name, legalHold: row.lock?.legalHold ?? false });
  // A copy that a restored queue has found got its tags when it was written, or later ones.
  const isFound =
    copyOn(route, row)?.versionId === undefined && versionId !== row.versionId && (head.tagCount ?? 0) > 0;
  if (differing.includes('tags') && (!isFound || row.changedMs?.tags !== undefined)) {
    await (row.tags === undefined
      ? remote.send({ method: 'DELETE', key, query: { tagging: '', versionId }, signal })
      : remote.putTags({ ...name, tags: row.tags }));
  }
  if (differing.includes('retention')) {
    const [retention, theirs] = [row, head].map(({ lock }) => inForce(context, lock?.retention));
    const extendsIt =
      theirs === undefined || (retention?.mode === theirs.mode && retention.untilMs > theirs.untilMs);
    const headers = extendsIt ? {} : { 'x-amz-bypass-governance-retention': 'true' };
    const isShorter = (retention?.untilMs ?? 0) < (theirs?.untilMs ?? 0);
    if (!isShorter || row.changedMs?.retention !== undefined)
      await remote.putRetention({ ...name, retention, headers });
  }
  return versionId;
}
