import { readEnvironment } from './environment.ts';

/** Replaces flags like `-config` by `--config`, which mean the same. A value like `-1` stays. */
export function withLongFlags(argv: readonly string[]): string[] {
  return argv.map((arg) => (/^-[a-z]/.test(arg) ? `-${arg}` : arg));
}

/** Returns whether an argument asks for help. The command then prints its usage and does nothing else. */
export function isHelpFlag(arg: string): boolean {
  return ['-h', '-help', '--help'].includes(arg);
}

/**
 * Returns a flag's value from the command line, or else from its environment variable, whose name is given without
 * `S3D_`. Undefined if neither is set.
 */
export function givenValue(
  argv: readonly string[],
  of: { readonly flag: string; readonly variable: string },
  env: Readonly<Record<string, string | undefined>>,
): string | undefined {
  const names = [`-${of.flag}`, `--${of.flag}`];
  const at = argv.findLastIndex((arg) => names.includes(arg.split('=')[0] ?? ''));
  const arg = argv[at];
  if (arg === undefined) return readEnvironment(env, of.variable)?.value;
  return arg.includes('=') ? arg.slice(arg.indexOf('=') + 1) : (argv[at + 1] ?? '');
}

/** Returns the message of an error from `parseArgs`, with one dash before each flag, as users of s3d write them. */
export function argumentsRefusal(error: unknown): string {
  const message = error instanceof Error ? (error.message.split('. ')[0] ?? '') : String(error);
  return message.replaceAll('--', '-');
}
