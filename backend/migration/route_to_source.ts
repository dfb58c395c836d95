/** Keeps a bucket from replicating to the source of its migration, which would import the replicas as new versions. */
import { isDeepStrictEqual } from 'node:util';
import type { Bucket } from '../backend.ts';
import { RemoteError, type RemoteBucket, type RemoteVersion } from '../remotes/remote.ts';
import { PROBE_HEADER } from '../replication/protocol.ts';
import { replicationOf, routesOf } from '../replication_configuration.ts';
import { refuse, type EngineContext } from '../engine/context.ts';
import { migrationOf } from './rows.ts';

const sampleVersions = 32;

type Configured = Pick<Bucket, 'name' | 'owner' | 'settings'>;

/** Returns the remote in which the bucket replicates to its own name. A source has no other name. */
function remoteOfNamesake(bucket: Configured): string | undefined {
  return routesOf(bucket).find(({ destination }) => destination === bucket.name)?.remote;
}

/** Checks only a new destination, so that rules can change while a remote is down. */
export async function checkNewRules(context: EngineContext, bucket: Bucket, setting: string): Promise<void> {
  const source = migrationOf(bucket)?.remote;
  const after = { ...bucket, settings: new Map(bucket.settings).set('replication', setting) };
  if (source !== undefined && remoteOfNamesake(after) !== remoteOfNamesake(bucket))
    await checkRouteToSource(context, after, { source });
}

/**
 * @param options.source remote of the migration
 * @param options.isSetUp whether rule and migration both exist already. Then a store that doesn't answer stops nothing.
 * @throws BackendError InvalidBucketState
 */
export async function checkRouteToSource(
  { remotes }: EngineContext,
  bucket: Configured,
  { source, isSetUp = false }: { readonly source: string; readonly isSetUp?: boolean },
): Promise<void> {
  const remote = remoteOfNamesake(bucket);
  if (remote === undefined) return;
  // The other site of a pair answers only if it is told the owner.
  const owner = replicationOf(bucket)?.pairedMs === undefined ? undefined : bucket.owner.id;
  const open = (name: string): Promise<RemoteBucket> =>
    remotes.bucket(
      { remote: name, bucket: bucket.name },
      { isUrgent: true, isSource: name === source, owner: name === source ? undefined : owner },
    );
  let reason = remote === source ? 'is' : 'looks the same as';
  try {
    if (remote !== source && !(await lookAlike(await open(source), await open(remote)))) return;
  } catch (error) {
    if (!(error instanceof RemoteError)) throw error;
    if (isSetUp || error.code === 'NoSuchBucket') return;
    reason = `could not be compared (${error.message}) with`;
  }
  refuse(
    'InvalidBucketState',
    `Bucket ${bucket.name} can't replicate to remote ${remote}, which ${reason} the source of its migration. ` +
      'Disable or leave out that rule until the migration is finished.',
  );
}

/** A store can have many addresses, and only an s3d tells a bucket's ID. Others are known by their first versions. */
async function lookAlike(source: RemoteBucket, destination: RemoteBucket): Promise<boolean> {
  const ids = await Promise.all([source, destination].map(bucketIdAt));
  if (ids.some((id) => id !== undefined)) return ids[0] === ids[1];
  const sample = async (bucket: RemoteBucket): Promise<RemoteVersion[]> =>
    (await bucket.listVersions({ maxKeys: sampleVersions })).versions.map((one) => ({
      ...one,
      isLatest: false,
    }));
  // Replicas may be arriving, so the source is read before and after.
  const [before, theirs, after] = [await sample(source), await sample(destination), await sample(source)];
  if (theirs.length === 0) return before.length === 0;
  return [...before, ...after].some((one) => theirs.some((other) => isDeepStrictEqual(one, other)));
}

/** Returns the `probeAnswer` of a bucket in an s3d, and undefined for another store. */
export async function bucketIdAt(bucket: RemoteBucket): Promise<string | undefined> {
  try {
    const { headers } = await bucket.send({
      method: 'GET',
      query: { versioning: '' },
      headers: { [PROBE_HEADER]: '1' },
    });
    return headers[PROBE_HEADER];
  } catch (error) {
    // A store without versions may lack this call, which s3d has.
    if (error instanceof RemoteError && [404, 405, 501].includes(error.status ?? 0)) return undefined;
    throw error;
  }
}
