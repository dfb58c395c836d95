import { isDeepStrictEqual } from 'node:util';
import { hasFormat, type EngineContext } from '../engine/context.ts';
import { holdTexts } from '../engine/place.ts';
import type { VersionRow } from '../engine/rows/version_row.ts';
import { inForce } from '../engine/versions/object_lock.ts';
import { copyOn } from '../engine/versions/replication_queue.ts';
import { NULL_VERSION } from '../engine/versions/versioning.ts';
import {
  RemoteError,
  type RemoteBucket,
  type RemoteHead,
  type RemoteHeaders,
  type RemoteName,
  type RemotePage,
  type RemoteVersion,
} from '../remotes/remote.ts';
import { isPaired, type Route } from '../replication_configuration.ts';
import type { Bucket, Retention } from '../requests/buckets.ts';
import type { ChangeTimes } from '../requests/foreign.ts';
import { DELETIONS_HEADER, NOTICES_HEADER, PROBE_HEADER, probeAnswer } from './protocol.ts';
import { hasOtherAccess, WITHDRAWN_HEADER } from './site_protocol.ts';
import { keylessRead, TAKES_CIPHERTEXT_HEADER } from './ciphertext_protocol.ts';

const pageVersions = 250;

/** The bucket at the far end of a route. */
export interface Destination {
  readonly remote: RemoteBucket;
  /** Whether it keeps the IDs and times of replicas. */
  readonly isS3d: boolean;
  /** Whether it is an s3d that knows the deletions of versions. */
  readonly takesDeletions: boolean;
  /** Whether it is a paired site, and both sites know the notices by which they keep the same current versions. */
  readonly takesNotices: boolean;
  /** Whether it is an s3d that takes objects with SSE-C. */
  readonly takesCiphertext: boolean;
  /** The ID that another s3d tells of its bucket. */
  readonly bucketId: string | undefined;
  /** The store's program, if it is known to differ from S3. */
  readonly product: 'MinIO' | 'SeaweedFS' | undefined;
}

/** A version here, and the destination that is asked about it. */
export interface Subject extends Destination {
  readonly context: EngineContext;
  readonly route: Route;
  readonly key: string;
  readonly row: VersionRow;
  readonly signal?: AbortSignal | undefined;
}

/** A version isn't sent because of what the destination has. The key's newer versions needn't wait for it. */
export class ConflictError extends Error {}

/**
 * Learns what kind of store the destination is, without writing to it.
 * @throws RemoteError, also if the bucket is unfit for replicas
 */
export async function openDestination(
  context: EngineContext,
  {
    route,
    source,
    signal,
    isUrgent = false,
  }: { route: Route; source: Bucket; signal: AbortSignal | undefined; isUrgent?: boolean },
): Promise<Destination> {
  // The other site can't tell a drill from the original, and would never send the drill's writes back to that.
  const hold = isPaired(source) ? await context.place.hold() : undefined;
  if (hold !== undefined) throw new RemoteError(holdTexts[hold], { code: 'Restored', isTransient: true });
  const remote = await bucketAt(context, { route, source, isUrgent });
  const { headers, text } = await remote
    .send({ method: 'GET', query: { versioning: '' }, headers: { [PROBE_HEADER]: '1' }, signal })
    .catch((error: unknown) => {
      // A paired site gets a new bucket seconds after its first objects are queued. If it never does, the pair says why.
      if (!(error instanceof RemoteError) || !isPaired(source)) throw error;
      throw new RemoteError(error.message, { code: error.code, status: error.status, isTransient: true });
    });
  requireEnabled(route, text);
  if (headers[PROBE_HEADER] === probeAnswer(source))
    throw unfit(`${nameOf(route)} is the source bucket itself`);
  const bucketId = headers[PROBE_HEADER];
  const isS3d = bucketId !== undefined;
  const takesDeletions = isS3d && headers[DELETIONS_HEADER] !== undefined;
  const takesNotices = isPaired(source) && NOTICES_HEADER in headers && (await hasFormat(context, 13));
  const takesCiphertext = isS3d && headers[TAKES_CIPHERTEXT_HEADER] !== undefined;
  return {
    remote,
    isS3d,
    takesDeletions,
    takesNotices,
    takesCiphertext,
    bucketId,
    product: productOf(headers),
  };
}

/** Asks again whether the destination has versioning. Without it, a write would replace a key's `null` version. */
export async function confirmVersioning({ route, remote, signal }: Subject): Promise<void> {
  requireEnabled(route, (await remote.send({ method: 'GET', query: { versioning: '' }, signal })).text);
}

function requireEnabled(route: Route, versioning: string): void {
  if (!versioning.includes('<Status>Enabled</Status>'))
    throw unfit(`${nameOf(route)} needs versioning; enable it there`);
}

function nameOf(route: Route): string {
  return `bucket '${route.destination}' of remote '${route.remote}'`;
}

/** Returns the route's destination without a request to it. */
export function bucketAt(
  { remotes }: EngineContext,
  { route, source, isUrgent = false }: { route: Route; source: Bucket; isUrgent?: boolean },
): Promise<RemoteBucket> {
  return remotes.bucket(
    { remote: route.remote, bucket: route.destination },
    { isUrgent, owner: isPaired(source) ? source.owner.id : undefined },
  );
}

/** A proxy may replace the header `Server`, so the form of the request's IDs counts too. */
function productOf(headers: RemoteHeaders): Destination['product'] {
  const { server = '', 'x-amz-request-id': requestId = '', 'x-amz-id-2': hostId = '' } = headers;
  const ids = `${requestId} ${hostId}`;
  if (headers[PROBE_HEADER] !== undefined) return undefined;
  if (server.startsWith('SeaweedFS') || /^[\dA-F]{24} $/.test(ids)) return 'SeaweedFS';
  return server.startsWith('MinIO') || /^[\dA-F]{16} [\da-f]{64}$/.test(ids) ? 'MinIO' : undefined;
}

