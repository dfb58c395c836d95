/** Frees MinIO's files key by key. docs/internals/deletion.md has the conditions. */
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { essential } from '../../../s3db/database.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import type { ReadRow } from '../../state/row.ts';
import type { Checkpoints } from '../checkpoints.ts';
import { isWrittenAgain } from '../needs.ts';
import { nothing, plus } from '../progress.ts';
import { migrationRows, ROWS } from '../rows.ts';
import type { History, SourceVersion } from '../source.ts';
import { refuseState } from '../start_plan.ts';
import { hasArrived, isSame, readLocal, type Transfer } from '../transfer.ts';
import { CopyChecker } from './copies.ts';
import { toggled } from './digest.ts';
import { reasonOf, requireArchived, requireQuiet, requireWorkingArchive, type DiskWork } from './guards.ts';
import { freedKeys, nothingFreed, type CheckedKey } from './rows.ts';
import type { SourceDisk } from './source_disk.ts';

const readsAtOnce = 8;
/** Limits the size of the row that names a batch. */
const maxBatchBytes = 128 * 1024;

export interface KeyWork extends DiskWork {
  readonly transfer: Transfer;
  readonly checkpoints: Checkpoints;
  /** Versions that clients have deleted until this time of the store may go. */
  readonly deletedUntilMs: number;
  /** Stands for the time of a deletion that has none. */
  readonly orderedMs: number;
  /** Resolves when clients leave room for more. */
  readonly turn: () => Promise<void>;
}

export interface KeyResult {
  readonly freed: ReadonlySet<History>;
  /** Why the others stay, unless they only wait for `[gc] delay`. */
  readonly obstacle: string | undefined;
  /** Whether that holds up all keys, until it ends. */
  readonly isHeldUp: boolean;
}

/** Frees those of these keys that may go. They must have been listed with `shards`, after the last call of `endBatch`. */
export async function freeKeys(work: KeyWork, histories: readonly History[]): Promise<KeyResult> {
  const { context, transfer } = work;
  const bucket = transfer.bucket.name;
  const freed = new Set<History>();
  const result = { freed, obstacle: undefined as string | undefined, isHeldUp: false };
  try {
    const due = (
      await mapConcurrently(histories, readsAtOnce, async (one) => ((await isDue(work, one)) ? [one] : []))
    ).flat();
    if (due.length === 0) return result;
    // The attempt to end the last batch has told why it can't.
    if (((await freedKeys.at(bucket).read(context.state))?.pending.length ?? 0) > 0)
      return { ...result, isHeldUp: true };
    const { usedMs } = await requireQuiet(work);
    await requireWorkingArchive(work);
    const checker = new CopyChecker(work, bucket);
    const sound = await mapConcurrently(due, readsAtOnce, async (history) => {
      await work.turn();
      const fault = await checker.faultOf(history.key);
      if (fault === undefined) return [history];
      result.obstacle = fault.message;
      result.isHeldUp ||= fault.isPassing;
      return [];
    });
    for (const batch of batchesOf(sound.flat())) {
      await beginBatch(work, batch);
      for (const history of batch) freed.add(history);
      await deleteBatch(work, { bucket, usedMs });
    }
    return result;
  } catch (error) {
    return { freed, obstacle: reasonOf(error), isHeldUp: true };
  }
}

/**
 * Deletes what an interruption has left of a bucket's last batch. Its copies are checked again, because time has passed.
 * @throws BackendError InvalidBucketState
 */
export async function endBatch(work: DiskWork, bucket: string): Promise<void> {
  const { state } = work.context;
  const found = await freedKeys.at(bucket).find(state);
  if (found === undefined || found.row.pending.length === 0) return;
  const { pending, migration } = found.row;
  // A later migration has not checked these keys, and may not have their copies. It frees them in its own time.
  if ((await migrationRows.at(bucket).read(state))?.id !== migration)
    return forgetBatch(work, { bucket, found });
  const { usedMs } = await requireQuiet(work);
  const checker = new CopyChecker(work, bucket);
  await mapConcurrently(pending, readsAtOnce, async ({ key }) => {
    const fault = await checker.faultOf(key);
    if (fault !== undefined) refuseState(fault.message);
  });
  await deleteBatch(work, { bucket, usedMs });
}

