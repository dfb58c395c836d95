import { accessSync, constants, existsSync, readFileSync, realpathSync } from 'node:fs';
import { delimiter, dirname, join, resolve } from 'node:path';
import { isSea } from 'node:sea';
import { fileURLToPath } from 'node:url';
import { ownText } from '../../base/files/text_file.ts';
import { inText, shellQuote } from '../../base/text/shell_quote.ts';
import { givenValue } from './arguments.ts';

export { inText, shellQuote };

/** Properties of the shell that determine how the program can be called in it. */
interface Shell {
  readonly cwd: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Real path of `bin/s3d`, or of the single executable. */
  readonly launcher: string;
}

/** Returns a command line that runs s3d with these arguments in the shell from which this process was started. */
export function s3dCommand(...args: readonly string[]): string {
  const program = programName({ cwd: process.cwd(), env: process.env, launcher: findLauncher() });
  return [program, ...args.map(shellQuote)].join(' ');
}

/**
 * Like `s3dCommand`, for a command that must work in every folder. `npx s3d` works only in the folder of the
 * installation.
 */
export function s3dCommandAnywhere(...args: readonly string[]): string {
  const launcher = findLauncher();
  const name = programName({ cwd: process.cwd(), env: process.env, launcher });
  return [name === 's3d' ? name : shellQuote(launcher), ...args.map(shellQuote)].join(' ');
}

/** Returns the shell command that sets these environment variables. */
export function exportLine(variables: Readonly<Record<string, string>>): string {
  const words = Object.entries(variables).map(([name, value]) => `${name}=${shellQuote(value)}`);
  return ['export', ...words].join(' ');
}

const configFlags = [
  { flag: 'config', variable: 'CONFIG' },
  { flag: 'base-path', variable: 'BASE_PATH' },
] as const;

/**
 * Completes the commands in a message, such as 's3d certs', so that users can paste them. Adds how s3d is called in
 * this shell, and the flags that select this process's config. The code that writes the messages knows neither.
 *
 * The path of the config stays relative if it was given so. Paths in the config depend on the working directory too, so
 * in another directory the command should fail instead of using other data.
 */
export function completeCommands(
  text: string,
  argv: readonly string[] = process.argv.slice(2),
  env = process.env,
): string {
  return text.replaceAll(/'s3d ((?:admin|certs|disk|format)\b[^'\n]*)'/g, (whole, words: string) => {
    // A message that quotes an argument, such as the key 's3d admin info', gives no advice.
    if (argv.some((word) => word.includes(`s3d ${words}`))) return whole;
    const flags = configFlags.flatMap((of) => {
      const value = givenValue(argv, of, env);
      return value === undefined ? [] : [`-${of.flag}`, value];
    });
    return inText([s3dCommand(), words, ...flags.map(shellQuote)].join(' '));
  });
}

/** File beside the generated config of `s3d server`, with the value of `-disks` for `s3d recover`. */
export const recoveryDisksFile = 'recovery-disks';

/** Returns the value of `-disks` that `s3d recover` needs in place of this config, if it is that of an `s3d server`. */
export function recoveryDisksOf(configFile: string): string | undefined {
  const file = join(dirname(configFile), recoveryDisksFile);
  return existsSync(file) ? ownText(readFileSync(file)) : undefined;
}

/** Adds `-disks` to the advice to run `s3d recover`. The config of `s3d server` is gone when that command runs. */
export function completeRecover(text: string, disks: () => string | undefined): string {
  return text.replaceAll(/(?<=\b[Rr]un )'s3d recover((?: -[^'\n]*)?)'/g, (whole, flags: string) => {
    const list = flags.includes('-disks') ? undefined : disks();
    return list === undefined ? whole : inText(`s3d recover -disks ${shellQuote(list)}${flags}`);
  });
}

/** Returns the flag that selects a config file. The path is absolute, because the reader may be in another folder. */
export function configFlag(file: string): readonly [string, string] {
  return ['-config', resolve(file)];
}

/**
 * Returns the name with which the user can run this installation: `s3d` if it is on the PATH, `npx s3d` next to the
 * `node_modules` that contains it, `bin/s3d` in a checkout, or else the full path. A name is returned only if it runs
 * this installation, because `npx s3d` without an installation would download any package of this name.
 */
export function programName({ cwd, env, launcher }: Shell): string {
  const isLauncher = (file: string): boolean => realPath(file) === launcher;
  // npm adds folders to the PATH of the programs that it runs. The user's shell doesn't have them.
  const isRunByNpm = env['npm_command'] !== undefined;
  const found = (env['PATH'] ?? '')
    .split(delimiter)
    .filter((directory) => directory !== '' && !(isRunByNpm && directory.endsWith('node_modules/.bin')))
    .map((directory) => resolve(cwd, directory, 's3d'))
    .find(isExecutable);
  if (found !== undefined && isLauncher(found)) return 's3d';
  if (isLauncher(join(cwd, 'bin/s3d'))) return 'bin/s3d';
  if (isLauncher(join(npmRoot(cwd), 'node_modules/.bin/s3d'))) return 'npx s3d';
  return shellQuote(launcher);
}

/** Returns the folder whose packages `npx` runs: the nearest parent that contains files of npm. */
function npmRoot(cwd: string): string {
  for (let directory = cwd; ; directory = dirname(directory)) {
    const isRoot = ['node_modules', 'package.json'].some((name) => existsSync(join(directory, name)));
    if (isRoot || directory === dirname(directory)) return directory;
  }
}

function findLauncher(): string {
  if (isSea()) return process.execPath;
  // This file and the bundle both lie two folders deep. Without a launcher, the program can only be called by its name.
  return realPath(fileURLToPath(new URL('../../bin/s3d', import.meta.url))) ?? 's3d';
}

function isExecutable(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

function realPath(file: string): string | undefined {
  try {
    return realpathSync(file);
  } catch {
    return undefined;
  }
}
