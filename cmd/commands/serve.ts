import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { ServiceManager } from '../../server/process/service_manager.ts';
import { runProcess, type ProcessOptions } from '../../server/run_process.ts';
import { isExampleKey } from '../../auth/example_keys.ts';
import { configFlag, s3dCommandAnywhere } from '../../server/config/command_line.ts';
import type { ProcessContext } from '../../server/process/context.ts';
import { clientEnvironment } from './setup/env.ts';
import { startLines } from './start_lines.ts';
import type { Flags } from '../../server/config/flags.ts';
import { isLoopback } from '../../server/config/roles.ts';
import { convertedFilePath, grownFilePath, orderFilePath } from '../../server/config/converted.ts';
import { openLogger } from '../../server/process/logger.ts';

/** Options for a command that generates the config, such as `s3d server`. */
interface ServeOptions extends Omit<ProcessOptions, 'onReady'> {
  /** Whether commands find the config without a flag. */
  readonly isConfigFound?: boolean;
  /** For a start that has begun earlier. */
  readonly manager?: ServiceManager;
}

/** Runs the server of a config file. A store of the filesystem backend first grows, if `s3d disk add` has asked for that. */
export function serveConfig(flags: Flags, print: (line: string) => void): Promise<number> {
  return serve(flags, print, {
    prepare: async (load) => {
      const config = await load();
      const files = [
        orderFilePath(config.base_path),
        convertedFilePath(config.base_path),
        grownFilePath(config),
      ];
      if (flags.dbOnly || !files.some(existsSync)) return config;
      await import('../../provision/grow/configured_store.ts').then(({ convertIfOrdered }) =>
        convertIfOrdered(config, { load, logger: openLogger(flags.logLevel), say: print }),
      );
      return load();
    },
    onStarted: async ({ config, roles }) => {
      if (config.disks.joining.length === 0) return;
      await import('../../provision/grow/order.ts').then(({ endOrder }) => endOrder(config.base_path, roles));
    },
  });
}

/** Runs the server, and prints its addresses when it is ready. Returns the exit code. */
export function serve(
  flags: Flags,
  print: (line: string) => void,
  options: ServeOptions = {},
): Promise<number> {
  const { manager = ServiceManager.starting(print) } = options;
  return runProcess(flags, {
    ...options,
    onStopping: () => manager.stopping(),
    onReady: async ({ config, roles, disks, url, lines }) => {
      [...startLines({ config, roles }, disks), ...lines].forEach(print);
      if (roles.gateway) (await firstSteps({ ...options, config, roles, flags }, url)).forEach(print);
      manager.ready(url);
      print(`s3d ready ${url}`);
    },
  });
}

/**
 * Returns the commands for the first steps with aws-cli. They work as printed, even if paths or access keys contain
 * special characters. Only the public example pair is printed. An operator's own secret would otherwise stay in the log
 * of a service, so a command reads it from the config.
 */
async function firstSteps(
  { config, roles, flags, isConfigFound }: Pick<ProcessContext, 'config' | 'roles' | 'flags'> & ServeOptions,
  url: string,
): Promise<string[]> {
  const [auth] = config.auth;
  const isOneProcess = roles.isWholeStore || roles.nodes.length === 0;
  if (auth === undefined || !isOneProcess) return [];
  const isPublic = isExampleKey({ accessKeyId: auth.access_key_id, secretAccessKey: auth.secret_access_key });
  if (isPublic && !isLoopback(config.host)) return [];
  const named = isConfigFound === true ? [] : [...configFlag(config.file), ...overrides(flags)];
  const lines = isPublic
    ? await clientEnvironment(config, url)
    : [`eval "$(${s3dCommandAnywhere('env', ...named)})"`];
  return [
    'try it:',
    ...lines.map((line) => `  ${line}`),
    '  aws s3 mb s3://first',
    '  echo hello | aws s3 cp - s3://first/hello.txt',
    '  aws s3 ls s3://first',
    '  aws s3 cp s3://first/hello.txt -',
  ];
}

/** Returns the flags that replace an address or path of the config. */
function overrides({ host, port, basePath }: Flags): string[] {
  return [
    ...(host === undefined ? [] : ['-host', host]),
    ...(port === undefined ? [] : ['-port', String(port)]),
    ...(basePath === undefined ? [] : ['-base-path', resolve(basePath)]),
  ];
}
