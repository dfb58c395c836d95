import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { durationText } from '../../base/text/durations.ts';
import { parseDate } from '../../base/time/parse_date.ts';
import type { ArchiveFiles } from '../../s3db/backup/archive/archive_files.ts';
import { baseName, restoreName, timeText } from '../../s3db/backup/archive/catalog.ts';
import { replayToBackup } from '../../s3db/backup/archive/replay.ts';
import { planRestore, type RestoreRequest } from '../../s3db/backup/archive/restore_plan.ts';
import type { Call } from '../../cmd/cli/call.ts';
import type { Config } from '../../server/config/config.ts';
import { readGcDelayMs } from '../../server/config/stored_values.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { backupJson, readBackup, restore, type CheckedBackup } from './backup.ts';
import { describeKeys } from './backup_keys.ts';
import { databaseConfig, s3dbConfig, withReplicas } from '../../cmd/commands/database/open.ts';
import { openFiles } from '../../cmd/commands/database/archive/target.ts';

/** The zone is required: a guess could restore a state that is hours off. */
const timeForm = /^\d{4}-\d\d-\d\dT\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?(?:Z|[+-]\d\d:\d\d)$/;

/** Runs `s3d admin db restore -to TIME`. */
export async function restoreTo(call: Call): Promise<void> {
  const { output } = call;
  const request = requestOf(call);
  const config = await s3dbConfig(call);
  await withReplicas({ call, config }, async (database) => {
    const files = await openFiles(config, call.args);
    const backup = await replay(
      { config, print: output.note },
      { files, request, use: (file) => restore(database, file, output) },
    );
    output.result(backupJson(backup), describe(backup, 'are restored and checked'));
    await recordRestore(files, output.note);
    output.note("nothing is deleted as an orphan until 's3d admin audit resume'");
    output.note('a new history begins here: archive it to a new directory or prefix');
  });
}

/** Runs `s3d admin db verify -to TIME`. */
export async function verifyTo(call: Call): Promise<void> {
  const config = await databaseConfig(call);
  const request = { ...requestOf(call), again: true };
  const files = await openFiles(config, call.args);
  const backup = await replay({ config, print: call.output.note }, { files, request, use: readBackup });
  call.output.result(backupJson(backup), describe(backup, 'can be restored'));
}

/** Replays the archive into a temporary backup, and passes that to `use`. */
async function replay(
  { config, print }: { readonly config: Config; readonly print: (line: string) => void },
  options: {
    readonly files: ArchiveFiles;
    readonly request: RestoreRequest;
    readonly use: (file: string) => Promise<CheckedBackup>;
  },
): Promise<CheckedBackup> {
  const { files, request, use } = options;
  const plan = await planRestore(files.store, request);
  const inspect = async (state: Pick<GlobalState, 'get'>): Promise<void> => {
    const delayMs = await readGcDelayMs(config, state);
    if (Date.now() - plan.timeMs <= delayMs) return;
    print(
      `warning: ${timeText(plan.timeMs)} is longer ago than [gc] delay (${durationText(delayMs)}): ` +
        'objects that were deleted or overwritten since may have lost their content',
    );
  };
  const directory = await mkdtemp(join(tmpdir(), 's3d-replay-'));
  try {
    print(`replaying ${baseName(plan.base)} and ${plan.segments.length} log files in ${directory}`);
    return await use(await replayToBackup(files, { plan, directory, inspect }));
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Records that the archive's history has ended. The archive may be read-only, which doesn't undo the restore. */
export async function recordRestore(files: ArchiveFiles, print: (line: string) => void): Promise<void> {
  try {
    await files.write(restoreName(Date.now()), new Uint8Array());
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    print(
      `warning: the restore could not be recorded in the archive, so a later one won't ask for -again: ${error.message}`,
    );
  }
}

function describe({ rows, created, index, contents, keys }: CheckedBackup, result: string): string[] {
  return [
    `${rows} rows of ${created} (entry ${index}) ${result}, contents ${contents}`,
    ...describeKeys(keys),
  ];
}

/** Reads the flags `-to`, `-chain` and `-again`. */
export function requestOf(call: Call): RestoreRequest {
  const [to = '', chain] = [call.text('to'), call.text('chain')];
  const timeMs = timeForm.test(to) ? parseDate(to) : undefined;
  if (timeMs === undefined && to !== 'latest') {
    throw call.mistake(
      `-to: expected a time with its zone, such as 2026-03-01T12:00:00Z, or latest; got '${to}'`,
    );
  }
  if (chain !== undefined && !/^\d{1,9}$/.test(chain)) {
    throw call.mistake(`-chain: expected the number of a chain, got '${chain}'`);
  }
  return {
    to: timeMs ?? 'latest',
    chain: chain === undefined ? undefined : Number(chain),
    again: call.has('again'),
  };
}
