/** Tells a real difference from work in flight and from what was removed on purpose. Only another s3d can help with that. */
import { isDeepStrictEqual } from 'node:util';
import type { LoadedBucket } from '../engine/bucket_settings.ts';
import type { EngineContext } from '../engine/context.ts';
import { RemoteError, type RemoteName } from '../remotes/remote.ts';
import type { Route } from '../replication_configuration.ts';
import type { Difference } from './control.ts';
import { askAbout, removalOf, type Description } from './description.ts';
import type { Destination } from './destination.ts';
import { findLocal } from './local_versions.ts';

type Kind = Difference['kind'];

export interface Sites extends Destination {
  readonly context: EngineContext;
  readonly source: LoadedBucket;
  readonly route: Route;
  readonly signal?: AbortSignal | undefined;
}

interface Name {
  readonly key: string;
  readonly versionId: string;
}

/**
 * Returns what a difference in a version of this store really is. The caller must confirm afterwards that the version
 * hasn't changed here.
 * @returns undefined if it is none; `changed` if the destination has changed since it was looked at
 */
export async function explainOurs(
  sites: Sites,
  name: Name,
  kind: Kind,
): Promise<Kind | 'changed' | undefined> {
  if (kind === 'attributes') return (await ask(sites, name))?.owes === undefined ? kind : 'incoming';
  if (kind === 'missing') {
    const there = await ask(sites, name);
    if (there === undefined) return kind;
    if (there.versionId !== undefined) return 'changed';
    return there.removedBy === undefined ? kind : kindOfRemoval(there, 'incoming');
  }
  if (kind !== 'hidden' && kind !== 'newer') return kind;
  const top = await ask(sites, { key: name.key });
  if (top === undefined) return kind;
  if (top.versionId === undefined || top.versionId === name.versionId) return 'changed';
  // The walk over the destination reports the version on top, unless that is no difference either.
  const kindOfTop = await explainTheirs(sites, { key: name.key, versionId: top.versionId });
  return kindOfTop === 'extra' || kindOfTop === 'undeleted' ? kind : undefined;
}

/** Returns why this store lacks a version that the destination has listed. Undefined if that is no difference. */
export async function explainTheirs(sites: Sites, name: Name): Promise<Kind | undefined> {
  const before = await traceHere(sites, name);
  if (before === 'present') return undefined;
  const there = await ask(sites, name);
  if (there !== undefined && (there.versionId === undefined || there.isExpiry === true)) return undefined;
  // The version or its deletion has arrived meanwhile.
  if (!isDeepStrictEqual(await traceHere(sites, name), before)) return undefined;
  if (there?.owes === 'version') return 'incoming';
  return before.removedBy === undefined ? 'extra' : kindOfRemoval(before, 'pending');
}

function kindOfRemoval({ removedBy, owes, sendsDeletions }: Description, inFlight: Kind): Kind | undefined {
  if (removedBy === 'rule') return undefined;
  if (owes === 'deletion') return inFlight;
  return sendsDeletions === true ? 'undeleted' : 'deleted';
}

async function traceHere({ context, source, route }: Sites, name: Name): Promise<Description | 'present'> {
  if ((await findLocal(context, { bucket: route.bucket, ...name })) !== undefined) return 'present';
  return removalOf(context, { ...name, bucket: source, route });
}

/** Returns undefined if the destination can't or won't tell. The difference then stays as it was found. */
async function ask(
  { remote, isS3d, source, signal }: Sites,
  name: Pick<RemoteName, 'key' | 'versionId'>,
): Promise<Description | undefined> {
  try {
    return isS3d ? await askAbout(remote, { ...name, source, signal }) : undefined;
  } catch (error) {
    if (error instanceof RemoteError && error.code === 'AccessDenied') return undefined;
    throw error;
  }
}
