/**
 * Keeps a paired site from opening what a refused version or deletion has replaced. These guards only make things wait:
 * a marker that hid the older object would outlast a restore that undoes the refused version, and let a rule expire it.
 */
import type { EngineContext } from '../engine/context.ts';
import type { Failure } from '../engine/rows/replication_rows.ts';
import { compareVersions } from '../engine/rows/row_keys.ts';
import type { VersionRow } from '../engine/rows/version_row.ts';
import { someVersions } from '../engine/versions/late_versions.ts';
import { copyOn } from '../engine/versions/replication_queue.ts';
import { headOf, readTarget } from '../engine/versions/targets.ts';
import { RemoteError, type RemoteBucket, type RemoteVersion } from '../remotes/remote.ts';
import type { Route } from '../replication_configuration.ts';
import { ConflictError, type Destination, type Subject } from './destination.ts';
import { asStore } from './local_versions.ts';

interface KeyThere {
  readonly key: string;
  readonly signal: AbortSignal;
}

/**
 * Returns the failure, with `exposesNothing` if new grants needn't wait for the entry.
 * @param options.isAffected whether the entry would replace, change or remove this object
 */
export async function withExposure(
  failure: Failure,
  {
    remote,
    isAffected,
    ...name
  }: KeyThere & {
    readonly remote: RemoteBucket;
    readonly isAffected: (shown: RemoteVersion) => boolean;
  },
): Promise<Failure> {
  if (!failure.isRefusal || failure.exposesNothing === true) return failure;
  try {
    const shown = await shownThere(remote, name);
    return shown !== undefined && isAffected(shown) ? failure : { ...failure, exposesNothing: true };
  } catch (error) {
    // Without an answer the grants wait, and the next attempt asks again.
    if (error instanceof RemoteError) return failure;
    throw error;
  }
}

/** @throws RemoteError if the version would be current at the other site, only because that refuses the newer ones */
export async function requireSuccessor({ context, route, key, row }: Subject): Promise<void> {
  if (row.deleteMarker === true || row.withdrawn !== undefined) return;
  const [head, ...rest] = (await someVersions(context, { bucket: route.bucket, key }))
    .map((version) => version.row)
    .filter((other) => compareVersions(other, row) > 0);
  if (head === undefined || !isRefused(route, head) || !rest.every((other) => isUnsent(route, other))) return;
  const message = `it waits for the newer version ${head.versionId}, which the other site lacks`;
  throw new RemoteError(message, { code: 'OperationAborted', isTransient: false });
}

/** @throws ConflictError if the deletion would uncover an object at the other site that a refused version has replaced */
export async function requireCover(
  context: EngineContext,
  { remote }: Destination,
  { route, key, versionId, signal }: KeyThere & { readonly route: Route; readonly versionId: string },
): Promise<void> {
  const head = headOf(await readTarget(context, { ...asStore, bucket: route.bucket, key }))?.row;
  if (head === undefined || !isRefused(route, head)) return;
  const [newest, below] = (await remote.listVersions({ prefix: key, maxKeys: 2, signal })).versions;
  if (newest?.versionId !== versionId || below?.key !== key || below.deleteMarker) return;
  if (newest.mtimeMs >= head.mtimeMs && isReplacedBy(head, below))
    throw new ConflictError(`it waits for version ${head.versionId}, which the other site lacks`);
}

function isUnsent(route: Route, row: VersionRow): boolean {
  const copy = copyOn(route, row);
  return copy !== undefined && copy.versionId === undefined;
}

function isRefused(route: Route, row: VersionRow): boolean {
  return isUnsent(route, row) && copyOn(route, row)?.status === 'FAILED';
}

export function isReplacedBy(
  row: Pick<RemoteVersion, 'versionId' | 'mtimeMs'>,
  shown: RemoteVersion,
): boolean {
  return shown.versionId !== row.versionId && shown.mtimeMs <= row.mtimeMs;
}

/** Returns the key's current object at the other site. */
async function shownThere(
  remote: RemoteBucket,
  { key, signal }: KeyThere,
): Promise<RemoteVersion | undefined> {
  const [newest] = (await remote.listVersions({ prefix: key, maxKeys: 1, signal })).versions;
  return newest?.key === key && !newest.deleteMarker ? newest : undefined;
}
