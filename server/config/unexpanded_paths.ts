import { existsSync } from 'node:fs';
import { resolve } from 'node:path';

/** `~` at the beginning, or a variable of a shell, up to the end of the path's component that has it. */
const shellSyntax = /^(?:~[\w.-]*(?=\/|$)|.*?(?:\$\w+|\$\{\w+\}|%\w+%)[^/]*)/;

/**
 * Finds a path that was written for a shell, such as `~/data` or `$HOME/data`. A directory named `~` would be created for
 * it. One that exists goes on being used: it was created on purpose, or by an earlier version.
 * @param directory the directory that relative paths belong to.
 * @returns what is wrong, or undefined.
 */
export function unexpandedPath(path: string, directory: string): string | undefined {
  const [written] = shellSyntax.exec(path) ?? [];
  if (written === undefined || existsSync(resolve(directory, written))) return undefined;
  return `'${path}' has a '~' or a variable, which only shells expand; write the whole path`;
}
