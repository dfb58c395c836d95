/** Tells a real difference from work in flight and from what was removed on purpose. Only another s3d can help with that. */
import { isDeepStrictEqual } from 'node:util';
import type { LoadedBucket } from '../engine/bucket_settings.ts';
import type { EngineContext } from '../engine/context.ts';
import type { VersionRow } from '../engine/rows/version_row.ts';
import { expirationField } from '../engine/versions/expiration.ts';
import { wasThere } from '../engine/versions/replication_queue.ts';
import { readTarget } from '../engine/versions/targets.ts';
import { RemoteError, type RemoteName } from '../remotes/remote.ts';
import type { Route } from '../replication_configuration.ts';
import type { Difference } from './control.ts';
import { askAbout, isKeyBusy, removalOf, type Description } from './description.ts';
import { lookAt, type Destination } from './destination.ts';
import { asStore, findLocal, type KeyVersion } from './local_versions.ts';

type Kind = Difference['kind'];

export interface Verdict {
  readonly kind: Kind;
  /** Whether paired sites differ in a way that their records of removals explain. Mending that needs no operator. */
  readonly isCertain?: boolean;
}

export interface Sites extends Destination {
  readonly context: EngineContext;
  readonly source: LoadedBucket;
  readonly route: Route;
  readonly signal?: AbortSignal | undefined;
}

interface Name {
  readonly key: string;
  readonly versionId: string;
  readonly etag?: string | undefined;
}

/**
 * Returns what a difference in a version of this store really is. The caller must confirm afterwards that the version
 * hasn't changed here.
 * @returns undefined if it is none; `changed` if the destination has changed since it was looked at
 */
export async function explainOurs(
  sites: Sites,
  version: KeyVersion,
  kind: Kind,
): Promise<Verdict | 'changed' | undefined> {
  const { key, row } = version;
  const name = { key, versionId: row.versionId, etag: row.etag };
  if (kind === 'attributes')
    return { kind: (await ask(sites, name))?.owes === undefined ? kind : 'incoming' };
  if (kind === 'missing') {
    if (row.withdrawn !== undefined) return { kind: 'deleted' };
    const there = await ask(sites, name);
    if (there === undefined) return { kind };
    if (there.versionId !== undefined) return 'changed';
    if (sites.takesNotices) return explainMissing(sites, version, there);
    return there.removedBy === undefined ? { kind } : verdictOfRemoval(sites, there, 'incoming');
  }
  if (kind !== 'hidden' && kind !== 'newer') return { kind };
  const top = await ask(sites, { key });
  if (top === undefined) return { kind };
  if (top.versionId === undefined || top.versionId === name.versionId) return 'changed';
  if (sites.takesNotices && top.isExpiry === true) {
    const { expiration } = expirationField(sites.context, sites.source, version);
    const isDue = (expiration?.atMs ?? Infinity) <= sites.context.clock();
    return isDue ? undefined : unlessBusy(sites, { key, there: top, verdict: { kind: 'ambiguous' } });
  }
  // Two `null` versions with the same content can have different times, and so lie at different places.
  if (sites.takesNotices && (await traceHere(sites, { key, versionId: top.versionId })) === 'present')
    return unlessBusy(sites, { key, there: top, verdict: { kind: 'ambiguous' } });
  // The walk over the destination reports the version on top, unless that is no difference either.
  const ofTop = (await explainTheirs(sites, { key, versionId: top.versionId, isLatest: true }))?.kind;
  return ofTop === 'extra' || (ofTop === 'undeleted' && !sites.takesNotices) ? { kind } : undefined;
}

