import { randomBytes } from 'node:crypto';
import { link, open, rename, stat, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { changeMode, closingCommand, rightsOf, takeRights } from '../../base/files/file_rights.ts';
import { makeDirectory } from '../../base/files/durable_directories.ts';
import { syncDirectory } from '../../base/files/durable_files.ts';
import { readTextFile, TextEncodingError } from '../../base/files/text_file.ts';
import { shellQuote } from '../config/command_line.ts';
import { CertificateError } from './errors.ts';

function errorCode(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException).code;
}

/**
 * Returns the text of a file whose values are ASCII, or undefined if there is no such file.
 * @throws CertificateError for all other errors
 */
export async function readIfPresent(file: string): Promise<string | undefined> {
  try {
    return await readTextFile(file, { hasAsciiValues: true });
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return undefined;
    if (error instanceof TextEncodingError) throw new CertificateError('malformed', file, error.problem);
    throw new CertificateError('unreadable', file, {
      text: `can't be read (${errorCode(error) ?? String(error)})`,
      cause: error,
    });
  }
}

/**
 * Returns a file's text.
 * @throws CertificateError `missing` with the hint, or `unreadable`
 */
export async function readRequired(file: string, hint: string): Promise<string> {
  const text = await readIfPresent(file);
  if (text === undefined) throw new CertificateError('missing', file, `there is no such file; ${hint}`);
  return text;
}

const groupWrites = 0o020;

/**
 * Checks that only the owner of the file can change it, and that only the owner and the group can read it. If the group
 * can write to it, this permission is removed: Kubernetes adds it to all files of a volume with `fsGroup`.
 * @throws CertificateError `exposed`
 */
export async function requirePrivate(file: string): Promise<void> {
  const { mode, uid } = await stat(file);
  const isOpen = (mode & 0o007) !== 0;
  if (!isOpen && (mode & groupWrites) === 0) return;
  if (!isOpen && (await changeMode(file, mode & 0o777 & ~groupWrites))) return;
  const shown = (mode & 0o777).toString(8).padStart(4, '0');
  throw new CertificateError(
    'exposed',
    file,
    `${isOpen ? 'is open to everybody on this machine' : 'can be changed by its group'} (mode ${shown}); ` +
      `run: ${closingCommand(shellQuote(file), { uid })}`,
  );
}

/**
 * Runs a function that writes a file.
 * @throws CertificateError `unwritable` instead of the system's errors
 */
async function writing<T>(file: string, write: () => Promise<T>): Promise<T> {
  try {
    return await write();
  } catch (error) {
    const code = errorCode(error);
    if (error instanceof CertificateError || code === undefined) throw error;
    throw new CertificateError('unwritable', file, { text: `can't be written (${code})`, cause: error });
  }
}

/**
 * Creates a directory and its parents durably if they are missing.
 * @throws CertificateError `unwritable`
 */
export async function ensureDirectory(directory: string): Promise<void> {
  await writing(directory, () => makeDirectory(directory));
}

async function writeTemporary(file: string, text: string, mode: number): Promise<string> {
  const temporary = join(dirname(file), `.tmp-${process.pid}-${randomBytes(8).toString('hex')}`);
  const handle = await open(temporary, 'wx', mode);
  try {
    await handle.writeFile(text);
    await handle.sync();
  } catch (error) {
    await unlink(temporary);
    throw error;
  } finally {
    await handle.close();
  }
  return temporary;
}

/**
 * Creates a file with its complete text, or not at all. If the file exists, for example because another process was
 * faster, it isn't changed.
 * @returns the text that the file now has, and whether this call wrote it
 * @throws CertificateError `unwritable`
 */
export async function createOnce(
  file: string,
  options: { text: string; mode: number },
): Promise<{ text: string; created: boolean }> {
  return await writing(file, async () => {
    const temporary = await writeTemporary(file, options.text, options.mode);
    try {
      await link(temporary, file);
    } catch (error) {
      if (errorCode(error) !== 'EEXIST') throw error;
      return { text: await readRequired(file, 'it was removed a moment ago; try again'), created: false };
    } finally {
      await unlink(temporary);
    }
    await syncDirectory(dirname(file));
    return { text: options.text, created: true };
  });
}

/**
 * Replaces a file's text atomically. The file keeps its owner, group and mode.
 * @throws CertificateError `unwritable`
 */
export async function replaceFile(file: string, options: { text: string; mode: number }): Promise<void> {
  await writing(file, async () => {
    const temporary = await writeTemporary(file, options.text, options.mode);
    try {
      await copyRights(file, temporary);
      await rename(temporary, file);
    } catch (error) {
      await unlink(temporary);
      throw error;
    }
    await syncDirectory(dirname(file));
  });
}

async function copyRights(from: string, to: string): Promise<void> {
  const source = await open(from, 'r');
  try {
    const target = await open(to, 'r+');
    try {
      if (await takeRights(target, await rightsOf(source))) await target.sync();
    } finally {
      await target.close();
    }
  } finally {
    await source.close();
  }
}
