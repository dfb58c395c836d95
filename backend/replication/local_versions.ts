import type { Condition } from '../../s3db/database.ts';
import { commitMany } from '../engine/commit_many.ts';
import type { Proposal } from '../engine/commit.ts';
import type { EngineContext } from '../engine/context.ts';
import { bucketUnchanged, rowUnchanged, type ReadRow } from '../engine/read_bucket.ts';
import { keyOfOrdered, versionKey, versionsOfKey } from '../engine/rows/row_keys.ts';
import { decodeVersion, type VersionRow } from '../engine/rows/version_row.ts';
import { rewriteVersion } from '../engine/versions/heads.ts';
import { copyOn, enqueue, type Queued, type VersionToQueue } from '../engine/versions/replication_queue.ts';
import { headOf, readVersionTarget, unchanged, type Target } from '../engine/versions/targets.ts';
import { BackendError } from '../errors.ts';
import type { BucketRequest } from '../requests/buckets.ts';
import { isPaired, type Route } from '../replication_configuration.ts';
import { scanPages, type Row } from '../state/state_rows.ts';

export interface KeyVersion {
  readonly key: string;
  readonly row: VersionRow;
}

export interface LocalVersion extends Target {
  readonly version: ReadRow<VersionRow>;
}

/** Rights were checked when the rules were set. */
export const asStore: Pick<BucketRequest, 'authorize' | 'controlsAccess'> = {
  authorize: () => undefined,
  controlsAccess: () => true,
};

export const noChange: Proposal<undefined> = { conditions: [], operations: [], result: undefined };

/** Returns a version, or undefined if it or its bucket was deleted. */
export async function findLocal(
  context: EngineContext,
  name: { readonly bucket: string; readonly key: string; readonly versionId: string },
): Promise<LocalVersion | undefined> {
  try {
    const { version, ...target } = await readVersionTarget(context, { ...name, ...asStore });
    return version && { ...target, version };
  } catch (error) {
    // InvalidArgument: the bucket never had an ID of this form.
    if (error instanceof BackendError && ['NoSuchBucket', 'InvalidArgument'].includes(error.code))
      return undefined;
    throw error;
  }
}

export function versionsIn(bucket: string, rows: readonly Row[]): KeyVersion[] {
  return rows.map(({ key, value }) => ({ key: keyOfOrdered(bucket, key), row: decodeVersion(value) }));
}

/** Yields the versions of a key, from the newest to the oldest. */
export async function* historyHere(
  { state }: EngineContext,
  bucket: string,
  key: string,
): AsyncGenerator<VersionRow> {
  const prefix = versionsOfKey(bucket, key);
  for await (const { items } of scanPages(state, { table: 'versions', prefix, limit: 32 })) {
    for (const { value } of items) yield decodeVersion(value);
  }
}

/** Returns the batch that stores another row for the version, together with the changes to the queue. */
export function rewrite(local: LocalVersion, { row, operations }: Queued): Proposal<undefined> {
  return {
    conditions: [...headConditions(local), rowUnchanged('versions', local.version.key, local.version)],
    operations: [...rewriteVersion(local, row).operations, ...operations],
    result: undefined,
  };
}

/**
 * An older version only has to stay out of the head, which it does while a newer one exists. With a condition on the head
 * itself, a key that is written all the time would never be replicated.
 */
function headConditions(local: LocalVersion): Condition[] {
  const { bucket, key, version } = local;
  const head = headOf(local)?.row;
  if (head === undefined || head.mtimeMs <= version.row.mtimeMs) return unchanged(local);
  const newer = versionKey(bucket.row.name, { ...head, key });
  return [bucketUnchanged(bucket), { table: 'versions', key: newer, exists: true }];
}

/** Queues stored versions. It skips those whose copy has changed since they were read, because they are on their way. */
export async function queueVersions(
  context: EngineContext,
  route: Route,
  versions: readonly VersionToQueue[],
): Promise<void> {
  // Scans return the newest version first, but the sender must not see it before the older ones.
  const changes = versions.toReversed().map(({ key, row, ...how }) => ({
    object: key,
    attempt: async (current: EngineContext): Promise<Proposal<undefined>> => {
      const local = await findLocal(current, { bucket: route.bucket, key, versionId: row.versionId });
      if (local === undefined) return noChange;
      if (hasOtherCopy(route, { before: row, now: local.version.row })) return noChange;
      const isCatchingUp = isPaired(local.bucket.row);
      return rewrite(local, enqueue(current, { ...how, isCatchingUp, route, key, row: local.version.row }));
    },
  }));
  for (const outcome of await commitMany(context, changes)) {
    if (outcome.status === 'rejected') throw outcome.reason;
  }
}

function hasOtherCopy(route: Route, { before, now }: { before: VersionRow; now: VersionRow }): boolean {
  const [was, is] = [copyOn(route, before), copyOn(route, now)];
  // A client's change to a replica records its original as the copy, but doesn't send the version.
  if (was === undefined && now.replication === 'REPLICA' && is?.versionId === now.versionId) return false;
  return was?.versionId !== is?.versionId;
}
