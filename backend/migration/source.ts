/** Reads the histories of keys from the source. */
import { given } from '../../base/given.ts';
import { bucketIdAt } from './route_to_source.ts';
import { NULL_VERSION } from '../engine/versions/versioning.ts';
import {
  RemoteError,
  type RemoteBucket,
  type RemoteListing,
  type RemotePage,
  type RemoteRead,
  type RemoteVersion,
} from '../remotes/remote.ts';
import { probeAnswer } from '../replication/protocol.ts';
import type { Bucket } from '../requests/buckets.ts';

export const maxPageKeys = 1000;
/** The history of a key is in memory as a whole. */
const maxVersionsOfKey = 1_000_000;

export interface Source {
  readonly bucket: RemoteBucket;
  readonly signal: AbortSignal | undefined;
}

export interface SourceVersion extends RemoteVersion {
  readonly sequence: number;
}

export interface History {
  readonly key: string;
  /** Newest first. */
  readonly versions: readonly SourceVersion[];
}

interface HistoryPage {
  readonly histories: readonly History[];
  readonly prefixes: readonly string[];
  readonly isLast: boolean;
}

/** Yields whole histories, also of keys whose versions span pages. Pages begin with `maxKeys` entries, and grow. */
export async function* listHistories(source: Source, listing: RemoteListing): AsyncGenerator<HistoryPage> {
  let { maxKeys } = listing;
  let next: RemotePage['next'];
  let unfinished: RemoteVersion[] = [];
  do {
    const page = await source.bucket.listVersions({ ...listing, ...next, maxKeys, signal: source.signal });
    next = page.next;
    maxKeys = Math.min(4 * maxKeys, maxPageKeys);
    const groups = [...Map.groupBy([...unfinished, ...page.versions], ({ key }) => key)];
    const lastKey = groups.at(-1)?.[0] ?? '';
    const mayGoOn = next !== undefined && page.prefixes.every((prefix) => compareKeys(prefix, lastKey) < 0);
    unfinished = mayGoOn ? (groups.pop()?.[1] ?? []) : [];
    if (unfinished.length > maxVersionsOfKey)
      throw invalidAnswer(`key ${JSON.stringify(lastKey)} has more than ${maxVersionsOfKey} versions`);
    const histories: History[] = [];
    for (const [listed, versions] of groups) {
      const key = await realKey(source, listed);
      histories.push(historyOf(key, await withRealLatest(source, key, versions)));
    }
    yield { histories, prefixes: page.prefixes, isLast: next === undefined };
  } while (next !== undefined);
}

/** Returns the history of one key. It is empty only if the source has answered that it lacks the key. */
export async function readHistory(source: Source, key: string): Promise<History> {
  try {
    const listed = await listedHistory(source, key);
    if (listed !== undefined) return listed;
  } catch (error) {
    if (!isImpossibleName(error)) throw error;
    return { key, versions: [] };
  }
  return historyOf(key, await readUnlisted(source, key));
}

/** Returns undefined if the source's listing of versions lacks the key. */
export async function listedHistory(source: Source, key: string): Promise<History | undefined> {
  for await (const { histories, prefixes } of listHistories(source, {
    prefix: key,
    delimiter: '/',
    maxKeys: 16,
  })) {
    if (histories.length + prefixes.length > 0) return histories.find((history) => history.key === key);
  }
  return undefined;
}

/** Returns whether the source has refused a key or prefix that it could not have stored. */
export function isImpossibleName(error: unknown): boolean {
  return (
    error instanceof RemoteError &&
    /^(?:XMinioInvalid(?:Object|Resource)Name|KeyTooLongError)$/.test(error.code)
  );
}

/** Listings of versions can omit a key: `dir/` in SeaweedFS, and `a/b` in MinIO if there is an object `a`. */
async function readUnlisted({ bucket, signal }: Source, key: string): Promise<RemoteVersion[]> {
  // SeaweedFS would answer for another spelling of the path.
  if (/\/\.{0,2}\/|\\/.test(`/${key}`)) return [];
  const head = await bucket.head({ key, signal }).catch((error: unknown) => {
    // The listing has just shown that the bucket exists and accepts our requests, so these answers are about the key.
    if (error instanceof RemoteError && (error.status === 404 || error.status === 400)) return undefined;
    throw error;
  });
  if (head === undefined) return [];
  const { versionId = NULL_VERSION, etag, sizeBytes } = head;
  const { versions, prefixes, hasRealFolders } = await bucket.listObjects({
    prefix: key,
    delimiter: '/',
    maxKeys: maxPageKeys,
    signal,
  });
  const isFolder = key.endsWith('/') || (versionId === NULL_VERSION && prefixes.includes(`${key}/`));
  // This object has become a folder, and can't be read in ranges. `crossCheckFolder` reports it.
  if (hasRealFolders && isFolder && sizeBytes > 0) return [];
  const listed = versions.find((version) => version.key === key);
  if (listed !== undefined) return [{ ...listed, versionId }];
  // Some stores answer for a directory as for an empty object. MinIO does not.
  const isMinio = head.headers['server']?.startsWith('MinIO') === true;
  if ((sizeBytes === 0 && !isMinio) || key.endsWith('/')) return [];
  const mtimeMs = Date.parse(head.headers['last-modified'] ?? '');
  return [
    {
      key,
      versionId,
      etag,
      sizeBytes,
      mtimeMs,
      isLatest: true,
      deleteMarker: false,
      storageClass: 'STANDARD',
    },
  ];
}

