import { isIP } from 'node:net';
import { posix } from 'node:path';
import { parseCodeText, type CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { hostFiles, isAuthorityName } from '../../server/certificates/hosts.ts';
import { isHost } from '../../server/config/consistency.ts';
import { isLoopback } from '../../server/config/roles.ts';
import { unexpandedPath } from '../../server/config/unexpanded_paths.ts';
import { checkDistinct, isDevicePath, maxNodes, parseList, refusal } from './lists.ts';
import type { DialectName } from '../../base/dialect/dialect.ts';

/** Machines of a new cluster. */
export interface Hardware {
  readonly hosts: readonly string[];
  /** Mount points that each host has. Empty if each host keeps its shards in its own folder. */
  readonly disks: readonly string[];
  /** Zone and rack of each host. Each has all hosts or none. */
  readonly zones?: ReadonlyMap<string, string>;
  readonly racks?: ReadonlyMap<string, string>;
}

/** The layout that `s3d init` or `s3d server` has chosen for a cluster. */
export interface ClusterChoice extends Hardware {
  readonly code: CodeShape;
  /** Number of database voters. `databasePlaces` says where they run. */
  readonly voters: number;
}

/** Everything that `s3d init` chooses for a cluster. */
export interface NewCluster extends ClusterChoice {
  /** Port for S3. */
  readonly port: number;
  readonly dialect?: DialectName | undefined;
  /** Whether the operator has chosen the code. */
  readonly keepsCode?: boolean;
  /** Wildcard address on which all gateways listen. Undefined if each listens on the address of its host. */
  readonly listen: string | undefined;
}

/** Ports that are the same on each host. Each further disk takes the next port after `node`. */
export const clusterPorts = { db: 6660, raft: 7660, node: 9990 } as const;

const maxShards = 256;
const wildcards: readonly string[] = ['0.0.0.0', '::'];

/**
 * Parses the value of `-hosts`. Each host is returned in one spelling, because certificates and configs compare text.
 * @throws UsageError
 */
export function parseHosts(text: string): string[] {
  const hosts = parseList(text, '-hosts').map((host) => parseHost(host, '-hosts'));
  // Compare the names of the certificate files, because two hosts must never share a key.
  const files = hosts.map((host) => hostFiles('', host).keyFile);
  const twice = hosts.find((_, at) => files.indexOf(files[at] ?? '') !== at);
  if (twice !== undefined) throw refusal(`-hosts: '${twice}' is given twice`);
  if (hosts.length < 3) {
    throw refusal(
      `-hosts: a cluster needs at least 3 hosts to survive the loss of one, got ${hosts.length}; for one machine, leave out -hosts`,
    );
  }
  const loopback = hosts.find(isLoopback);
  if (loopback !== undefined && !hosts.every(isLoopback))
    throw refusal(`-hosts: the other hosts can't reach '${loopback}'; give its address in their network`);
  return hosts;
}

/** @throws UsageError */
export function parseHost(text: string, flag: string): string {
  const host = (/^\[([^:]*:.*)\]$/.exec(text)?.[1] ?? text).toLowerCase();
  const isMistypedAddress = isIP(host) === 0 && /(?:^|\.)\d+$/.test(host);
  if (!isHost(host) || isMistypedAddress || host.includes('%'))
    throw refusal(`${flag}: '${text}' is neither an IP address nor a host name; give no user, port or zone`);
  const spelled = isIP(host) === 6 ? new URL(`https://[${host}]`).hostname.slice(1, -1) : host;
  if (wildcards.includes(spelled))
    throw refusal(`${flag}: '${text}' names no host; give the address at which the others reach it`);
  if (isAuthorityName(spelled))
    throw refusal(
      `${flag}: '${text}' is the name of the CA's files; give the host's full name or its address`,
    );
  return spelled;
}

/**
 * Parses the value of `-disks`.
 * @throws UsageError
 */
export function parseDisks(text: string, hosts: readonly string[]): string[] {
  const disks = parseList(text, '-disks').map((disk) => {
    if (!posix.isAbsolute(disk) || /\p{Cc}/u.test(disk) || unexpandedPath(disk, '/') !== undefined)
      throw refusal(`-disks: '${disk}' is no absolute path; give mount points, such as /mnt/a,/mnt/b`);
    const path = posix.resolve(disk);
    if (isDevicePath(path))
      throw refusal(`-disks: '${disk}' can't hold shards; give the folder at which a disk is mounted`);
    return path;
  });
  checkDistinct(disks, '-disks');
  const nodes = nodeCount({ hosts, disks });
  if (nodes > maxNodes)
    throw refusal(`-disks: the hosts would have ${nodes} disks; at most ${maxNodes} are allowed`);
  return disks;
}

/**
 * Parses a code such as `4+2`.
 * @throws UsageError also if it has more shards than there are nodes
 */
export function parseShards(
  text: string,
  { nodes, advice }: { readonly nodes: number; readonly advice: string },
): CodeShape {
  const code = parseCodeText(text);
  if (code === undefined)
    throw refusal(`-code: expected DATA+PARITY such as 4+2, with at most ${maxShards} shards, got '${text}'`);
  const shards = code.data + code.parity;
  if (shards > nodes)
    throw refusal(
      `-code: ${text} needs ${shards} disks, one for each shard, but there are ${nodes}; ${advice}`,
    );
  return code;
}

/**
 * Parses the value of `-databases`.
 * @throws UsageError
 */
export function parseVoters(text: string, { hosts }: Hardware): number {
  if (text !== '3' && text !== '5') throw refusal(`-databases: expected 3 or 5, got '${text}'`);
  if (Number(text) > hosts.length)
    throw refusal(`-databases: ${text} databases need ${text} hosts, but there are ${hosts.length}`);
  return Number(text);
}

/** @throws UsageError if S3 or the admin listener would take a port of the databases or shard nodes */
export function checkPort(port: number, hardware: Hardware): number {
  const { db, raft, node } = clusterPorts;
  const taken = [port, port + 1000].find(
    (one) => one === db || one === raft || (one >= node && one < node + nodesPerHost(hardware)),
  );
  if (taken !== undefined)
    throw refusal(`-port: ${port} needs port ${taken}, which the hosts use among themselves; choose another`);
  return port;
}

/** @throws UsageError for an address that only one of the hosts can have */
export function checkListen(host: string | undefined): string | undefined {
  if (host === undefined || wildcards.includes(host)) return host;
  throw refusal(
    `-host: with -hosts, expected 0.0.0.0 or ::, got '${host}'; by default each host uses its own address`,
  );
}

export function nodesPerHost({ disks }: Hardware): number {
  return Math.max(disks.length, 1);
}

export function nodeCount(hardware: Hardware): number {
  return hardware.hosts.length * nodesPerHost(hardware);
}
