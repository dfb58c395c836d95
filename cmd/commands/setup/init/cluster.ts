import { join, relative, resolve } from 'node:path';
import { codeText, usablePercent } from '../../../../backend/distributed/erasure/codec.ts';
import type { DomainLevel } from '../../../../backend/distributed/placement/failure_domains.ts';
import { counted } from '../../../../base/text/counted.ts';
import { writeCluster, type Places } from '../../../../provision/plan/create.ts';
import { requireAbsent } from '../../../../provision/plan/created_paths.ts';
import { databasePlaces, parseDomains, placesOf } from '../../../../provision/plan/places.ts';
import {
  checkListen,
  checkPort,
  clusterPorts,
  nodesPerHost,
  parseDisks,
  parseVoters,
  type NewCluster,
} from '../../../../provision/plan/cluster_choice.ts';
import {
  databaseTolerance,
  defaultCode,
  defaultVoters,
  levelsOf,
  parseCode,
  toleranceOf,
  unevenLevel,
} from '../../../../provision/plan/protection.ts';
import { certificateDirectory } from '../../../../server/certificates/cluster_identity.ts';
import { s3dCommand, shellQuote } from '../../../../server/config/command_line.ts';
import type { Call } from '../../../cli/call.ts';
import { recoveryKeyLines } from '../../recovery_key/key_lines.ts';
import { askPort, type Given } from './questions.ts';

interface GivenCluster extends Given {
  readonly hosts: readonly string[];
  /** Absolute path of the config. */
  readonly file: string;
}

/** Name of a host's folder in the printed commands. It isn't `s3d`, which may be a checkout in the same home folder. */
const folderOnHost = 's3d-host';

/** Runs `s3d init -hosts`, which makes all files for a cluster of several hosts. */
export async function initCluster(call: Call, given: GivenCluster): Promise<void> {
  const places = {
    file: given.file,
    basePath: resolve(given.flags.basePath ?? 'data'),
    out: resolve(call.text('out') ?? 'hosts'),
  };
  // People copy the folders of the hosts around and then remove them, so the CA's key must not be among them.
  if ([places.basePath, places.file].some((path) => `${path}/`.startsWith(`${places.out}/`)))
    throw call.mistake(`-out: ${places.out} must contain neither the config nor the base path`);
  requireAbsent(places.basePath, '-base-path');
  requireAbsent(places.out, '-out');
  const plan = await choosePlan(call, given);
  report(call, { plan, places }, await writeCluster(plan, places));
}

async function choosePlan(call: Call, { hosts, flags, questions }: GivenCluster): Promise<NewCluster> {
  const listen = checkListen(flags.host);
  const zones = parseDomains(call.list('zone'), { level: 'zone', hosts });
  const racks = parseDomains(call.list('rack'), { level: 'rack', hosts });
  const disks = await questions.ask({
    given: call.text('disks'),
    text: "Mount points of each host's disks, separated by commas (empty: shards stay in the host's folder)",
    default: '',
    parse: (text) => (text === '' && !call.has('disks') ? [] : parseDisks(text, hosts)),
  });
  const hardware = { hosts, disks, zones, racks };
  const code = await questions.ask({
    given: call.text('code'),
    text: 'Erasure code, as data + parity shards',
    default: codeText(defaultCode(hardware)),
    parse: (text) => parseCode(text, hardware),
  });
  const voters = await questions.ask({
    // Five need five hosts, and no majority in one zone or rack.
    given: call.text('databases') ?? (defaultVoters(hardware) === 3 ? '3' : undefined),
    text: 'Databases: 3 survive the loss of one host, 5 that of two',
    default: String(defaultVoters(hardware)),
    parse: (text) => parseVoters(text, hardware),
  });
  const port = await askPort(questions, { flags, check: (value) => checkPort(value, hardware) });
  return { ...hardware, code, keepsCode: call.has('code'), voters, port, listen, dialect: flags.dialect };
}

