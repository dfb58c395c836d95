import { readFile, stat } from 'node:fs/promises';
import { hasCode } from '../../../base/system_errors.ts';
import { decodeText, TextEncodingError } from '../../../base/files/text_file.ts';
import { UsageError } from '../../../server/errors.ts';

/** @throws UsageError */
export async function readLimitedFile(
  file: string,
  { maxMiB, advice }: { readonly maxMiB: number; readonly advice: string },
): Promise<Buffer> {
  const failed = (error: unknown): never => {
    throw fileError(file, error);
  };
  if ((await stat(file).catch(failed)).size > maxMiB * 1024 * 1024)
    throw new UsageError(`${file}: larger than ${maxMiB} MiB; ${advice}`, { kind: 'refused' });
  return readFile(file).catch(failed);
}

/** @throws UsageError */
export function textOfFile(bytes: Buffer, file: string): string {
  try {
    return decodeText(bytes, file);
  } catch (error) {
    throw fileError(file, error);
  }
}

export function fileError(file: string, error: unknown): UsageError {
  if (error instanceof TextEncodingError) return new UsageError(error.message, { kind: 'refused' });
  if (hasCode(error, 'EEXIST')) return new UsageError(`${file} exists; name a new file`, { kind: 'refused' });
  const { code = String(error) } = error as NodeJS.ErrnoException;
  return new UsageError(`${file} can't be used (${code})`, {
    kind: code === 'ENOENT' ? 'not_found' : 'failure',
    cause: error,
  });
}