/** Returns the error for a destination that answers, but can't take a replica. */
export function unfit(message: string): RemoteError {
  return new RemoteError(message, { code: 'InvalidDestination', isTransient: false });
}

/** Returns the error for a change to a copy that is gone. It may have been deleted on purpose, so it isn't sent unasked. */
export function lostCopy({ bucket }: Route): ConflictError {
  return new ConflictError(
    `the destination no longer has this version; 's3d admin replication compare ${bucket} -mend' sends it again`,
  );
}

/** Returns what the destination has under a version ID, or the key's current object. Undefined if there is none. */
export async function lookAt(
  remote: RemoteBucket,
  name: RemoteName,
): Promise<RemoteHead | 'marker' | undefined> {
  try {
    return await remote.head({ ...name, headers: { ...name.headers, ...keylessRead } });
  } catch (error) {
    if (!(error instanceof RemoteError)) throw error;
    if (error.status === 405 || error.headers['x-amz-delete-marker'] === 'true') return 'marker';
    // Stores answer 400 to an ID that doesn't have their form.
    if (error.status === 404 || (error.status === 400 && name.versionId !== undefined)) return undefined;
    throw error;
  }
}

/** Yields the versions that the destination lists under exactly this key, from the newest to the oldest. */
export async function* historyThere(
  remote: RemoteBucket,
  { key, signal }: RemoteName,
): AsyncGenerator<RemoteVersion> {
  let markers: RemotePage['next'];
  do {
    const { versions, next } = await remote.listVersions({
      ...markers,
      prefix: key,
      maxKeys: pageVersions,
      signal,
    });
    yield* versions.filter((version) => version.key === key);
    markers = versions.at(-1)?.key === key ? next : undefined;
  } while (markers !== undefined);
}

export async function isListed(remote: RemoteBucket, name: RemoteName): Promise<boolean> {
  for await (const { versionId } of historyThere(remote, name)) if (versionId === name.versionId) return true;
  return false;
}

/** Returns the ID that the version has at the destination, if it is there. */
export function copyIdOf({ route, isS3d, row }: Subject): string {
  return (isS3d ? undefined : copyOn(route, row)?.versionId) ?? row.versionId;
}

/** Returns what the destination has under the ID of the version's copy. What it has withdrawn is no copy of a version that isn't. */
export async function findCopy(subject: Subject): Promise<RemoteHead | 'marker' | undefined> {
  const { remote, route, isS3d, key, row, signal } = subject;
  const name = { key, versionId: copyIdOf(subject), signal };
  if (isS3d || row.deleteMarker !== true) {
    const found = await lookAt(remote, name);
    const isWithdrawn = typeof found === 'object' && WITHDRAWN_HEADER in found.headers;
    return isWithdrawn && row.withdrawn === undefined ? undefined : found;
  }
  // MinIO makes no marker where there is nothing to hide.
  if (copyOn(route, row)?.versionId === NULL_VERSION) return 'marker';
  // SeaweedFS answers HEAD for a marker as for a missing version.
  return (await lookAt(remote, name)) ?? ((await isListed(remote, name)) ? 'marker' : undefined);
}

/** Returns whether what `findCopy` found is the version. */
export function isIntact(subject: Subject, found: RemoteHead | 'marker' | undefined): boolean {
  const { row } = subject;
  if (found === undefined) return false;
  // Another store computes its own ETags.
  return found === 'marker' || copyIdOf(subject) === row.versionId
    ? isSameVersion(found, row)
    : found.sizeBytes === row.sizeBytes;
}

/** Returns whether what was found has the version's kind, size and ETag. */
export function isSameVersion(found: RemoteHead | 'marker', row: VersionRow): boolean {
  if (found === 'marker') return row.deleteMarker === true;
  return found.sizeBytes === row.sizeBytes && found.etag === row.etag;
}

/** Returns the attributes of a copy that differ from those of its version. */
export async function differingAttributes(
  context: EngineContext,
  copy: { remote: RemoteBucket; name: RemoteName; head: RemoteHead; row: VersionRow },
): Promise<(keyof ChangeTimes | 'access')[]> {
  const { remote, name, head, row } = copy;
  const none = new Map<string, string>();
  const isUntagged = (row.tags ?? row.changedMs?.tags) === undefined && (head.tagCount ?? 0) === 0;
  const tags = isUntagged
    ? none
    : await remote.getTags({ ...name, headers: { ...name.headers, ...keylessRead } });
  const [ours, theirs] = [row, head].map(({ lock }) => inForce(context, lock?.retention));
  // The destination's default retention applies to versions that have none in force.
  const isDefault = ours === undefined && row.changedMs?.retention === undefined;
  const differing: (keyof ChangeTimes | 'access')[] = [];
  if (hasOtherAccess(head.headers, row)) differing.push('access');
  if (!isDeepStrictEqual(tags, row.tags ?? none)) differing.push('tags');
  if (!isDefault && !satisfies(theirs, ours)) differing.push('retention');
  if ((head.lock?.legalHold ?? false) !== (row.lock?.legalHold ?? false)) differing.push('legalHold');
  return differing;
}

/** Returns whether a copy's retention is the wanted one, or a longer one that nobody can change. */
function satisfies(actual: Retention | undefined, wanted: Retention | undefined): boolean {
  // Some stores keep whole seconds only.
  const longerMs = (actual?.untilMs ?? 0) - (wanted?.untilMs ?? 0);
  if (longerMs <= -1000) return false;
  return actual?.mode === 'COMPLIANCE' || (actual?.mode === wanted?.mode && longerMs < 1000);
}