/** Explains a version that a paired site lacks. What matters is whether the sites then differ in the key's current version. */
async function explainMissing(
  sites: Sites,
  version: KeyVersion,
  there: Description,
): Promise<Verdict | undefined> {
  const { key, row } = version;
  if (there.removedBy === 'client') return verdictOfRemoval(sites, there, 'incoming');
  if (there.removedBy === 'rule') {
    if ((await currentHere(sites, key))?.versionId !== row.versionId) return undefined;
    return unlessBusy(sites, { key, there, verdict: { kind: 'missing', isCertain: true } });
  }
  if (!wasThere(sites.source, sites.route, row)) return { kind: 'missing' };
  // It was lost there, or a client has deleted it to make the older one current again.
  const current = await lookAt(sites.remote, { key, signal: sites.signal });
  const modifiedMs =
    typeof current === 'object' ? Date.parse(current.headers['last-modified'] ?? '') : Infinity;
  return { kind: modifiedMs <= row.mtimeMs ? 'ambiguous' : 'missing' };
}

/** Returns why this store lacks a version that the destination has listed. Undefined if that is no difference. */
export async function explainTheirs(
  sites: Sites,
  {
    key,
    versionId,
    etag,
    isLatest,
    deleteMarker = false,
  }: Name & { readonly isLatest: boolean; readonly deleteMarker?: boolean },
): Promise<Verdict | undefined> {
  const name = { key, versionId, etag };
  const before = await traceHere(sites, name);
  if (before === 'present') return undefined;
  const there = await ask(sites, name);
  if (there?.isWithdrawn === true) return before.isWithdrawn === true ? undefined : { kind: 'deleted' };
  if (there !== undefined && (there.versionId === undefined || there.isExpiry === true)) return undefined;
  // The version or its deletion has arrived meanwhile.
  if (!isDeepStrictEqual(await traceHere(sites, name), before)) return undefined;
  if (there?.owes === 'version') return { kind: 'incoming' };
  const isCurrent = sites.takesNotices && isLatest;
  if (before.removedBy === undefined)
    return { kind: isCurrent && (await currentHere(sites, key)) !== undefined ? 'ambiguous' : 'extra' };
  if (before.removedBy === 'rule' && isCurrent && !deleteMarker && there !== undefined)
    return unlessBusy(sites, { key, there, verdict: { kind: 'extra', isCertain: true } });
  return verdictOfRemoval(sites, before, 'pending');
}

function verdictOfRemoval(
  { takesNotices }: Sites,
  { removedBy, owes, sendsDeletions = false }: Description,
  inFlight: Kind,
): Verdict | undefined {
  if (removedBy === 'rule') return undefined;
  if (owes === 'deletion') return { kind: inFlight };
  // Where deletions are passed on, a lock may have stopped this one.
  if (takesNotices) return { kind: 'undeleted', isCertain: !sendsDeletions };
  return { kind: sendsDeletions ? 'undeleted' : 'deleted' };
}

async function unlessBusy(
  { context, route }: Sites,
  { key, there, verdict }: { key: string; there: Description; verdict: Verdict },
): Promise<Verdict> {
  if (there.isBusy === true) return { kind: 'incoming' };
  return (await isKeyBusy(context, route, key)) ? { kind: 'pending' } : verdict;
}

async function currentHere({ context, route }: Sites, key: string): Promise<VersionRow | undefined> {
  return (await readTarget(context, { ...asStore, bucket: route.bucket, key })).current?.row;
}

async function traceHere({ context, source, route }: Sites, name: Name): Promise<Description | 'present'> {
  const local = await findLocal(context, { bucket: route.bucket, ...name });
  if (local === undefined) return removalOf(context, { ...name, bucket: source, route });
  const { withdrawn, etag } = local.version.row;
  return withdrawn === undefined || (name.etag ?? etag) !== etag
    ? 'present'
    : { removedBy: 'client', isWithdrawn: true };
}

/** Returns undefined if the destination can't or won't tell. The difference then stays as it was found. */
async function ask(
  { remote, isS3d, source, signal }: Sites,
  name: Pick<RemoteName, 'key' | 'versionId'> & Pick<Name, 'etag'>,
): Promise<Description | undefined> {
  try {
    return isS3d ? await askAbout(remote, { ...name, source, signal }) : undefined;
  } catch (error) {
    if (error instanceof RemoteError && error.code === 'AccessDenied') return undefined;
    throw error;
  }
}
