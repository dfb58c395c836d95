import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { ServiceManager } from '../../server/process/service_manager.ts';
import { runProcess, type ProcessOptions } from '../../server/run_process.ts';
import { isExampleKey } from '../../auth/example_keys.ts';
import { configFlag, s3dCommandAnywhere } from '../../server/config/command_line.ts';
import type { ProcessContext } from '../../server/process/context.ts';
import { clientEnvironment } from './setup/env.ts';
import { diskWarnings, startLines } from './start_lines.ts';
import type { Flags } from '../../server/config/flags.ts';
import { isLoopback } from '../../server/config/roles.ts';
import { convertedFilePath, grownFilePath, orderFilePath } from '../../server/config/converted.ts';
import { openLogger } from '../../server/process/logger.ts';
import { isReadByPerson } from '../../server/process/terminal_log.ts';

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
        convertIfOrdered(config, { load, logger: openLogger(flags), say: print }),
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
    onReady: async ({ config, roles, disks, ...started }) => {
      const brief = isReadByPerson(flags.terminalLog) ? await started.brief?.() : undefined;
      const { url, lines } = brief ?? started;
      const ofDisks =
        brief === undefined ? startLines({ config, roles }, disks) : diskWarnings(config, disks);
      [...ofDisks, ...lines].forEach(print);
      if (roles.gateway)
        (await firstSteps({ ...options, config, roles, flags, isBrief: brief !== undefined }, url)).forEach(
          print,
        );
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
  {
    config,
    roles,
    flags,
    isConfigFound,
    isBrief,
  }: Pick<ProcessContext, 'config' | 'roles' | 'flags'> & ServeOptions & { readonly isBrief: boolean },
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
  const commands = [
    'aws s3 mb s3://first',
    'echo hello | aws s3 cp - s3://first/hello.txt',
    'aws s3 ls s3://first',
    'aws s3 cp s3://first/hello.txt -',
  ];
  const shown = isBrief ? [commands.slice(0, 2).join(' && ')] : commands;
  return ['try it:', ...[...lines, ...shown].map((line) => `  ${line}`)];
}

/** Returns the flags that replace an address or path of the config. */
function overrides({ host, port, basePath }: Flags): string[] {
  return [
    ...(host === undefined ? [] : ['-host', host]),
    ...(port === undefined ? [] : ['-port', String(port)]),
    ...(basePath === undefined ? [] : ['-base-path', resolve(basePath)]),
  ];
}