/** SeaweedFS lists versions with U+FFFD in place of control characters. Its listing of objects has the real key. */
async function realKey({ bucket, signal }: Source, listed: string): Promise<string> {
  const at = listed.indexOf('\ufffd');
  if (at < 0) return listed;
  const { versions } = await bucket.listObjects({
    prefix: listed.slice(0, at),
    maxKeys: maxPageKeys,
    signal,
  });
  const [only, other] = versions.filter(({ key }) => key.replace(/[^\t\n\r -\uffff]/g, '\ufffd') === listed);
  return only !== undefined && other === undefined ? only.key : listed;
}

/** SeaweedFS can list only `null` as the latest although a marker hides it, once a newer version was deleted. */
async function withRealLatest(
  { bucket, signal }: Source,
  key: string,
  versions: readonly RemoteVersion[],
): Promise<readonly RemoteVersion[]> {
  const [claimed, other] = versions.filter(({ isLatest }) => isLatest);
  if (claimed?.versionId !== NULL_VERSION || claimed.deleteMarker || other !== undefined) return versions;
  const marker = versions.find(({ deleteMarker, mtimeMs }) => deleteMarker && mtimeMs >= claimed.mtimeMs);
  if (marker === undefined) return versions;
  try {
    await bucket.head({ key, signal });
  } catch (error) {
    if (!isAboutObject(error)) throw error;
    if (error.status === 404) return versions.map((one) => ({ ...one, isLatest: one === marker }));
  }
  return versions;
}

/** Tells a refusal from an outage. One damaged object gets 500, and must not hold up the others. */
export function isAboutObject(error: unknown): error is RemoteError {
  return error instanceof RemoteError && (!error.isTransient || [500, 501].includes(error.status ?? 0));
}

/** Orders versions by time, and equal times as they were listed. Only the first can be the latest. */
function historyOf(key: string, listed: readonly RemoteVersion[]): History {
  const distinct = [...new Map(listed.map((version) => [version.versionId, version])).values()];
  distinct.sort((a, b) => (b.createdMs ?? b.mtimeMs) - (a.createdMs ?? a.mtimeMs));
  // SeaweedFS lists a `null` version as the latest also when a newer version has replaced it.
  const claimed = distinct.filter(({ isLatest }) => isLatest);
  const latest = claimed.find(({ versionId }) => versionId !== NULL_VERSION) ?? claimed[0];
  distinct.sort((a, b) => Number(b === latest) - Number(a === latest));
  const versions: SourceVersion[] = [];
  for (const version of distinct.reverse()) {
    const older = versions.at(-1);
    // A version must keep its place, even if the source shows a later time for an older one.
    const mtimeMs = Math.max(version.mtimeMs, older?.mtimeMs ?? 0);
    versions.push({
      ...version,
      key,
      mtimeMs,
      isLatest: version === latest,
      sequence: mtimeMs === older?.mtimeMs ? older.sequence + 1 : 0,
    });
  }
  return { key, versions: versions.reverse() };
}

/** Returns whether a remote's bucket is this very bucket of ours. */
export async function isSameBucket(theirs: RemoteBucket, ours: Bucket): Promise<boolean> {
  return (await bucketIdAt(theirs)) === probeAnswer(ours);
}

/** Returns the request that reads exactly this version. */
export function readOf({ signal }: Source, { key, versionId, etag, isLatest }: RemoteVersion): RemoteRead {
  // Stores without versions may refuse any version ID.
  const isUnnamed = versionId === NULL_VERSION && isLatest;
  return { key, signal, ifMatch: etag, ...given({ versionId: isUnnamed ? undefined : versionId }) };
}

export function compareKeys(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}

function invalidAnswer(message: string): RemoteError {
  return new RemoteError(message, { code: 'InvalidAnswer', isTransient: false });
}
