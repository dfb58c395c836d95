import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { codeText, usablePercent } from '../../../../backend/distributed/erasure/codec.ts';
import { seedMembers } from '../../../../backend/distributed/members/members.ts';
import { addHosts, type AddedHosts } from '../../../../provision/grow/add_hosts.ts';
import { parseDisks, parseHosts } from '../../../../provision/plan/cluster_choice.ts';
import { certificateDirectory } from '../../../../server/certificates/cluster_identity.ts';
import { newStoreCode } from '../../../../server/cluster/code_rules.ts';
import type { Config } from '../../../../server/config/config.ts';
import { adminAddress, isLoopback } from '../../../../server/config/roles.ts';
import type { Call } from '../../../cli/call.ts';
import { keyLines } from '../../recovery_key/key_lines.ts';
import { hostCommands } from './cluster.ts';
import type { Given } from './questions.ts';

/** Flags for what a store has decided when it was made. */
const settledFlags = [
  'service',
  'db-disks',
  'zone',
  'rack',
  'code',
  'databases',
  'backend',
  'host',
  'port',
  'dialect',
];

/** Runs `s3d init -grow`, which makes the store on this machine a cluster, or gives that cluster more hosts. */
export async function growCluster(call: Call, { flags }: Given): Promise<void> {
  const settled = settledFlags.find((flag) => call.has(flag));
  if (settled !== undefined)
    throw call.mistake(`-${settled} is for a new store, and can't be combined with -grow`);
  if (!call.has('hosts')) throw call.mistake('-grow needs -hosts, with this machine first');
  const file = resolve(flags.configFile);
  if (!existsSync(file))
    throw call.mistake(`-grow: there is no ${file}; name the store's config with -config`);
  const hosts = parseHosts(call.list('hosts').join(','));
  const disks = call.has('disks') ? parseDisks(call.text('disks') ?? '', hosts) : [];
  const out = resolve(call.text('out') ?? 'hosts');
  report(call, await addHosts({ file, out, hosts, disks, basePath: flags.basePath }), out);
}

function report(call: Call, { config, hosts, formerFile, recoveryKey }: AddedHosts, out: string): void {
  const { file, nodes, db, node_host: own } = config;
  const code =
    config.disks.keep_code || config.sets !== undefined ? undefined : newStoreCode(seedMembers(nodes));
  const commands = hostCommands(hosts, out);
  const ports = (all: readonly number[]): string => [...new Set(all)].sort((a, b) => a - b).join(', ');
  const missing = filesToCopy(config);
  const text = [
    `This machine is the host ${own}. When the new hosts have joined, the database replicas spread over the hosts.`,
    code === undefined
      ? "The code stays as it was chosen; 's3d admin health' suggests a better one if there is one."
      : `Unless you have chosen a code, new objects then get ${codeText(code)}: at most ${usablePercent(code)}% of the space is usable.`,
    '',
    `changed ${file}${formerFile === undefined ? '' : `; ${formerFile} has the former text with its comments, and must not be started again`}`,
    `back up ${certificateDirectory(config)}: it has the CA's key, of which the disks of a cluster keep no copy`,
    `made ${out}: a folder for each new host; remove it once they are copied`,
    ...(recoveryKey === undefined ? [] : keyLines(recoveryKey)),
    ...(isLoopback(config.host) && !isLoopback(own ?? '')
      ? [
          `This machine still serves clients only on ${config.host}. For other machines, set host = "${own}" in ${file}.`,
        ]
      : []),
    ...(missing.length === 0
      ? []
      : [`The config also names ${missing.join(', ')}: provide that on each new host too.`]),
    '',
    `Each host needs s3d on its PATH, and these ports open: TCP ${config.port} for clients, TCP ${ports([adminAddress(config).port, ...db.map(({ port }) => port)])} for`,
    `administrators and the other hosts, TCP and UDP ${ports([...db.map((one) => one.raft_port), ...nodes.map(({ port }) => port)])} for the other hosts.`,
    formerFile === undefined
      ? 'Then:'
      : 'Restart s3d on this machine, with the same command as before. Then:',
    '',
    ...Object.values(commands).map((command) => `  ${command}`),
    '',
    "'s3d admin health' says when a host may fail.",
  ].join('\n');
  const folders = hosts.map((host) => ({ host, folder: join(out, host) }));
  call.output.verbatim(
    {
      config: file,
      hosts: folders,
      restart: formerFile !== undefined,
      recovery_key: recoveryKey,
      ...commands,
    },
    text,
  );
}

/** Returns the operator's own files and folders that the config names, and that a host's folder doesn't bring. */
function filesToCopy({
  public_certificates: certificates,
  public_ca: ca,
  metadata,
  backup,
}: Config): string[] {
  return [
    ...certificates.flatMap(({ cert, key }) => [cert, key]),
    ca,
    metadata.password_file,
    backup?.path,
  ].filter((path) => path !== undefined);
}
