/** Node.js turns bytes of arguments and variables that aren't UTF-8 into U+FFFD, which would name other things. */
import { isUtf8 } from 'node:buffer';
import { existsSync, readFileSync } from 'node:fs';
import { isGarbled } from '../../base/files/text_file.ts';
import { UsageError } from '../../server/errors.ts';
import type { Environment } from './call.ts';

/** Secrets for signing in are left out, because a store may be sealed under a garbled password. `s3d server` checks its own. */
const ownVariable =
  /^(?:S3D_(?!ROOT_|ACCESS_KEY$|SECRET_KEY(?:_OLD)?$)|AWS_(?!SECRET_|ACCESS_)|CONFIG$|BASE_PATH$)/;
const rawArguments = '/proc/self/cmdline';

/** @throws UsageError, which shows no value */
export function refuseGarbledInput(argv: readonly string[], env: Environment): void {
  const name = Object.keys(env).find((one) => ownVariable.test(one) && isGarbled(env[one] ?? ''));
  if (name !== undefined) throw new UsageError(garbledVariable(name));
  const at = argv.findIndex(isGarbled);
  // An argument may name something that really has this character.
  if (at < 0 || (existsSync(rawArguments) && isUtf8(readFileSync(rawArguments)))) return;
  throw new UsageError(`argument ${at + 1} is not UTF-8; set the terminal to UTF-8, or save the script so`);
}

export function garbledVariable(name: string): string {
  return `${name} is not UTF-8; save the file that sets it as UTF-8`;
}
