/** The operator's order to free MinIO's files as they are copied. */
import { commit } from '../../engine/commit.ts';
import { enter } from '../control.ts';
import { migrationRows, storeMigration } from '../rows.ts';
import { refuseState } from '../start_plan.ts';
import { disksRemote } from '../../remotes/remote.ts';
import type { FreeOptions } from './free.ts';
import { requireNoProcess, type DiskWork } from './guards.ts';
import { diskStore, freedKeys, freeOrder, nothingFreed, readDiskBuckets } from './rows.ts';
import { afterRestore } from './source.ts';

const lossNote =
  'restored: the metadata went back to a time before some keys were freed in MinIO, so objects of these keys are missing';

/**
 * Stores the order, unless it was given before. With `acceptsLosses`, it also gives up the keys that were freed after the
 * time from which the metadata was restored.
 * @throws BackendError InvalidBucketState; ServiceUnavailable if a process is too old
 */
export async function orderFreeing(work: DiskWork, { acceptsLosses = false }: FreeOptions): Promise<void> {
  const { context, source } = work;
  const { state } = context;
  if ((await diskStore.read(state)) === undefined) refuseState("Nothing has moved in from MinIO's disks.");
  // An earlier release would take a bucket whose keys were freed for whole.
  await context.requireFormat(12);
  await requireNoProcess(work);
  for (const { bucket, stage } of await readDiskBuckets(state)) {
    if (stage === 'freed' || !(await source.marks(bucket)).isAheadOfMetadata) continue;
    if (!acceptsLosses)
      refuseState(`Keys of bucket ${bucket} were freed after the time of this metadata. ${afterRestore}.`);
    await giveUpFreedKeys(work, bucket);
  }
  const sinceMs = state.timeMs() ?? refuseState("The store's time is not known yet. Try again.");
  await freeOrder.replace(state, { from: undefined, to: { sinceMs } });
}

async function giveUpFreedKeys(work: DiskWork, bucket: string): Promise<void> {
  const { context, source, signal } = work;
  const { state } = context;
  const own = freedKeys.at(bucket);
  const marked = (await source.marks(bucket)).batches;
  const batches = await commit(context, async () => {
    const [freed, found] = [await own.find(state), await migrationRows.at(bucket).find(state)];
    const before = freed?.row ?? nothingFreed;
    const after = { ...before, batches: Math.max(1, marked, before.batches) };
    const row = found?.row.remote === disksRemote ? found.row : undefined;
    const changed = row && {
      ...(row.phase === 'verify' ? { ...enter(row, 'verify'), checked: 0, problems: 0 } : row),
      ...{ revision: row.revision + 1, left: undefined, sweep: undefined, error: undefined },
      notes: [...new Set([...row.notes, lossNote])],
    };
    return {
      conditions: [own.unchanged(freed), migrationRows.at(bucket).unchanged(found)],
      operations: [own.put(after), ...(changed === undefined ? [] : storeMigration(changed))],
      freesSpace: true,
      result: after.batches,
    };
  });
  // This also replaces a mark that is damaged.
  for (const disk of (await requireNoProcess(work)).disks)
    await disk.call({ name: 'mark', signal }, bucket, batches);
}
