/** Decides where an undo finds the past, and where it puts it. */
import { isoTime } from '../../../base/time/iso_time.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import type { BucketSetting } from '../../backend.ts';
import { decodeLifecycle } from '../../lifecycle/rules.ts';
import { BackendError } from '../../errors.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import { checkBucketName } from '../buckets/bucket_names.ts';
import { checkTransitions } from '../buckets/check_transitions.ts';
import { refuse, type EngineContext } from '../context.ts';
import { termsOf } from '../paired_buckets.ts';
import { findBucket } from '../read_bucket.ts';
import { orderedPrefix } from '../rows/row_keys.ts';
import { emptyLog, undoLogs, type UndoLog, type UndoOrder } from '../rows/undo_rows.ts';
import type { ReadRow } from '../../state/row.ts';
import { undoSwitch } from '../../state/undo_switch.ts';
import { historiesNamed, horizonOf, type History } from './history.ts';
import { checkTarget } from './steps.ts';

/** These belong to work that has ended with the bucket, or a pair of sites makes them again. */
const notRestored: readonly BucketSetting[] = ['migration', 'replication', 'site', 'watch'];
/** A copy of a moment is private, but protects its objects like the original. */
const ofCopy: readonly BucketSetting[] = ['encryption', 'ownership', 'public-access-block'];

export interface UndoRequest {
  readonly bucket: string;
  /** Default: all keys. */
  readonly prefix?: string | undefined;
  /** Whether `prefix` is one key. Default: false. */
  readonly isExact?: boolean | undefined;
  /** The moment, in milliseconds since 1970. */
  readonly toMs: number;
  /** Whether objects that an undo has brought back since the moment go again. Default: false. */
  readonly takesBack?: boolean | undefined;
  /** A new or empty bucket that gets a copy of the moment. Default: the bucket itself goes back. */
  readonly into?: string | undefined;
}

export interface Resolved {
  readonly order: UndoOrder;
  readonly source: History;
  readonly log: ReadRow<UndoLog> | undefined;
  /** The settings with which the target must be created. Absent if it exists. */
  readonly newSettings?: ReadonlyMap<BucketSetting, string>;
  /** Remarks for the operator, in whole sentences. */
  readonly notes: readonly string[];
}

/** @throws BackendError if the undo is impossible */
export async function resolveOrder(context: EngineContext, request: UndoRequest): Promise<Resolved> {
  const { bucket, prefix = '', isExact = false, toMs, takesBack = false, into } = request;
  if (toMs > context.clock()) refuse('InvalidArgument', `${isoTime(toMs)} is in the future.`);
  if (into === bucket) refuse('InvalidArgument', 'A copy needs another bucket than the original.');
  if (into !== undefined) checkBucketName(into);
  const all = await historiesNamed(context, bucket);
  const source = all.find(({ deleted }) => (deleted?.endedMs ?? Infinity) > toMs);
  if (source === undefined) {
    const endedMs = all.at(-1)?.deleted?.endedMs;
    if (endedMs !== undefined)
      refuse(
        'InvalidArgument',
        `The bucket ${bucket} was deleted at ${isoTime(endedMs)}. Choose a moment before that.`,
      );
    refuse('NoSuchBucket', `There is no bucket ${bucket}, and none of this name is kept.`);
  }
  const log = await undoLogs.at(source.bucket.id).find(context.state);
  const horizonMs =
    horizonOf(context, source.bucket, log?.row ?? emptyLog) ?? (await refuseWithout(context, bucket));
  if (toMs < horizonMs)
    refuse('InvalidArgument', `The bucket ${bucket} can go back only to ${isoTime(horizonMs)}.`);
  const name = into ?? bucket;
  const target = (await findBucket(context, name))?.row;
  const isCopy = into !== undefined;
  const order = {
    bucket,
    bucketId: source.bucket.id,
    prefix,
    isExact,
    toMs,
    takesBack,
    target: name,
    isCopy,
  };
  const notes =
    toMs < source.bucket.createdMs
      ? [`The bucket was created only at ${isoTime(source.bucket.createdMs)}.`]
      : [];
  if (source.bucket.settings.has('migration'))
    refuse(
      'InvalidBucketState',
      `The bucket ${bucket} is being migrated, or was when it was deleted, so its past isn't all here.`,
    );
  if (target === undefined) {
    const newSettings = await settingsFor(context, { source: source.bucket, isCopy, notes });
    return {
      source,
      log,
      newSettings,
      notes,
      order: { ...order, targetId: new Uint8Array(0), keepsAccess: !isCopy },
    };
  }
  await checkExisting(context, { source: source.bucket, target, isCopy });
  if (target.settings.has('lifecycle')) notes.push(lifecycleNote);
  const keepsAccess = !isCopy && termsOf(source.bucket) === termsOf(target);
  if (!isCopy && !bytesEqual(target.id, source.bucket.id))
    notes.push(
      `The bucket has been created again since. It keeps its present settings${keepsAccess ? '' : ', and the objects come back without their ACLs'}.`,
    );
  return { source, log, notes, order: { ...order, targetId: target.id, keepsAccess } };
}

