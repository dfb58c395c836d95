/** Decides whether a bucket can take a migration, and which settings it gets. */
import { isDeepStrictEqual } from 'node:util';
import { bytesEqual } from '../../s3db/key_bytes.ts';
import type { BucketSetting, Owner } from '../backend.ts';
import type { LoadedBucket } from '../engine/bucket_settings.ts';
import { pairRow } from '../engine/paired_buckets.ts';
import { checkBucketName } from '../engine/buckets/bucket_names.ts';
import { checkRouteToSource } from './route_to_source.ts';
import { refuse, type EngineContext } from '../engine/context.ts';
import { findBucket, type ReadRow } from '../engine/read_bucket.ts';
import { orderedPrefix } from '../engine/rows/row_keys.ts';
import { decodeLifecycle } from '../lifecycle/rules.ts';
import { disksRemote } from '../remotes/remote.ts';
import { diskBuckets, freedKeys, type DiskBucket } from './disks/rows.ts';
import { migrationRows, type MigrationRow } from './rows.ts';
import { isSameBucket } from './source.ts';
import { checkEncryptionFormat } from '../engine/content/blocked_encryption.ts';
import { checkEventFormat } from '../engine/buckets/update_bucket_settings.ts';

export interface StartPlace {
  readonly remote: string;
  readonly bucket: string;
  readonly owner: Owner;
  /** Whether the bucket of a cancelled or finished migration keeps its versions and settings. Deleted ones can return. */
  readonly continues?: boolean;
}

export interface StartRequest extends StartPlace {
  /** Valid settings, without `lifecycle`. An existing bucket keeps its other settings. */
  readonly settings: ReadonlyMap<BucketSetting, string>;
  /** Lifecycle setting that waits for the finish. */
  readonly lifecycle?: string | undefined;
  readonly notes?: readonly string[];
  /** Plan that the caller has judged. The start is refused if the bucket's settings have changed since. */
  readonly checked?: Place;
}

interface Place {
  readonly migration: ReadRow<MigrationRow> | undefined;
  readonly bucket: ReadRow<LoadedBucket> | undefined;
  readonly onDisks?: ReadRow<DiskBucket> | undefined;
  readonly isContinued: boolean;
  /** Whether the store is a site of a pair. */
  readonly isPaired: boolean;
}

export type StartPlan = Place & Pick<StartRequest, 'settings' | 'lifecycle'>;

/** Checks all that doesn't depend on the source's settings. */
export async function readPlace(context: EngineContext, request: StartPlace): Promise<Place> {
  const { bucket: name } = request;
  checkBucketName(name);
  await context.requireFormat(3);
  const pair = await pairRow.read(context.state);
  const isPaired = pair !== undefined;
  // A migration that is running goes on, because clients already see its objects.
  if ((pair?.order.here ?? 'open') !== 'open')
    refuseState(
      'This site takes no writes, because the other site of its pair has taken over. Migrate there.',
    );
  const source = await context.remotes.bucket(request, { isUrgent: true, isSource: true });
  const onDisks = request.remote === disksRemote ? await diskBuckets.at(name).find(context.state) : undefined;
  if (onDisks?.row.stage === 'freeing' || onDisks?.row.stage === 'freed')
    refuseState(`Bucket ${name} has been freed on MinIO's disks, so it can't be migrated again.`);
  const hasOnlyCopies = (await freedKeys.at(name).read(context.state)) !== undefined;
  if (
    hasOnlyCopies &&
    request.remote === disksRemote &&
    request.continues !== true &&
    onDisks?.row.stage !== 'waiting'
  )
    refuseState(
      `Keys of bucket ${name} were freed on MinIO's disks, so their only copy is here. Keep the bucket, and start with -continue.`,
    );
  if (context.protection.plainBuckets.has(name))
    refuseState(`Bucket ${name} serves a directory, so nothing can be migrated into it.`);
  const migration = await migrationRows.at(name).find(context.state);
  const bucket = await findBucket(context, name);
  if (migration?.row.step === 'cleanup')
    refuseState(`The last migration of bucket ${name} is still being cleaned up. Try again later.`);
  if (bucket === undefined) return { migration, bucket, onDisks, isPaired, isContinued: false };
  const { owner, settings } = bucket.row;
  if (owner.id !== request.owner.id) refuseState(`Bucket ${name} belongs to another account.`);
  if (settings.has('migration')) refuseState(`Bucket ${name} is already being migrated.`);
  // A cancelled migration leaves no row, but every start sets this mark.
  const mayContinue = bucket.row.hasForeignIds === true;
  const isContinued = mayContinue && request.continues === true;
  const { items } = await context.state.scan({
    table: 'versions',
    prefix: orderedPrefix(name, ''),
    limit: 1,
  });
  if (items.length > 0 && !isContinued) {
    const emptying = hasOnlyCopies
      ? "It has the only copy of what was freed on MinIO's disks, so"
      : 'Delete all its versions and delete markers, or';
    const remedy = mayContinue ? ` ${emptying} start with -continue.` : '';
    refuseState(`Bucket ${name} exists here and is not empty.${remedy}`);
  }
  // An earlier release would replace what clients have written.
  if (isContinued) await context.requireFormat(5);
  if (await isSameBucket(source, bucket.row))
    refuseState(`Remote ${request.remote} leads to this store, so bucket ${name} would be its own source.`);
  return { migration, bucket, onDisks, isPaired, isContinued };
}

export async function planStart(context: EngineContext, request: StartRequest): Promise<StartPlan> {
  const place = await readPlace(context, request);
  await checkEventFormat(context, request.settings.get('notification'));
  const { bucket, migration, isContinued } = place;
  const { bucket: name, lifecycle, checked } = request;
  if (!isContinued) await checkEncryptionFormat(context, request.settings.get('encryption'));
  if (bucket === undefined) return { ...place, settings: request.settings, lifecycle };
  const own = bucket.row.settings;
  if (checked !== undefined && !isDeepStrictEqual(new Map(checked.bucket?.row.settings), new Map(own)))
    refuseState(`The settings of bucket ${name} have just changed. Try again.`);
  // The source's own rules, which the finish of a trial has started, wait for the finish again.
  if (
    own.has('lifecycle') &&
    withoutIds(own.get('lifecycle')).symmetricDifference(withoutIds(lifecycle)).size > 0
  )
    refuseState(`Bucket ${name} has lifecycle rules, which could delete what arrives. Delete them first.`);
  // A bucket in use gets only what versions need to arrive. The source's policy could open what was closed here.
  const settings = new Map(
    [...request.settings].filter(
      ([setting]) => !isContinued || (setting === 'versioning' && !own.has(setting)),
    ),
  );
  if (settings.get('versioning') === 'Suspended' && (own.has('object-lock') || own.has('replication')))
    refuseState(`Bucket ${name} needs versioning, which is suspended at the source.`);
  await checkRouteToSource(context, bucket.row, { source: request.remote });
  const wasFinished = migration !== undefined && bytesEqual(migration.row.bucketId, bucket.row.id);
  // Rules that were dropped at the finish stay dropped.
  return { ...place, settings, lifecycle: isContinued && wasFinished ? own.get('lifecycle') : lifecycle };
}

/** A rule without an ID gets another one each time that it is read from the source. The minimum size deletes nothing. */
export function withoutIds(lifecycle = '[]'): ReadonlySet<string> {
  return new Set(
    decodeLifecycle(lifecycle).map((rule) =>
      JSON.stringify({ ...rule, id: '', minimumSize: undefined, isMinio: undefined }),
    ),
  );
}

export function refuseState(message: string): never {
  return refuse('InvalidBucketState', message);
}
