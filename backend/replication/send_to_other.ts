import { given } from '../../base/given.ts';
import { compareVersions, versionsOfKey } from '../engine/rows/row_keys.ts';
import { inForce } from '../engine/versions/object_lock.ts';
import { copyOn } from '../engine/versions/replication_queue.ts';
import { NULL_VERSION } from '../engine/versions/versioning.ts';
import { scanPages } from '../state/state_rows.ts';
import { differingAttributes, isSameVersion, lookAt } from './destination.ts';
import { queueVersions, versionsIn } from './local_versions.ts';
import { md5Of, readSection, upload, type Transfer } from './upload.ts';

/**
 * Brings a version to a store that makes its own IDs, and puts every write on top of the key's history. Returns the ID
 * of the copy.
 */
export async function sendToOther(transfer: Transfer): Promise<string> {
  const { route, row, entry } = transfer;
  const known = copyOn(route, row)?.versionId ?? (entry.isRepeat ? undefined : await originalId(transfer));
  if (known !== undefined) return updateCopy(transfer, known);
  const newest = await newestId(transfer);
  const mayHaveArrived = entry.sentAbove !== undefined && newest !== entry.sentAbove && newest !== '';
  if (mayHaveArrived && (await isCopy(transfer, newest))) return updateCopy(transfer, newest);
  await requeueNewest(transfer);
  await transfer.remember({ sentAbove: newest });
  return (await createCopy(transfer)) ?? ((await newestId(transfer)) || NULL_VERSION);
}

async function createCopy(transfer: Transfer): Promise<string | undefined> {
  const { context, remote, key, row, signal } = transfer;
  if (row.deleteMarker === true) return (await remote.delete({ key, signal })).versionId;
  // S3 refuses a retention that has ended.
  const retention = inForce(context, row.lock?.retention);
  const lock = { ...given({ retention }), ...(row.lock?.legalHold === true ? { legalHold: true } : {}) };
  return (await upload(transfer, { lock })).versionId;
}

/** Returns the version's own ID if it was imported from the destination, which still has it. */
async function originalId({ remote, key, row, signal }: Transfer): Promise<string | undefined> {
  const { versionId } = row;
  if (row.sequence === undefined && versionId !== NULL_VERSION) return undefined;
  const found = await lookAt(remote, { key, versionId, signal });
  return found !== undefined && isSameVersion(found, row) ? versionId : undefined;
}

/** Returns the ID of the key's newest version at the destination if it is of the kind that is sent, or else ''. */
async function newestId({ remote, key, row, signal }: Transfer): Promise<string> {
  const current = await lookAt(remote, { key, signal });
  const isObject = typeof current === 'object';
  if (row.deleteMarker !== true) return isObject ? (current.versionId ?? NULL_VERSION) : '';
  if (isObject) return '';
  // Not every store names the marker in its answer to HEAD.
  const { versions } = await remote.listVersions({ prefix: key, maxKeys: 100, signal });
  return versions.find((version) => version.key === key)?.versionId ?? '';
}

/** Returns whether a version at the destination is the result of an earlier attempt, and not another client's write. */
async function isCopy(transfer: Transfer, versionId: string): Promise<boolean> {
  const { remote, key, row, signal } = transfer;
  if (row.deleteMarker === true) return true;
  const name = { key, versionId, signal };
  const { etag, sizeBytes } = await remote.head(name);
  if (sizeBytes !== row.sizeBytes) return false;
  if (etag === row.etag) return true;
  // The ETags of encrypted objects differ between stores.
  const theirs = await md5Of((await remote.get(name)).body);
  return theirs.equals(await md5Of(await readSection(transfer, { offset: 0, sizeBytes })));
}

/**
 * If a newer version was sent before this one, queues it again, so that it ends on top. That is committed before the
 * older one is sent, so no crash can leave the older one as the current object.
 */
async function requeueNewest({ context, route, key, row }: Transfer): Promise<void> {
  const prefix = versionsOfKey(route.bucket, key);
  for await (const { items } of scanPages(context.state, { table: 'versions', prefix, limit: 16 })) {
    for (const newer of versionsIn(route.bucket, items)) {
      if (compareVersions(newer.row, row) <= 0) return;
      const copy = copyOn(route, newer.row);
      if (copy?.versionId !== undefined) return queueVersions(context, route, [newer]);
      if (copy?.status === 'PENDING') return;
    }
  }
}

/** Gives a copy the version's tags and lock, and returns its ID. A copy that was deleted there stays deleted. */
async function updateCopy(
  { context, remote, key, row, signal }: Transfer,
  versionId: string,
): Promise<string> {
  const name = { key, versionId, signal };
  const head = await lookAt(remote, name);
  if (typeof head !== 'object') return versionId;
  const differing = await differingAttributes(context, { remote, name, head, row });
  if (differing.includes('legalHold'))
    await remote.putLegalHold({ ...name, legalHold: row.lock?.legalHold ?? false });
  if (differing.includes('tags')) {
    await (row.tags === undefined
      ? remote.send({ method: 'DELETE', key, query: { tagging: '', versionId }, signal })
      : remote.putTags({ ...name, tags: row.tags }));
  }
  if (differing.includes('retention')) {
    const [retention, theirs] = [row, head].map(({ lock }) => inForce(context, lock?.retention));
    const extendsIt =
      theirs === undefined || (retention?.mode === theirs.mode && retention.untilMs > theirs.untilMs);
    const headers = extendsIt ? {} : { 'x-amz-bypass-governance-retention': 'true' };
    await remote.putRetention({ ...name, retention, headers });
  }
  return versionId;
}
