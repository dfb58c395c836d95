import { existsSync } from 'node:fs';
import { given } from '../../base/given.ts';
import type { Call } from '../cli/call.ts';
import { defaultConfigFile, flagTable, parseFlags, type Flags } from '../../server/config/flags.ts';
import { readEnvironment } from '../../server/config/environment.ts';
import { runningConfig } from '../../provision/volumes/running.ts';

/** Returns the flags of a server from a command's arguments and environment. */
export function serverFlagsOf(call: Call, env = call.env): Flags {
  const words = flagTable
    .filter(({ flag }) => call.has(flag))
    .map(({ flag, value }) => (value === undefined ? `--${flag}` : `--${flag}=${call.text(flag) ?? ''}`));
  return parseFlags(words, env);
}

/** Like `serverFlagsOf`, but in the folder of a cluster's host it takes the `cluster.toml` there. */
export function hostFlagsOf(call: Call): Flags {
  return { ...serverFlagsOf(call), ...given({ configFile: isConfigNamed(call) ? undefined : configHere() }) };
}

/** Like `hostFlagsOf`, but takes the config of a running `s3d server` if no other is named or in this folder. */
export function runningFlagsOf(call: Call): Flags {
  const running = isConfigNamed(call) || configHere() !== undefined ? undefined : runningConfig(call.env);
  // That server has not read variables such as PORT, so they must not change its config here.
  return running === undefined ? hostFlagsOf(call) : serverFlagsOf(call, { S3D_CONFIG: running });
}

function isConfigNamed(call: Call): boolean {
  return call.has('config') || readEnvironment(call.env, 'CONFIG') !== undefined;
}

function configHere(): string | undefined {
  return [defaultConfigFile, 'cluster.toml'].find((file) => existsSync(file));
}
