import { execFile } from 'node:child_process';
import { open } from 'node:fs/promises';
import { closingCommand } from '../../../base/files/file_rights.ts';
import { decodeText, TextEncodingError } from '../../../base/files/text_file.ts';
import { KeyringError } from './errors.ts';
import { Keyring } from './keyring.ts';

/** Source of the master keys: a key file, or a command that prints the content of a key file. */
export type KeySource = { readonly file: string } | { readonly command: readonly [string, ...string[]] };

const maxTextBytes = 1024 * 1024;
const commandMs = 30_000;

/**
 * Reads the keys that encrypt stored content, in the format that `s3d` uses for `[encryption]`: 32 bytes in hexadecimal
 * digits or base64, or TOML with several keys. Only the owner may have access to the file. Its group may read it too if
 * the file is read-only or belongs to another user.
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
  return parseKeys(await readKeys(source), source);
}

/** Returns the content of the key file, or the output of the command. */
export function readKeys(source: KeySource): Promise<Uint8Array> {
  return 'file' in source ? readPrivateFile(source.file) : runCommand(source.command, nameOf(source));
}

function nameOf(source: KeySource): string {
  return 'file' in source ? source.file : `key_command '${source.command[0]}'`;
}

/** @throws KeyringError */
export function parseKeys(bytes: Uint8Array, source: KeySource): Keyring {
  const name = nameOf(source);
  try {
    return Keyring.parse(decodeText(Buffer.from(bytes), name, { hasAsciiValues: true }), name);
  } catch (error) {
    throw error instanceof TextEncodingError ? new KeyringError('malformed', name, error.problem) : error;
  }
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
export async function readPrivateFile(file: string): Promise<Buffer> {
  const handle = await open(file, 'r').catch((error: unknown) => {
    throw codeOf(error) === 'ENOENT'
      ? new KeyringError(
          'missing',
          file,
          'there is no such file. Copy that of another gateway, or the one that this store had; for a new store: (umask 077; openssl rand -base64 32 > FILE)',
        )
      : unreadable(file, error);
  });
  try {
    const { mode, uid, size } = await handle.stat();
    refuseExposed(file, { mode, uid });
    if (size > maxTextBytes) throw new KeyringError('malformed', file, 'is too big for a key file');
    return await handle.readFile();
  } catch (error) {
    throw error instanceof KeyringError ? error : unreadable(file, error);
  } finally {
    await handle.close();
  }
}

/**
 * Kubernetes, systemd and administrators give a secret to a service through the group: in a file of root, or in a read-only
 * one. In a file that this user wrote, the group's permission is a leftover of the umask.
 */
function refuseExposed(file: string, { mode, uid }: { readonly mode: number; readonly uid: number }): void {
  const isOwn = uid === process.geteuid?.();
  const groupMayRead = !isOwn || (mode & 0o200) === 0;
  if ((mode & (groupMayRead ? 0o037 : 0o077)) === 0) return;
  const shown = (mode & 0o777).toString(8).padStart(4, '0');
  const remedy = closingCommand(file, { uid });
  throw new KeyringError(
    'exposed',
    file,
    `is open to others on this machine (mode ${shown}); run: ${remedy}`,
  );
}

/** Runs the program without a shell and returns its output. Error messages show only the first line of its stderr. */
function runCommand(command: readonly [string, ...string[]], name: string): Promise<Buffer> {
  const [program, ...args] = command;
  return new Promise((resolve, reject) => {
    const child = execFile(
      program,
      args,
      { timeout: commandMs, maxBuffer: maxTextBytes, killSignal: 'SIGKILL', encoding: 'buffer' },
      (error, stdout, stderr) => {
        if (error === null) resolve(stdout);
        else
          reject(causedBy(error, new KeyringError('command-failed', name, describe(error, String(stderr)))));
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

function unreadable(file: string, cause: unknown): KeyringError {
  return causedBy(cause, new KeyringError('unreadable', file, `can't be read (${codeOf(cause)})`));
}

/**
 * Adds the code of a system error as the cause, because it tells whether the failure may pass. The rest is left out: causes
 * are logged, and the error of a command has its arguments.
 */
function causedBy(cause: unknown, error: KeyringError): KeyringError {
  const { code } = cause as { readonly code?: unknown };
  if (typeof code === 'string') error.cause = Object.assign(new Error(code), { code });
  return error;
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? String(error);
}
