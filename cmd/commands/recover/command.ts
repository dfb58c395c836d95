import { resolve } from 'node:path';
import { isLevelFull } from '../../../base/level/level_store.ts';
import { isNoSpace } from '../../../base/system_errors.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { parseList } from '../../../provision/plan/lists.ts';
import type { Recovery } from '../../../provision/recover/operator.ts';
import { OptionError } from '../../../provision/recover/options.ts';
import { usesPostgres } from '../../../server/config/postgres.ts';
import { UsageError, exitCodes } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { withServerConfig, hasServerDisk } from '../../../provision/recover/server_disks.ts';
import { openHost } from '../../../provision/recover/host.ts';
import { isOneFolder, survivingConfig } from '../../../provision/recover/host_files.ts';
import { recoverCluster } from '../../../provision/recover/hosts/recover_cluster.ts';
import { recoverFiles, recoverMachine } from '../../../provision/recover/machine.ts';
import { requestOf } from '../database/archive/restore.ts';
import { givenConfig } from '../database/open.ts';
import { readSettings } from '../server/settings.ts';
import { recoverOneFolder } from './folder.ts';
import { agreed, readSecret } from './question.ts';
import { givenBasePath, printPlanned, printRecovered } from './report.ts';

const defaultWaitMs = 600_000;

/** Runs `s3d recover`. */
export async function recover(call: Call): Promise<number> {
  const options = optionsOf(call);
  const isRecovered = await recoverDisks(call, options).catch((error: unknown) => {
    throw error instanceof OptionError ? call.mistake(error.message) : error;
  });
  if (isRecovered) return exitCodes.ok;
  call.output.result({ status: 'unchanged' }, 'Nothing was changed.');
  return exitCodes.failure;
}

/** If `-disks` names those of an `s3d server`, the recovery gets a generated config in their place. */
async function recoverDisks(call: Call, options: Recovery): Promise<boolean> {
  const { env } = call;
  const { disks = [], reporter } = options;
  const isCluster = disks.some((word) => /^https?:\/\//i.test(word));
  const paths = disks.map((path) => resolve(path));
  if (!isCluster && !(await hasServerDisk(paths))) return recoverHost(call, options);
  const unused = ['config', 'base-path', 'secret-file'].find((flag) => call.has(flag));
  if (unused !== undefined)
    throw call.mistake(`-${unused}: the disks of 's3d server' need only its variables, with the password`);
  const settings = readSettings({
    args: isCluster ? disks : paths,
    env,
    text: () => undefined,
    isOffline: true,
  });
  if (isCluster && settings.volumes.kind !== 'hosts')
    throw call.mistake('-disks has URLs, but a variable names folders');
  const volumes = isCluster ? settings.volumes : ({ kind: 'folders', paths } as const);
  return withServerConfig({ settings: { ...settings, buckets: [] }, volumes, env, reporter }, (configFile) =>
    recoverHost(call, { ...options, disks: undefined, configFile }),
  );
}

async function recoverHost(call: Call, options: Recovery): Promise<boolean> {
  const config = await survivingConfig(options);
  if (config !== undefined && options.disks === undefined && isOneFolder(config))
    return recoverOneFolder(call, { options, config, isServer: call.has('disks') });
  const host = await openHost(options);
  const { name } = host;
  try {
    if (usesPostgres(host.config)) return await recoverFiles(options, host);
    if (name === undefined) {
      if (call.has('without')) throw call.mistake('-without: this store has only one host');
      return await recoverMachine(options, host);
    }
    const without = call.list('without').flatMap((text) => parseList(text, '-without'));
    if (without.includes(name)) throw call.mistake(`-without: ${name} is this host`);
    const waitMs = (await call.durationMs('wait')) ?? defaultWaitMs;
    const cluster = { ...options, without, waitMs, bind: call.text('bind'), env: call.env };
    return await recoverCluster(cluster, { ...host, name });
  } catch (error) {
    if (!isNoSpace(error) && !isLevelFull(error)) throw error;
    throw new UsageError(
      `a disk is full (${messageOf(error)}); a recovery needs room for two copies of the metadata, of which -work-dir DIR puts one elsewhere`,
      { kind: 'unavailable', cause: error },
    );
  } finally {
    await host.close();
  }
}

function optionsOf(call: Call): Recovery {
  const other = ['to', 'archive', 'database'].find((flag) => call.has(flag));
  if (call.has('backup') && other !== undefined) throw call.mistake(`give either -backup or -${other}`);
  if (call.has('chain') && !call.has('to')) throw call.mistake('-chain needs -to');
  const undoes = call.has('backup') || (call.text('to') ?? 'latest') !== 'latest';
  if (call.has('unpair') && !undoes) throw call.mistake('-unpair needs -backup, or -to with a time');
  const given = ['backup', 'to', 'archive', 'chain', 'database'].filter((flag) => call.has(flag));
  const disks = call.text('disks');
  return {
    wanted: {
      backup: call.text('backup'),
      moment: call.has('to') ? requestOf(call) : undefined,
      archives: call.list('archive'),
      database: call.text('database'),
      unpairs: call.has('unpair'),
      text: [
        ...given.map((flag) => `-${flag} ${String(call.text(flag))}`),
        ...(call.has('unpair') ? ['-unpair'] : []),
      ].join(' '),
    },
    configFile: givenConfig(call),
    basePath: givenBasePath(call),
    disks: disks === undefined ? undefined : parseList(disks, '-disks'),
    nodeHost: call.text('node-host'),
    readsShards: call.has('read-shards'),
    workFolder: call.text('work-dir'),
    unseals: call.has('secret-file'),
    readSecret: () => readSecret(call),
    reporter: call.output,
    confirm: (question, planned) => {
      printPlanned(call, planned);
      return agreed(call, question);
    },
    onRecovered: (recovered) => printRecovered(call, recovered),
  };
}
