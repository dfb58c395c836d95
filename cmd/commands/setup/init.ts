import { resolve } from 'node:path';
import { singleHostText } from '../../../provision/plan/config_text.ts';
import { allOrNothing, requireAbsent } from '../../../provision/plan/created_paths.ts';
import { parseLocalDisks } from '../../../provision/plan/local_disks.ts';
import { parseHosts } from '../../../provision/plan/cluster_choice.ts';
import type { LocalDisk } from '../../../provision/plan/survey.ts';
import { configFlag, inText, s3dCommand, s3dCommandAnywhere } from '../../../server/config/command_line.ts';
import { readEnvironment } from '../../../server/config/environment.ts';
import type { Flags } from '../../../server/config/flags.ts';
import { loadConfig } from '../../../server/config/load.ts';
import type { Call } from '../../cli/call.ts';
import { serverFlagsOf } from '../server_flags.ts';
import { initCluster } from './init/cluster.ts';
import { growCluster } from './init/grow.ts';
import { initMachine } from './init/machine.ts';
import { askAddress, askBasePath, askPort, Questions, type Given } from './init/questions.ts';
import { initService } from './init/service.ts';

/** Flags that have a meaning only for several hosts. */
const clusterFlags = ['zone', 'rack', 'out'];
/** Flags that have a meaning only for several hosts, or for the disks of this machine. */
const layoutFlags = ['disks', 'db-disks', 'code', 'databases'];

/**
 * Runs `s3d init`, which writes a config for one host, or all files for a cluster.
 * @throws UsageError if something that it would make exists
 */
export async function init(call: Call): Promise<void> {
  const given = { flags: serverFlagsOf(call), questions: new Questions(call) };
  const { flags, questions } = given;
  try {
    if (call.has('grow')) {
      await growCluster(call, given);
      return;
    }
    if (call.has('service')) {
      await initService(call, given);
      return;
    }
    const hosts = await askHosts(call, given);
    const disks = hosts === undefined ? await askDisks(call, given) : undefined;
    if (hosts !== undefined) {
      const file = newConfigFile(call, { flags, isDistributed: true });
      await initCluster(call, { ...given, hosts, file });
    } else if (disks !== undefined) {
      // This is the file that `s3d` reads without flags.
      const file = resolve(flags.configFile);
      requireAbsent(file);
      await initMachine(call, { ...given, disks, file });
    } else await initSingleHost(call, given);
  } finally {
    questions.close();
  }
}

/** Returns the hosts of a cluster, or undefined for a store on this machine. */
async function askHosts(call: Call, { flags, questions }: Given): Promise<string[] | undefined> {
  if (flags.backend === 'filesystem') {
    const flag = ['hosts', ...clusterFlags, ...layoutFlags].find((one) => call.has(one));
    if (flag !== undefined) throw call.mistake(`-${flag} needs the distributed backend`);
    return undefined;
  }
  const clusterFlag = clusterFlags.find((flag) => call.has(flag));
  if (call.has('db-disks') && (call.has('hosts') || clusterFlag !== undefined))
    throw call.mistake("-db-disks is for one machine; in a cluster, each database is in its host's folder");
  if (!call.has('hosts') && clusterFlag === undefined && (call.has('disks') || call.has('db-disks')))
    return undefined;
  return questions.ask({
    given: call.has('hosts') ? call.list('hosts').join(',') : undefined,
    text: `Hosts of the cluster, separated by commas${clusterFlag === undefined ? ' (empty: only this machine)' : ''}`,
    default: '',
    parse: (text) => {
      if (text !== '' || call.has('hosts')) return parseHosts(text);
      if (clusterFlag !== undefined) throw call.mistake(`-${clusterFlag} needs -hosts`);
      return undefined;
    },
  });
}

/** Returns the disks of this machine, or undefined for a store in one folder. */
async function askDisks(call: Call, { flags, questions }: Given): Promise<LocalDisk[] | undefined> {
  if (flags.backend === 'filesystem') return undefined;
  const layoutFlag = layoutFlags.find((flag) => call.has(flag));
  return questions.ask({
    given: call.text('disks'),
    text: `Mount points of this machine's disks, separated by commas${layoutFlag === undefined ? ' (empty: all data in one folder)' : ''}`,
    default: '',
    parse: (text) => {
      if (text !== '' || call.has('disks')) return parseLocalDisks(text, '-disks');
      if (layoutFlag !== undefined)
        throw call.mistake(`-${layoutFlag} needs ${layoutFlag === 'db-disks' ? '' : '-hosts or '}-disks`);
      return undefined;
    },
  });
}

/**
 * Writes a config for a store in one folder. Nobody is asked for a backend: the filesystem backend can grow, and on a
 * single disk the distributed one protects the data no better, but needs two thirds more space and two more ports.
 */
async function initSingleHost(call: Call, { flags, questions }: Given): Promise<void> {
  const { backend = 'filesystem' } = flags;
  const isDistributed = backend === 'distributed';
  const file = newConfigFile(call, { flags, isDistributed });
  const host = await askAddress(questions, flags);
  const port = await askPort(questions, { flags });
  const basePath = await askBasePath(questions, { flags, text: 'Folder for all data' });
  await allOrNothing(async (create) => {
    await create.file(file, {
      text: singleHostText({ backend, host, port, basePath, dialect: flags.dialect }),
      mode: 0o600,
    });
    await loadConfig(file);
  });
  const start = s3dCommandAnywhere(...configFlag(file));
  const text = [
    ...(isDistributed
      ? [
          `All shards and the only database will be in ${basePath}. If the disk of that database is lost, all buckets`,
          `and objects are lost, wherever the shards are. ${inText(s3dCommand('init', '-disks', 'A,B,C,D'))} makes a store that survives a disk.`,
          '',
        ]
      : []),
    `made ${file}`,
    'It holds the secret access key: keep it private. Start s3d with:',
    '',
    `  ${start}`,
    '',
    ...(isNamed(call) || isDistributed
      ? []
      : [`In this folder ${inText(s3dCommand())} alone does the same.`]),
  ].join('\n');
  call.output.verbatim({ config: file, start }, text);
}

/**
 * Returns the absolute path of the config to write.
 * @throws UsageError if it exists
 */
function newConfigFile(call: Call, of: { readonly flags: Flags; readonly isDistributed: boolean }): string {
  const file = resolve(isNamed(call) || !of.isDistributed ? of.flags.configFile : 'cluster.toml');
  requireAbsent(file);
  return file;
}

function isNamed(call: Call): boolean {
  return call.has('config') || readEnvironment(call.env, 'CONFIG') !== undefined;
}
