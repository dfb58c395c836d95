import { isDeepStrictEqual } from 'node:util';
import type { EngineContext } from '../engine/context.ts';
import type { VersionRow } from '../engine/rows/version_row.ts';
import { inForce } from '../engine/versions/object_lock.ts';
import { RemoteError, type RemoteBucket, type RemoteHead, type RemoteName } from '../remotes/remote.ts';
import type { Route } from '../replication_configuration.ts';
import type { Bucket, Retention } from '../requests/buckets.ts';
import type { ChangeTimes } from '../requests/foreign.ts';
import { PROBE_HEADER, probeAnswer } from './protocol.ts';

/** The bucket at the far end of a route. */
export interface Destination {
  readonly remote: RemoteBucket;
  /** Whether it keeps the IDs and times of replicas. */
  readonly isS3d: boolean;
}

/**
 * Learns what kind of store the destination is, without writing to it.
 * @throws RemoteError, also if the bucket is unfit for replicas
 */
export async function openDestination(
  context: EngineContext,
  { route, source, signal }: { route: Route; source: Bucket; signal: AbortSignal | undefined },
): Promise<Destination> {
  const remote = await context.remotes.bucket({ remote: route.remote, bucket: route.destination });
  const { headers, text } = await remote.send({
    method: 'GET',
    query: { versioning: '' },
    headers: { [PROBE_HEADER]: '1' },
    signal,
  });
  const name = `bucket '${route.destination}' of remote '${route.remote}'`;
  if (!text.includes('<Status>Enabled</Status>')) throw unfit(`${name} needs versioning; enable it there`);
  if (headers[PROBE_HEADER] === probeAnswer(source)) throw unfit(`${name} is the source bucket itself`);
  return { remote, isS3d: headers[PROBE_HEADER] !== undefined };
}

/** Returns the error for a destination that answers, but can't take a replica. */
export function unfit(message: string): RemoteError {
  return new RemoteError(message, { code: 'InvalidDestination', isTransient: false });
}

/** Returns what the destination has under a version ID, or the key's current object. Undefined if there is none. */
export async function lookAt(
  remote: RemoteBucket,
  name: RemoteName,
): Promise<RemoteHead | 'marker' | undefined> {
  try {
    return await remote.head(name);
  } catch (error) {
    if (!(error instanceof RemoteError)) throw error;
    if (error.status === 405 || error.headers['x-amz-delete-marker'] === 'true') return 'marker';
    // Stores answer 400 to an ID that doesn't have their form.
    if (error.status === 404 || (error.status === 400 && name.versionId !== undefined)) return undefined;
    throw error;
  }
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
): Promise<(keyof ChangeTimes)[]> {
  const { remote, name, head, row } = copy;
  const none = new Map<string, string>();
  const isUntagged = (row.tags ?? row.changedMs?.tags) === undefined && (head.tagCount ?? 0) === 0;
  const tags = isUntagged ? none : await remote.getTags(name);
  const [ours, theirs] = [row, head].map(({ lock }) => inForce(context, lock?.retention));
  // The destination's default retention applies to versions that never had one.
  const isDefault = (row.lock?.retention ?? row.changedMs?.retention) === undefined;
  const differing: (keyof ChangeTimes)[] = [];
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