function report(
  call: Call,
  { plan, places }: { readonly plan: NewCluster; readonly places: Places },
  recoveryKey: string,
): void {
  const { hosts, code, voters, port } = plan;
  const { file, basePath, out } = places;
  const levels = levelsOf(plan).toReversed();
  const dbHosts = databasePlaces(plan, voters).map(({ host }) => host);
  const uneven = unevenLevel(plan);
  const commands = nextCommands(plan, places);
  const perHost = nodesPerHost(plan);
  const { db, raft, node } = clusterPorts;
  const text = [
    `${hosts.length} hosts with ${counted(perHost, 'disk')} each, and databases on ${voters === hosts.length ? 'all of them' : dbHosts.join(', ')}.`,
    `Erasure code ${codeText(code)}: ${uneven === undefined ? '' : 'less than '}${usablePercent(code)}% of the space is usable, and objects survive the loss of any ${counted(code.parity, 'disk')}.`,
    ...(uneven === undefined
      ? []
      : [
          `The ${uneven}s differ in size, and each may have only a part of an object, so the larger ones can't be filled.`,
        ]),
    ...levels.map((level) => toleranceLine(plan, level)),
    ...(plan.disks.length === 0
      ? []
      : [
          "After the first start, enable require_mark in each host's cluster.toml, so that nothing is written where a disk isn't mounted.",
        ]),
    '',
    `made ${file}: the config for s3d env and s3d admin, with the secret access key`,
    `made ${basePath}: the CA's key and the cluster's secret; back it up and keep it private`,
    `made ${out}: a folder for each host; remove it once they are copied`,
    '',
    ...recoveryKeyLines(recoveryKey),
    '',
    `Each host needs s3d on its PATH, and these ports open: TCP ${port} for clients, TCP ${port + 1000} and ${db} for`,
    `administrators and the other hosts, TCP and UDP ${raft} and ${perHost === 1 ? node : `${node}-${node + perHost - 1}`} for the other hosts. Then:`,
    '',
    ...Object.values(commands).map((command) => `  ${command}`),
  ].join('\n');
  const json = {
    config: file,
    base_path: basePath,
    ca: join(certificateDirectory({ base_path: basePath }), 'ca.pem'),
    recovery_key: recoveryKey,
    hosts: placesOf(plan).map(({ host, zone, rack }) => ({
      host,
      folder: join(out, host),
      database: dbHosts.includes(host) ? dbHosts.indexOf(host) + 1 : null,
      zone,
      rack,
    })),
    rs: code,
    survives: {
      ...Object.fromEntries(
        levels.flatMap((level) =>
          Object.entries(toleranceOf(plan, level)).map(
            ([use, count]) => [`${level}s_for_${use}`, count] as const,
          ),
        ),
      ),
      disks: code.parity,
    },
    ...commands,
  };
  call.output.verbatim(json, text);
}

/** Returns the sentence that says how many hosts, racks or zones may fail. */
function toleranceLine(plan: NewCluster, level: DomainLevel): string {
  const { reads, writes } = toleranceOf(plan, level);
  if (reads === 0) {
    return databaseTolerance(plan, { voters: plan.voters, level }) === 0
      ? `Reads and writes may stop with one ${level} down, because one ${level} has a majority of the databases.`
      : `The loss of one ${level} may lose objects.`;
  }
  const stop =
    level === 'host'
      ? 'stop while any host is down, also during an upgrade'
      : `may stop while a ${level} is down`;
  return `Reads go on with any ${counted(reads, level)} down, ${writes === 0 ? `but writes ${stop}` : `writes with any ${counted(writes, level)} down`}.`;
}

/** Returns the shell commands that lead from here to a first object. They work in the working directory. */
function nextCommands(
  { hosts }: NewCluster,
  { file, out }: Places,
): Record<'copy' | 'start' | 'env' | 'try', string> {
  return {
    ...hostCommands(hosts, out),
    env: `eval "$(${s3dCommand('env', '-config', file === resolve('cluster.toml') ? 'cluster.toml' : file)})"`,
    try: 'aws s3 mb s3://first && echo hello | aws s3 cp - s3://first/hello.txt',
  };
}

/** Returns the shell commands that give the hosts their folders in `out`, and start them. */
export function hostCommands(hosts: readonly string[], out: string): Record<'copy' | 'start', string> {
  const each = `for h in ${hosts.join(' ')}; do`;
  const target = hosts.some((host) => host.includes(':')) ? `"[$h]:${folderOnHost}"` : `$h:${folderOnHost}`;
  // scp would read other relative paths as a flag or as HOST:PATH.
  const folder = /^\w[\w/.-]*$/.test(relative('.', out)) ? relative('.', out) : out;
  return {
    copy: `${each} scp -r ${shellQuote(folder)}/$h ${target}; done`,
    start: `${each} ssh -n $h ${folderOnHost}/start -detach & done; wait`,
  };
}
