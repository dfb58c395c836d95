import { existsSync } from 'node:fs';
import { givenValue } from '../../server/config/arguments.ts';
import { s3dCommand } from '../../server/config/command_line.ts';
import { UsageError } from '../../server/errors.ts';
import type { Flags } from '../../server/config/flags.ts';
import type { Environment } from '../cli/call.ts';

/** Returns whether the command line or the environment names a config file. */
function isConfigNamed(argv: readonly string[], env: Environment): boolean {
  return givenValue(argv, { flag: 'config', variable: 'CONFIG' }, env) !== undefined;
}

/**
 * Checks that there is a config. If s3d is started in a folder without one, the error says how to begin.
 * @throws UsageError if no config file was named and the default one doesn't exist
 */
export function requireConfig(flags: Flags, argv: readonly string[], env: Environment): void {
  if (isConfigNamed(argv, env) || existsSync(flags.configFile)) return;
  const backend = flags.backend === 'distributed' ? ['-backend', 'distributed'] : [];
  // `s3d init -backend distributed` writes this file.
  const other = existsSync('cluster.toml')
    ? `to use cluster.toml: ${s3dCommand('-config', 'cluster.toml')}`
    : `to use a config that you have: -config FILE; if it is lost, the store's disks have a copy: ${s3dCommand('recover', '-disks')} DIR,...`;
  throw new UsageError(
    [
      `there is no config in this folder yet (${flags.configFile})`,
      `to make one, with keys of your own: ${s3dCommand('init', ...backend)}`,
      other,
    ].join('\n'),
  );
}