const lifecycleNote =
  'The bucket has lifecycle rules. Objects keep their age, so the rules delete again whatever is due.';

async function checkExisting(
  context: EngineContext,
  {
    source,
    target,
    isCopy,
  }: { readonly source: LoadedBucket; readonly target: LoadedBucket; readonly isCopy: boolean },
): Promise<void> {
  const { name } = target;
  if (target.owner.id !== source.owner.id)
    refuse(
      'BucketAlreadyExists',
      `The bucket ${name} belongs to another account. Copy the moment into a new bucket instead.`,
    );
  checkTarget(target, { target: name, targetId: target.id });
  // Otherwise the undo would destroy what it overwrites.
  if (horizonOf(context, target, emptyLog) === undefined) await refuseWithout(context, name);
  if (!isCopy) return;
  const { items } = await context.state.scan({
    table: 'versions',
    prefix: orderedPrefix(name, ''),
    limit: 1,
  });
  if (items.length > 0)
    refuse('BucketNotEmpty', `The bucket ${name} is not empty. A copy needs a new or empty one.`);
}

async function settingsFor(
  context: EngineContext,
  {
    source,
    isCopy,
    notes,
  }: { readonly source: LoadedBucket; readonly isCopy: boolean; readonly notes: string[] },
): Promise<ReadonlyMap<BucketSetting, string>> {
  const settings = new Map(
    [...source.settings].filter(([name]) => (isCopy ? ofCopy.includes(name) : !notRestored.includes(name))),
  );
  if (isCopy) return settings;
  if (source.isVersionedByPair === true) settings.delete('versioning');
  notes.push('The bucket comes back with the policy and the other settings that it had when it was deleted.');
  if (source.settings.has('replication') && !source.settings.has('site'))
    notes.push('Its replication rules do not come back. Set them again.');
  try {
    await checkTransitions(context, decodeLifecycle(settings.get('lifecycle') ?? '[]'));
  } catch (error) {
    if (!(error instanceof BackendError && error.code === 'InvalidStorageClass')) throw error;
    settings.delete('lifecycle');
    notes.push('Its lifecycle rules do not come back, because they name a storage class that is gone.');
  }
  if (settings.has('lifecycle')) notes.push(lifecycleNote);
  return settings;
}

export async function refuseWithout({ state, protection }: EngineContext, bucket: string): Promise<never> {
  if (protection.plainBuckets.has(bucket))
    refuse('NotImplemented', 'A bucket that serves a directory has no undo.');
  const isEnabled = (await undoSwitch.read(state)) !== undefined;
  const command = isEnabled ? `s3d admin undo window ${bucket} 7d` : 's3d admin undo enable';
  return refuse(
    'InvalidBucketState',
    `The bucket ${bucket} has no undo window, so it keeps nothing. '${command}' gives it one from now on.`,
  );
}
