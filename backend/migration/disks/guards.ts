/** Conditions for deleting any of MinIO's files. Each throws BackendError InvalidBucketState unless it holds. */
import type { EngineContext } from '../../engine/context.ts';
import { BackendError } from '../../errors.ts';
import { awaitArchived } from '../../state/archive_hold.ts';
import { diskArchiveRow } from '../../state/archive_rows.ts';
import { auditHaltedKey } from '../../state/lineage.ts';
import { isAbsenceCertain } from '../../state/state_rows.ts';
import { refuseState } from '../start_plan.ts';
import type { DiskSource } from './source.ts';
import type { SourceDisk } from './source_disk.ts';

/** An idle MinIO writes to its disks at least once in this time. */
const quietMs = 120_000;

export interface DiskWork {
  readonly context: EngineContext;
  readonly source: DiskSource;
  readonly signal: AbortSignal;
}

export interface QuietDisks {
  /** The disks that have files of MinIO. */
  readonly disks: readonly SourceDisk[];
  /** When MinIO last used one of them. */
  readonly usedMs: number;
}

/** Returns the message of a condition that doesn't hold, and throws any other error. */
export function reasonOf(error: unknown): string {
  if (error instanceof BackendError && error.code === 'InvalidBucketState') return error.message;
  throw error;
}

/** Requires that every disk answers, and that no process of MinIO is found. */
export async function requireNoProcess({ source }: DiskWork): Promise<QuietDisks> {
  const seen = await source.see();
  const silent = seen.find(({ state }) => state === undefined);
  if (silent !== undefined) refuseState(`${silent.disk.text} does not answer, so MinIO may be using it.`);
  const disks = seen.flatMap(({ disk, state }) => (state?.hasSystem === true ? disk : []));
  const running = await source.runningMinio(disks);
  if (running !== undefined) refuseState(`MinIO is running on its disks, ${running}. Stop it first.`);
  return {
    disks,
    usedMs: Math.max(0, ...seen.map(({ state }) => state?.usedMs ?? 0)),
  };
}

/** Requires besides that deletion isn't halted, and that MinIO has used its disks neither lately, nor after `checkedMs`. */
export async function requireQuiet(work: DiskWork, checkedMs = Infinity): Promise<QuietDisks> {
  const { state, clock } = work.context;
  if (await state.exists('state', auditHaltedKey))
    refuseState("Deletion is halted, because the metadata may be outdated; see 's3d admin audit status'.");
  if (!(await isAbsenceCertain(state))) refuseState('The metadata has not passed its check.');
  const quiet = await requireNoProcess(work);
  if (quiet.usedMs > checkedMs)
    refuseState('MinIO has used its disks since they were checked, so its files stay.');
  const leftMs = quiet.usedMs + quietMs - clock();
  if (leftMs > 0)
    refuseState(
      `MinIO has just used its disks, and may still be running. If it is stopped, its files can be freed in ${Math.ceil(leftMs / 1000)} s.`,
    );
  return quiet;
}

export async function requireWorkingArchive({ context: { state } }: DiskWork): Promise<void> {
  const report = await diskArchiveRow.read(state);
  if (report?.state === 'waiting' || report?.state === 'yielded')
    refuseState(
      "The archive on the disks is not being written; 's3d admin health' says why. To free files without it, run 's3d admin config set archive.disks=false'.",
    );
}

/** Waits a few seconds at most until the archive has all rows that were read or written so far, if there is an archive. */
export async function requireArchived(work: DiskWork): Promise<void> {
  const { context, signal } = work;
  await requireWorkingArchive(work);
  if ((await awaitArchived(context.state, { newestMs: Infinity, signal })).beforeMs !== Infinity)
    refuseState("The archive on the disks does not have the copies' metadata yet.");
  // An archive that has stopped meanwhile lets the wait end too.
  await requireWorkingArchive(work);
}
