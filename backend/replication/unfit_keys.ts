/** Finds the keys that another store accepts, but doesn't keep as they are. README.md has what was observed. */
import { posix } from 'node:path';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { RemoteError } from '../remotes/remote.ts';
import { historyThere, isListed, lookAt, type Subject } from './destination.ts';

const callsAtOnce = 4;

/** Returns why the destination can't take the version, if it can't. It only reads, so no other key is harmed. */
export async function obstacleTo(subject: Subject): Promise<string | undefined> {
  if (subject.isS3d) return undefined;
  if (subject.product === 'MinIO') return obstacleInMinio(subject);
  return subject.product === 'SeaweedFS' ? obstacleInSeaweedFs(subject) : obstacleElsewhere(subject);
}

/** Returns whether a copy that the destination has accepted isn't listed under its key. */
export async function isMisfiled(
  { remote, isS3d, key, signal }: Subject,
  versionId: string,
): Promise<boolean> {
  return !isS3d && asPath(key) !== key && !(await isListed(remote, { key, versionId, signal }));
}

/** Returns whether one key may hide or replace the other, so that they must not be sent at the same time. */
export function mayCollide(one: string, other: string): boolean {
  const [a, b] = [`${asPath(one)}/`, `${asPath(other)}/`];
  return a.startsWith(b) || b.startsWith(a);
}

/** Returns what a store that takes keys for file paths makes of a key. */
function asPath(key: string): string {
  return posix.normalize(`/${key.replaceAll('\\', '/')}`).slice(1);
}

async function obstacleInMinio(subject: Subject): Promise<string | undefined> {
  const { remote, key, row, signal } = subject;
  if (posix.normalize(`/${key}`) !== `/${key}` || key.includes('__XLDIR__'))
    return 'MinIO refuses this key, or takes it for another one';
  const above = [...key.slice(0, -1).matchAll(/\//g)].map(({ index }) => key.slice(0, index));
  const found = await mapConcurrently(above, callsAtOnce, (one) =>
    ifAllowed(lookAt(remote, { key: one, signal })),
  );
  const hider = above.find((_, at) => found[at] !== undefined);
  if (hider !== undefined)
    return `MinIO doesn't list this key while it has versions of ${JSON.stringify(hider)}`;
  if (key.endsWith('/')) {
    const current = await lookAt(remote, { key, signal });
    const hasContent = row.sizeBytes > 0 || (typeof current === 'object' && current.sizeBytes > 0);
    return hasContent ? 'MinIO keeps no versions of content under a key that ends with a slash' : undefined;
  }
  const prefix = `${key}/`;
  const { versions } = await remote.listVersions({ prefix, maxKeys: 2, signal });
  const below = versions.find((version) => version.key !== prefix);
  if (below === undefined || (await lookAt(remote, { key, signal })) !== undefined) return undefined;
  return `with this key, MinIO would no longer list ${JSON.stringify(below.key)}`;
}

function obstacleInSeaweedFs({ key, row }: Subject): string | undefined {
  if (asPath(key) !== key) return `SeaweedFS takes this key for ${JSON.stringify(asPath(key))}`;
  if (key.startsWith('.uploads/') || key.includes('.versions/'))
    return "SeaweedFS uses this folder itself, and doesn't list it";
  const isLost = key.endsWith('/') && (row.sizeBytes > 0 || row.deleteMarker === true);
  return isLost
    ? 'SeaweedFS ignores the content and the deletion of a key that ends with a slash'
    : undefined;
}

/** A store that answers for this key with a version of another one doesn't tell the two apart. */
async function obstacleElsewhere({ remote, key, signal }: Subject): Promise<string | undefined> {
  const path = asPath(key);
  if (path === key || path === '') return undefined;
  for await (const { versionId, deleteMarker } of historyThere(remote, { key: path, signal })) {
    if (deleteMarker) continue;
    const name = { key, versionId, signal };
    const isShared = (await lookAt(remote, name)) !== undefined && !(await isListed(remote, name));
    return isShared ? `the destination takes this key for ${JSON.stringify(path)}` : undefined;
  }
  return undefined;
}

/** The remote's key may have rights only below the rule's prefix. */
async function ifAllowed<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof RemoteError && error.status === 403) return undefined;
    throw error;
  }
}
