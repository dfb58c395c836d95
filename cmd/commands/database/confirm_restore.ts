import { warningsOfFreedFiles } from '../../../provision/database/freed_files.ts';
import type { Config } from '../../../server/config/config.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { agreed } from '../recover/question.ts';

/**
 * Warns and asks if the backup needs files of MinIO that are gone. Any other restore has no question.
 * @throws UsageError unless the operator agrees
 */
export async function confirmRestore(
  call: Call,
  { file, config }: { readonly file: string; readonly config: Config },
): Promise<void> {
  const warnings = await warningsOfFreedFiles(file, config);
  for (const warning of warnings) call.output.note(`warning: ${warning}`);
  if (warnings.length > 0 && !(await agreed(call, 'Restore this metadata?')))
    throw new UsageError('nothing was restored', { kind: 'failure' });
}
