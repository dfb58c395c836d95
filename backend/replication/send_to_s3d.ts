import { Readable } from 'node:stream';
import { given } from '../../base/given.ts';
import type { ForeignVersion, Retention } from '../backend.ts';
import { isOfWalk } from '../engine/rows/replication_rows.ts';
import type { VersionRow } from '../engine/rows/version_row.ts';
import { inForce } from '../engine/versions/object_lock.ts';
import { copyOn } from '../engine/versions/replication_queue.ts';
import { RemoteError, type RemoteHeaders } from '../remotes/remote.ts';
import { ConflictError, isSameVersion, lookAt, lostCopy, unfit } from './destination.ts';
import { encodeReplica } from './protocol.ts';
import { requireSuccessor } from './refused_change.ts';
import { encodeOriginal } from './site_protocol.ts';
import { standingOf } from './standing.ts';
import { upload, type Transfer } from './upload.ts';

/** Above this size, a HEAD costs less than sending a version that the destination already has. */
const lookFirstBytes = 1024 * 1024;

/** Brings a version to another s3d, where repeated calls do no harm. Returns the ID of the copy. */
export async function sendToS3d(transfer: Transfer): Promise<string> {
  const { route, row, entry } = transfer;
  if (copyOn(route, row)?.versionId !== undefined) {
    // The site that a replica came from is free to delete it.
    if (!(await updateCopy(transfer)) && row.replication !== 'REPLICA') throw lostCopy(route);
    return row.versionId;
  }
  const looksFirst =
    entry.failure !== undefined ||
    (transfer.isToSite && entry.isRepeat === true && !isOfWalk(entry)) ||
    row.sizeBytes > lookFirstBytes;
  if (looksFirst && (await updateCopy(transfer))) return row.versionId;
  try {
    await createCopy(transfer);
  } catch (error) {
    const exists = error instanceof RemoteError && error.code === 'VersionAlreadyExists';
    if (!exists || !(await updateCopy(transfer))) throw error;
  }
  return row.versionId;
}

async function createCopy(transfer: Transfer): Promise<void> {
  const { remote, key, row, signal } = transfer;
  if (transfer.isProbe === true && row.deleteMarker !== true) return probe(transfer);
  const standing = await standingOf(transfer);
  if (transfer.takesNotices && standing !== 'current') await requireSuccessor(transfer);
  const replica = { ...encodeReplica({ ...row, standing }), ...originalOf(transfer) };
  const { versionId = 'null' } = await transfer.receipts.write(replica, (headers) =>
    row.deleteMarker === true ? remote.delete({ key, headers, signal }) : upload(transfer, { headers }),
  );
  if (versionId !== row.versionId) {
    throw unfit("the destination didn't keep the version's ID; upgrade all of its gateways");
  }
  // During the upload, the destination may have sent a marker here and then removed its own.
  if (standing !== 'overtaken' && (await standingOf(transfer)) === 'overtaken')
    await updateCopy(transfer, 'overtaken');
}

/**
 * Offers the version in a request that can't be stored: it has no bytes, a wrong digest, and terms that no bucket has.
 * @throws RemoteError VersionAlreadyExists, VersionWasDeleted, or else SiteSettingsDiffer
 */
async function probe({ remote, key, row, signal }: Transfer): Promise<never> {
  const headers = { ...encodeReplica(row), ...encodeOriginal(row, ['none']) };
  const noBytes = { sizeBytes: 0, body: Readable.from([]), contentMd5: new Uint8Array(16) };
  await remote.put({ key, headers, signal, ...noBytes });
  throw unfit('the destination has accepted a request with a wrong digest; check the proxies before it');
}

function originalOf({ isToSite, row, terms }: Transfer): RemoteHeaders {
  return isToSite ? encodeOriginal(row, terms) : {};
}

/** Sends what can change in a version. Returns false if the destination doesn't have the version. */
async function updateCopy(transfer: Transfer, news?: 'overtaken'): Promise<boolean> {
  const { remote, key, row, signal } = transfer;
  const name = { key, versionId: row.versionId, signal };
  const found = await lookAt(remote, name);
  if (found === undefined) return false;
  // Each store can have its own `null` version of a key.
  if (!isSameVersion(found, row)) {
    throw unfit(`the destination has other content as version ${row.versionId}; delete one of the two`);
  }
  if (found !== 'marker') {
    // A copy from an earlier attempt isn't called overtaken, because a client there may have made it current again.
    const standing = news ?? ((await standingOf(transfer)) === 'current' ? 'current' : undefined);
    await sendAttributes(transfer, { standing, retention: found.lock?.retention });
  }
  return true;
}

/** @throws ConflictError if the destination takes all but the retention */
async function sendAttributes(
  transfer: Transfer,
  {
    standing,
    retention: theirs,
  }: { readonly standing: ForeignVersion['standing']; readonly retention: Retention | undefined },
): Promise<void> {
  const { context, remote, key, row, signal } = transfer;
  const send = (changes: Pick<VersionRow, 'lock' | 'changedMs'>): Promise<unknown> => {
    const replica = { ...encodeReplica({ ...row, ...changes, standing }), ...originalOf(transfer) };
    return transfer.receipts.write(replica, (headers) =>
      remote.putTags({ key, versionId: row.versionId, signal, tags: row.tags ?? new Map(), headers }),
    );
  };
  const ours = inForce(context, row.lock?.retention);
  const { retention: changedMs = 0, ...otherTimes } = row.changedMs ?? {};
  // The destination would drop a change from before the end of its COMPLIANCE, and the copy would be free too early.
  // One that is dated after that end is refused until then, so it stays in the queue.
  const outlasts =
    theirs?.mode === 'COMPLIANCE' && ours?.mode === 'GOVERNANCE' && ours.untilMs > theirs.untilMs;
  try {
    await send(
      outlasts ? { changedMs: { ...otherTimes, retention: Math.max(changedMs, theirs.untilMs + 1) } } : {},
    );
  } catch (error) {
    if (!(error instanceof RemoteError) || error.code !== 'AccessDenied' || theirs === undefined) throw error;
    // A legal hold or an ACL must not wait for the retention.
    await send({ lock: given({ legalHold: row.lock?.legalHold }), changedMs: otherTimes });
    const advice =
      theirs.mode === 'COMPLIANCE'
        ? 'only a longer COMPLIANCE can replace it before then'
        : "to shorten it or change its mode, the remote's key needs s3:BypassGovernanceRetention";
    throw new ConflictError(
      `the destination refuses the retention (${error.message}). Its copy has ${theirs.mode} until ${new Date(theirs.untilMs).toISOString()}; ${advice}`,
    );
  }
}
