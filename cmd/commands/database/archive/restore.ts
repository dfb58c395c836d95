import { parseDate } from '../../../../base/time/parse_date.ts';
import { readBackup, restore, type CheckedBackup } from '../../../../provision/database/backup.ts';
import { describeKeys } from '../../../../provision/database/backup_keys.ts';
import { recordRestore, replay } from '../../../../provision/database/replay.ts';
import type { RestoreRequest } from '../../../../s3db/backup/archive/restore_plan.ts';
import type { Call } from '../../../cli/call.ts';
import { backupJson } from '../backup_json.ts';
import { confirmRestore, finishPair } from '../confirm_restore.ts';
import { databaseConfig, s3dbConfig, withReplicas } from '../open.ts';
import { openFiles } from '../../../../provision/database/archive_target.ts';

/** The zone is required: a guess could restore a state that is hours off. */
const timeForm = /^\d{4}-\d\d-\d\dT\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?(?:Z|[+-]\d\d:\d\d)$/;

/** Runs `s3d admin db restore -to TIME`. */
export async function restoreTo(call: Call): Promise<void> {
  const { output } = call;
  const request = requestOf(call);
  const config = await s3dbConfig(call);
  await withReplicas({ call, config }, async (database) => {
    const files = await openFiles(config, call.args);
    const backup = await replay({ config, files, request, reporter: output }, async (file) => {
      const pair = await confirmRestore(call, { file, config });
      const loaded = await restore(database, file, output);
      await finishPair(call, { pair, write: (operations) => database.writeEssential(operations) });
      return loaded;
    });
    output.result(backupJson(backup), describe(backup, 'are restored and checked'));
    await recordRestore(files, output);
    output.note("nothing is deleted as an orphan until 's3d admin audit resume'");
    output.note('a new history begins here: archive it to a new directory or prefix');
  });
}

/** Runs `s3d admin db verify -to TIME`. */
export async function verifyTo(call: Call): Promise<void> {
  const config = await databaseConfig(call);
  const request = { ...requestOf(call), again: true };
  const files = await openFiles(config, call.args);
  const backup = await replay({ config, files, request, reporter: call.output }, readBackup);
  call.output.result(backupJson(backup), describe(backup, 'can be restored'));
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
