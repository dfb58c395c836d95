import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { durationText } from '../../base/text/durations.ts';
import type { ArchiveFiles } from '../../s3db/backup/archive/archive_files.ts';
import { baseName, restoreName, timeText } from '../../s3db/backup/archive/catalog.ts';
import { replayToBackup } from '../../s3db/backup/archive/replay.ts';
import { planRestore, type RestoreRequest } from '../../s3db/backup/archive/restore_plan.ts';
import type { Config } from '../../server/config/config.ts';
import { readGcDelayMs } from '../../server/config/stored_values.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import type { Reporter } from '../reporter.ts';
import type { CheckedBackup } from './backup.ts';

interface ReplayOptions {
  readonly config: Config;
  readonly files: ArchiveFiles;
  readonly request: RestoreRequest;
  readonly reporter: Reporter;
}

/** Replays the archive into a temporary backup, and passes that to `use`. */
export async function replay(
  { config, files, request, reporter }: ReplayOptions,
  use: (file: string) => Promise<CheckedBackup>,
): Promise<CheckedBackup> {
  const plan = await planRestore(files.store, request);
  const inspect = async (state: Pick<GlobalState, 'get'>): Promise<void> => {
    const delayMs = await readGcDelayMs(config, state);
    if (Date.now() - plan.timeMs <= delayMs) return;
    reporter.note(
      `warning: ${timeText(plan.timeMs)} is longer ago than [gc] delay (${durationText(delayMs)}): ` +
        'objects that were deleted or overwritten since may have lost their content',
    );
  };
  const directory = await mkdtemp(join(tmpdir(), 's3d-replay-'));
  try {
    reporter.note(`replaying ${baseName(plan.base)} and ${plan.segments.length} log files in ${directory}`);
    return await use(await replayToBackup(files, { plan, directory, inspect }));
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Records that the archive's history has ended. The archive may be read-only, which doesn't undo the restore. */
export async function recordRestore(files: ArchiveFiles, reporter: Reporter): Promise<void> {
  try {
    await files.write(restoreName(Date.now()), new Uint8Array());
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    reporter.note(
      `warning: the restore could not be recorded in the archive, so a later one won't ask for -again: ${error.message}`,
    );
  }
}
