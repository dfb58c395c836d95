import { existsSync } from 'node:fs';
import { runningConfigs } from '../../../provision/volumes/running.ts';
import { givenValue } from '../../../server/config/arguments.ts';
import { recoveryDisksOf } from '../../../server/config/command_line.ts';
import type { Environment } from '../../cli/call.ts';

/** Returns the disks of the `s3d server` that a command is about. Undefined if it may be about another store. */
export function recoveryDisks(argv: readonly string[], env: Environment): string | undefined {
  const given = (flag: string, variable: string): string | undefined =>
    givenValue(argv, { flag, variable }, env);
  const named = given('config', 'CONFIG');
  if (named !== undefined) return recoveryDisksOf(named);
  const isElsewhere =
    !['admin', 'disk'].includes(argv[0] ?? '') ||
    (given('url', 'ADMIN_URL') ?? given('profile', 'PROFILE') ?? env['S3D_ACCESS_KEY_ID']) !== undefined ||
    ['cluster.toml', 'config/server.toml'].some((file) => existsSync(file));
  const [only, another] = isElsewhere ? [] : runningConfigs(env);
  return only === undefined || another !== undefined ? undefined : recoveryDisksOf(only);
}
