import { isIP } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { certificateName } from '../../transport/peer_name.ts';

/** Processes and names of one host, which its certificate must cover. */
export interface HostRoles {
  /** Host name or IP address, as in the config. */
  readonly host: string;
  /** IDs of the `[[nodes]]` on the host. */
  readonly nodes: readonly number[];
  /** IDs of the `[[db]]` on the host. */
  readonly dbs: readonly number[];
  /** Further DNS names and IP addresses that clients use, such as the domain of virtual-hosted buckets. */
  readonly names?: readonly string[];
  /**
   * Whether a renewed certificate keeps the DNS names of the old one. Needed when the config doesn't have all processes
   * of the host, because nodes can join with a config of their own.
   */
  readonly keepsNames?: boolean;
}

/** Part of the config that contains the names of hosts. */
interface HostsConfig {
  readonly host: string;
  readonly domain: string;
  readonly node_host?: string | undefined;
  readonly nodes: readonly { readonly id: number; readonly host: string; readonly beside?: number }[];
  readonly db: readonly { readonly id: number; readonly host: string; readonly beside?: number }[];
}

/** Addresses that a server can listen on but no client can connect to. */
const wildcardAddresses: readonly string[] = ['0.0.0.0', '::', ''];

const dnsName =
  /^(?=.{1,253}$)(?:\*\.)?(?:[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?)(?:\.[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?)*$/i;

/**
 * Returns the names under which other machines may know this one: its host name and the addresses of its interfaces,
 * without loopback.
 */
function namesOfThisMachine(): string[] {
  const addresses = Object.values(networkInterfaces())
    .flatMap((entries) => entries ?? [])
    .filter(({ internal, address }) => !internal && !address.startsWith('fe80:'))
    .map(({ address }) => address);
  const name = hostname();
  return [...(dnsName.test(name) ? [name] : []), ...addresses];
}

/**
 * Returns each host of the config once, with its processes and the domain of the gateways, because each host may run a
 * gateway. If gateways listen on a wildcard address, that address stands for this machine with all its names.
 */
export function hostsOf(config: HostsConfig, machineNames = namesOfThisMachine): HostRoles[] {
  const gatewayNames = config.domain === '' ? [] : [config.domain, `*.${config.domain}`];
  const hosts = new Set([config.host, ...[...config.nodes, ...config.db].map(({ host }) => host)]);
  const namesOf = (address: string): string[] =>
    wildcardAddresses.includes(address) ? machineNames() : [address];
  return Array.from(hosts, (host) => ({
    host,
    // Added nodes and replicas use the certificate name of a configured node, even after that node was removed.
    nodes: [...config.nodes, ...config.db.filter(({ beside }) => beside !== undefined)]
      .filter((one) => one.host === host)
      .map(({ id, beside }) => beside ?? id),
    dbs: config.db.filter((db) => db.host === host && db.beside === undefined).map(({ id }) => id),
    names: [
      ...gatewayNames,
      ...(wildcardAddresses.includes(host) ? machineNames() : []),
      // The clients of a machine that has become a host go on using its former names.
      ...(host === config.node_host ? namesOf(config.host) : []),
    ],
  }));
}

/**
 * Returns all names for a host's certificate: `node-<id>.<cluster id>.s3d` and `db-<id>.<cluster id>.s3d` for its
 * processes, the host itself, its further names, and the loopback names.
 * @throws RangeError for a name that is neither a DNS name nor an IP address
 */
export function certificateNames(roles: HostRoles, clusterId: string): string[] {
  const names = new Set<string>();
  if (!wildcardAddresses.includes(roles.host)) names.add(roles.host);
  for (const id of roles.nodes) names.add(certificateName(`node-${id}`, clusterId));
  for (const id of roles.dbs) names.add(certificateName(`db-${id}`, clusterId));
  for (const name of [...(roles.names ?? []), 'localhost', '127.0.0.1', '::1']) names.add(name);
  for (const name of names) {
    if (isIP(name) === 0 && !dnsName.test(name)) {
      throw new RangeError(`host: must be a DNS name or an IP address, but is ${JSON.stringify(name)}`);
    }
  }
  return [...names];
}

/** Returns the paths of a host's certificate and key. Colons of IPv6 addresses are replaced by dashes. */
export function hostFiles(directory: string, host: string): { certFile: string; keyFile: string } {
  const name = host === '' ? '0.0.0.0' : host.replaceAll(':', '-');
  return { certFile: join(directory, `${name}.pem`), keyFile: join(directory, `${name}.key`) };
}

/** Returns whether `hostFiles` would give the CA's own files for this host, also on a disk that ignores case. */
export function isAuthorityName(host: string): boolean {
  return host.toLowerCase() === 'ca';
}
