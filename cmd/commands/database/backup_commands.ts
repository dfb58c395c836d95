import type { Call } from '../../cli/call.ts';
import { exitCodes } from '../../../server/errors.ts';
import { readBackup } from '../../../provision/database/backup.ts';
import { describeKeys } from '../../../provision/database/backup_keys.ts';
import { DatabaseRefusedError } from '../../../server/database/database_admin.ts';
import { backupJson } from './backup_json.ts';
import { confirmRestore, finishPair } from './confirm_restore.ts';
import { hasNoReplicas, withEngine } from './open.ts';

export function backup(call: Call): Promise<number> {
  const file = call.arg(0);
  return withEngine(call, async (engine) => {
    const made = await engine.backUp(file);
    call.output.result({ file, ...backupJson(made) }, [
      `${file}: ${made.rows} rows${made.index === 0 ? '' : ` up to entry ${made.index}`}, contents ${made.contents}`,
      ...describeKeys(made.keys),
    ]);
    try {
      await engine.noteBackup(made);
    } catch (error) {
      if (!(error instanceof DatabaseRefusedError)) throw error;
      call.output.error(
        'failure',
        `the backup is whole, but could not be noted in the metadata, so content that is deleted from now on is not kept for it: ${error.message}`,
      );
      return exitCodes.failure;
    }
    return exitCodes.ok;
  });
}

export async function restore(call: Call): Promise<void> {
  if (usesArchive(call)) return import('./archive/restore.ts').then(({ restoreTo }) => restoreTo(call));
  const file = fileOf(call);
  const restored = await withEngine(call, async (engine, config) => {
    // The filesystem backend refuses the command, so there is nothing to ask.
    const pair = hasNoReplicas(config) ? undefined : await confirmRestore(call, { file, config });
    const loaded = await engine.restore(file, call.output);
    if (pair !== undefined) await finishPair(call, { pair, write: (operations) => engine.write(operations) });
    // A backup doesn't contain its own record, and may be needed once more.
    await engine.noteBackup(loaded).catch((error: unknown) => {
      if (!(error instanceof DatabaseRefusedError)) throw error;
      call.output.note(
        `content may not be kept for this backup any longer, so make a new one: ${error.message}`,
      );
    });
    return loaded;
  });
  call.output.result(backupJson(restored), [
    `${restored.rows} rows of ${restored.created} are restored and checked, contents ${restored.contents}`,
    ...describeKeys(restored.keys),
    "nothing is deleted as an orphan until 's3d admin audit resume'",
  ]);
}

export async function verify(call: Call): Promise<void> {
  if (usesArchive(call)) return import('./archive/restore.ts').then(({ verifyTo }) => verifyTo(call));
  const file = fileOf(call);
  const found = await readBackup(file);
  call.output.result({ file, ...backupJson(found) }, [
    `${file} is sound: ${found.rows} rows, contents ${found.contents}`,
    `made ${found.created} of cluster ${found.cluster}, entry ${found.index} of term ${found.term}`,
    `last write ${found.logTime ?? 'never'}`,
    ...describeKeys(found.keys),
  ]);
}

function usesArchive(call: Call): boolean {
  return ['to', 'chain', 'again'].some((flag) => call.has(flag));
}

function fileOf(call: Call): string {
  if (call.args.length === 0) throw call.mistake('FILE or -to TIME is missing');
  return call.arg(0);
}
