import { execFile } from 'node:child_process';
import { open } from 'node:fs/promises';
import { withoutByteOrderMark } from '../../base/files/text_file.ts';
import { KeyringError } from './errors.ts';
import { Keyring } from './keyring.ts';

/** Source of the master keys: a key file, or a command that prints the content of a key file. */
export type KeySource = { readonly file: string } | { readonly command: readonly [string, ...string[]] };

const maxTextBytes = 1024 * 1024;
const commandMs = 30_000;

/**
 * Reads the keys that encrypt stored content, in the format that `s3d` uses for `[encryption]`: 32 bytes in hexadecimal
 * digits or base64, or TOML with several keys. Only the owner may have access to the file.
 *
 * @example
 * const backend = await openFilesystemBackend({
 *   basePath: 'data',
 *   region: 'us-east-1',
 *   encryption: { atRest: true, readKeyring: () => readKeyring({ file: 'keys' }) },
 * });
 * @throws KeyringError that names the source, the mistake and the correct form
 */
export async function readKeyring(source: KeySource): Promise<Keyring> {
  checkSource(source);
  if ('file' in source) return Keyring.parse(await readPrivateFile(source.file), source.file);
  const name = `key_command '${source.command[0]}'`;
  return Keyring.parse(await runCommand(source.command, name), name);
}

/**
 * Checks the type of the argument. The message shows only its type, because somebody may have passed the key itself.
 */
function checkSource(source: unknown): void {
  const given = typeof source === 'object' && source !== null ? source : {};
  const isFile = 'file' in given && typeof given.file === 'string' && given.file !== '';
  const isCommand =
    'command' in given &&
    Array.isArray(given.command) &&
    given.command.length > 0 &&
    given.command.every((word) => typeof word === 'string');
  if (isFile || isCommand) return;
  const keys = Object.keys(given).join(', ');
  const shown = keys === '' ? `a value of type ${typeof source}` : `an object with ${keys}`;
  throw new KeyringError(
    'malformed',
    'readKeyring',
    `source must be { file: 'PATH' } or { command: ['PROGRAM', 'ARGUMENT'] }, not ${shown}`,
  );
}

/** Reads a file after checking its mode. Both steps use the same open file, so it can't be replaced in between. */
async function readPrivateFile(file: string): Promise<string> {
  const handle = await open(file, 'r').catch((error: unknown) => {
    const code = codeOf(error);
    throw code === 'ENOENT'
      ? new KeyringError(
          'missing',
          file,
          'there is no such file. Copy that of another gateway, or the one that this store had; for a new store: (umask 077; openssl rand -base64 32 > FILE)',
        )
      : new KeyringError('unreadable', file, `can't be read (${code})`);
  });
  try {
    const { mode, size } = await handle.stat();
    if ((mode & 0o077) !== 0) {
      const shown = (mode & 0o777).toString(8).padStart(4, '0');
      throw new KeyringError(
        'exposed',
        file,
        `is open to others on this machine (mode ${shown}); run: chmod 600 ${file}`,
      );
    }
    if (size > maxTextBytes) throw new KeyringError('malformed', file, 'is too big for a key file');
    return withoutByteOrderMark(await handle.readFile('utf8'));
  } catch (error) {
    throw error instanceof KeyringError
      ? error
      : new KeyringError('unreadable', file, `can't be read (${codeOf(error)})`);
  } finally {
    await handle.close();
  }
}

/** Runs the program without a shell and returns its output. Error messages show only the first line of its stderr. */
function runCommand(command: readonly [string, ...string[]], name: string): Promise<string> {
  const [program, ...args] = command;
  return new Promise((resolve, reject) => {
    const child = execFile(
      program,
      args,
      { timeout: commandMs, maxBuffer: maxTextBytes, killSignal: 'SIGKILL', encoding: 'utf8' },
      (error, stdout, stderr) => {
        if (error === null) resolve(stdout);
        else reject(new KeyringError('command-failed', name, describe(error, stderr)));
      },
    );
    child.stdin?.end();
  });
}

function describe(
  error: Error & { readonly code?: unknown; readonly killed?: boolean },
  stderr: string,
): string {
  if (error.killed === true) return `printed no key within ${commandMs / 1000} s`;
  if (typeof error.code === 'string') return `can't be run (${error.code})`;
  const [line = ''] = stderr.trim().split('\n');
  return `failed with exit code ${String(error.code)}${line === '' ? '' : `: ${line.slice(0, 200)}`}`;
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? String(error);
}
