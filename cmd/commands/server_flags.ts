import type { Call } from '../cli/call.ts';
import { flagTable, parseFlags, type Flags } from '../../server/config/flags.ts';

/** Returns the flags of a server from a command's arguments and environment. */
export function serverFlagsOf(call: Call): Flags {
  const words = flagTable
    .filter(({ flag }) => call.has(flag))
    .map(({ flag, value }) => (value === undefined ? `--${flag}` : `--${flag}=${call.text(flag) ?? ''}`));
  return parseFlags(words, call.env);
}
