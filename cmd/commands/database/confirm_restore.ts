import { reviewBackup } from '../../../provision/database/backup_review.ts';
import { restoredPair, type RestoredPair } from '../../../provision/database/restored_pair.ts';
import type { Operation } from '../../../s3db/database.ts';
import { DatabaseRefusedError } from '../../../server/database/database_admin.ts';
import type { Config } from '../../../server/config/config.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { agreed } from '../recover/question.ts';

/**
 * Warns and asks if the backup needs files of MinIO that are gone, or is of a paired site. Any other restore has no question.
 * @throws UsageError unless the operator agrees
 */
export async function confirmRestore(
  call: Call,
  { file, config }: { readonly file: string; readonly config: Config },
): Promise<RestoredPair> {
  const { ofFreedFiles, pair } = await reviewBackup(file, config);
  const ofPair = restoredPair(pair, { unpairs: call.has('unpair') });
  for (const warning of [...ofFreedFiles, ...ofPair.warnings]) call.output.note(`warning: ${warning}`);
  // Scripts that restore a paired site have no -yes.
  const asks = ofFreedFiles.length > 0 || (ofPair.warnings.length > 0 && process.stdin.isTTY);
  if (asks && !(await agreed(call, 'Restore this metadata?')))
    throw new UsageError('nothing was restored', { kind: 'failure' });
  return ofPair;
}

/** Ends the pair in the restored metadata, if the operator has asked for that, and says what comes next. */
export async function finishPair(
  call: Call,
  {
    pair,
    write,
  }: { readonly pair: RestoredPair; readonly write: (operations: readonly Operation[]) => Promise<void> },
): Promise<void> {
  try {
    if (pair.operations.length > 0) await write(pair.operations);
  } catch (error) {
    if (!(error instanceof DatabaseRefusedError)) throw error;
    throw new UsageError(
      `the metadata is restored, but may still be paired; start no gateway, and restore it again into an empty database: ${error.message}`,
      { kind: 'failure', cause: error },
    );
  }
  for (const step of pair.steps) call.output.note(step);
}