/** Returns whether each version of a key could be read, and is here or was deleted long enough ago. */
async function isDue(work: KeyWork, { key, versions }: History): Promise<boolean> {
  if (!versions.every(({ shards }) => shards?.isReadable === true)) return false;
  if (!(await hasArrived(work.transfer, key))) return false;
  for (const version of versions) if (!(await isReplaced(work, version))) return false;
  return true;
}

async function isReplaced(
  { context, transfer, deletedUntilMs, orderedMs }: KeyWork,
  version: SourceVersion,
): Promise<boolean> {
  const local = await readLocal(transfer, version);
  if (local !== 'deleted')
    return local?.isImported === true && local.isAtSource !== true && isSame(local, version);
  if (await isWrittenAgain(transfer, version)) return false;
  const tombstone = await ROWS.tombstone(transfer.migration, version).read(context.state);
  return (tombstone?.atMs ?? orderedMs) <= deletedUntilMs;
}

function checkedKeyOf({ key, versions: [newest] }: History): CheckedKey {
  return { key, stamps: newest?.shards?.stamps ?? [] };
}

function batchesOf(histories: readonly History[]): History[][] {
  let bytes = 0;
  const numberOf = ({ key, stamps }: CheckedKey): number =>
    Math.floor((bytes += Buffer.byteLength(key) + 5 * stamps.length + 16) / maxBatchBytes);
  return [...Map.groupBy(histories, (history) => numberOf(checkedKeyOf(history))).values()];
}

/** Records the keys first, because a key that is gone from some disks can't be listed reliably any more. */
async function beginBatch({ context, checkpoints }: KeyWork, histories: readonly History[]): Promise<void> {
  const { id, bucket, proof, error } = checkpoints.row;
  const row = freedKeys.at(bucket);
  const { batches, bytes } = (await row.read(context.state)) ?? nothingFreed;
  const amount = plus(
    nothing,
    histories.flatMap(({ versions }) => versions),
  );
  const operation = row.put({
    batches: batches + 1,
    migration: id,
    pending: histories.map(checkedKeyOf),
    bytes: bytes + amount.bytes,
  });
  await checkpoints.save(
    { error, proof: proof?.sum && { ...proof, sum: toggled(proof.sum, histories) } },
    { operations: [operation], freesSpace: true },
  );
}

async function deleteBatch(
  work: DiskWork,
  { bucket, usedMs }: { readonly bucket: string; readonly usedMs: number },
): Promise<void> {
  const { context, source, signal } = work;
  const found = await freedKeys.at(bucket).find(context.state);
  if (found === undefined) return;
  const { batches, pending } = found.row;
  // With this row in the archive too, a recovery from there is never behind the marks.
  await requireArchived(work);
  const { disks } = await requireQuiet(work, usedMs);
  if ((await source.marks(bucket)).batches > batches)
    refuseState(`The disks have freed more of bucket ${bucket} than this metadata knows.`);
  // A disk that fails holds up the freeing, but not the copying, which is then more urgent than ever.
  const onEach = (call: (disk: SourceDisk) => Promise<void>): Promise<unknown> =>
    mapConcurrently(disks, disks.length, (disk) =>
      call(disk).catch((error: unknown) => {
        signal.throwIfAborted();
        refuseState(`Files can't be deleted on ${disk.text}: ${messageOf(error)}`);
      }),
    );
  await onEach((disk) => disk.call({ name: 'mark', signal }, bucket, batches));
  await onEach((disk) => disk.call({ name: 'removeKeys', signal }, bucket, pending));
  await forgetBatch(work, { bucket, found });
}

async function forgetBatch(
  { context }: DiskWork,
  { bucket, found }: { readonly bucket: string; readonly found: ReadRow<typeof nothingFreed> },
): Promise<void> {
  const to = { ...found.row, pending: [] };
  await freedKeys.at(bucket).replace(context.state, { from: found, to, conditions: [essential] });
}
