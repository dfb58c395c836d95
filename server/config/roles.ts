import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { Config } from './config.ts';
import { hasSeeds } from './discovery.ts';
import { UsageError } from '../errors.ts';
import type { Flags } from './flags.ts';
import { exposedAddress, isLoopback } from './network.ts';
import { usesPostgres } from './postgres.ts';

export { isLoopback };

export type DbConfig = Config['db'][number];
export type NodeConfig = Config['nodes'][number];

/** Parts of s3d that this process runs: the gateway, shard nodes and databases. */
export interface Roles {
  readonly gateway: boolean;
  readonly nodes: readonly NodeConfig[];
  readonly dbs: readonly DbConfig[];
  /** Whether this process runs all nodes of the config. */
  readonly isWholeStore: boolean;
  /** Host whose certificate this process uses as a gateway. Default: see `hostOf`. */
  readonly certificateHost?: string;
}

/** Returns whether an address of the config belongs to this machine. Tests replace this function. */
export type IsLocal = (host: string) => boolean;

/**
 * Chooses the roles of this process by flags and config.
 * @throws UsageError that names the flag and what is allowed
 */
export function chooseRoles(flags: Flags, config: Config, isLocal: IsLocal = isLocalAddress): Roles {
  if (!flags.shardsOnly) return usualRoles(flags, config, isLocal);
  if (flags.dbOnly || flags.dbNode !== -1 || (flags.node === -1 && flags.nodeHost === undefined))
    throw new UsageError(
      "-shards-only: needs -node or -node-host, and can't be combined with -db or -db-node",
    );
  return { ...usualRoles(flags, config, isLocal), dbs: [] };
}

function usualRoles(flags: Flags, config: Config, isLocal: IsLocal): Roles {
  const dbs = config.db;
  if (usesPostgres(config) && (flags.dbOnly || flags.dbNode !== -1)) {
    throw new UsageError(
      `-db: there is no database to run, because ${config.file} keeps the metadata in PostgreSQL; start only the nodes`,
    );
  }
  const host = flags.nodeHost ?? (flags.node === -1 && !flags.dbOnly ? config.node_host : undefined);
  if (host !== undefined) return hostRoles(flags, config, host);
  if (hasSeeds(config) && !flags.dbOnly && flags.node === -1) {
    throw new UsageError(
      `${config.file} has [discovery] seeds, so this process is a part of a cluster; say which with -node N, -node-host HOST or -db`,
    );
  }
  if (flags.dbOnly) {
    return { gateway: false, nodes: [], dbs: [chooseDb(flags, config, dbs, isLocal)], isWholeStore: false };
  }
  if (config.backend === 'filesystem') {
    if (flags.node !== -1)
      throw new UsageError('-node: the filesystem backend has no shard nodes; add -backend distributed');
    if (flags.dbNode !== -1)
      throw new UsageError(
        '-db-node: the filesystem backend has no database; to run only a database, add -db',
      );
    return { gateway: true, nodes: [], dbs: [], isWholeStore: false };
  }
  return flags.node === -1 ? wholeStoreRoles(flags, config, dbs, isLocal) : nodeRoles(flags, config, dbs);
}

/** Returns whether the operator's config has the entry, and not only the disks file. */
function isListed({ beside }: NodeConfig | DbConfig): boolean {
  return beside === undefined;
}

/** Returns the value of `beside` for a shard node or replica that is added to this process. */
export function anchorOf({ nodes: [first] }: Pick<Roles, 'nodes'>): number {
  if (first === undefined) throw new UsageError('this process runs no shard node, so it takes no disks');
  return first.beside ?? first.id;
}

/** Returns whether the config says where the metadata is. */
export function namesDatabase(config: Config): boolean {
  return config.db.length > 0 || hasSeeds(config) || usesPostgres(config);
}

function chooseDb(flags: Flags, config: Config, dbs: readonly DbConfig[], isLocal: IsLocal): DbConfig {
  if (flags.dbNode !== -1) return dbById(flags, config, dbs);
  const here = dbs.filter((db) => isListed(db) && isLocal(db.host));
  const [only] = here;
  if (here.length === 1 && only !== undefined) return only;
  if (here.length === 0) {
    throw new UsageError(`-db: ${config.file} has no [[db]] on this host; give one with -db-node ID`, {
      kind: dbs.some((db) => mayBecomeLocal(db.host)) ? 'unavailable' : 'config',
    });
  }
  const ids = here.map((db) => db.id).join(', ');
  throw new UsageError(
    `-db: ${config.file} has several [[db]] on this host (ids ${ids}); choose one with -db-node ID`,
  );
}

function dbById(flags: Flags, config: Config, dbs: readonly DbConfig[]): DbConfig {
  const found = dbs.find((db) => db.id === flags.dbNode);
  if (found !== undefined) return found;
  const ids = dbs.map((db) => db.id).join(', ');
  throw new UsageError(
    `-db-node: ${config.file} has no [[db]] with id ${flags.dbNode}; it has ${ids === '' ? 'none' : ids}`,
  );
}

function wholeStoreRoles(flags: Flags, config: Config, dbs: readonly DbConfig[], isLocal: IsLocal): Roles {
  if (config.nodes.length === 0) {
    throw new UsageError(
      `${config.file}: nodes: the distributed backend needs at least data + parity [[nodes]]`,
    );
  }
  const all = new Set([...config.nodes, ...dbs].map((entry) => entry.host));
  const elsewhere = [...all].filter((host) => !isLocal(host));
  if (elsewhere.length > 0) {
    const hosts = elsewhere.join(', ');
    // Several addresses are those of a cluster, whose processes need -node.
    const mayPass = elsewhere.length === 1 && elsewhere.every(mayBecomeLocal);
    throw new UsageError(
      `-node: ${config.file} names other hosts (${hosts}); say which node this is with -node N`,
      { kind: mayPass ? 'unavailable' : 'config' },
    );
  }
  const chosen = flags.dbNode === -1 ? dbs : [dbById(flags, config, dbs)];
  return { gateway: true, nodes: config.nodes, dbs: chosen, isWholeStore: true };
}

function nodeRoles(flags: Flags, config: Config, dbs: readonly DbConfig[]): Roles {
  const nodes = config.nodes.filter(({ id, beside }) => (beside ?? id) === flags.node);
  const [node] = nodes;
  if (node === undefined) {
    const ids = config.nodes
      .filter(isListed)
      .map((entry) => entry.id)
      .join(', ');
    throw new UsageError(
      `-node: ${config.file} has no [[nodes]] with id ${flags.node}; it has ${ids === '' ? 'none' : ids}`,
    );
  }
  if (!namesDatabase(config)) {
    throw new UsageError(
      `-node ${flags.node}: ${config.file} has no [[db]], and a database of this node's own would make a cluster of its own; add [[db]]`,
    );
  }
  const alone = config.nodes.every((entry) => entry.host !== node.host || nodes.includes(entry));
  const beside = dbs.filter((db) => isListed(db) && db.host === node.host);
  const usual = alone && beside.length === 1 ? beside : [];
  const listed = flags.dbNode === -1 ? usual : [dbById(flags, config, dbs)];
  return {
    gateway: true,
    nodes,
    dbs: [...new Set([...listed, ...dbs.filter((db) => db.beside === flags.node)])],
    isWholeStore: false,
    ...(nodes.length > 1 && { certificateHost: node.host }),
  };
}

/** Returns the roles for `-node-host`: one gateway, all shard nodes of the host, and its database if it has only one. */
function hostRoles(flags: Flags, config: Config, host: string): Roles {
  if (flags.node !== -1 || flags.dbOnly)
    throw new UsageError("-node-host: can't be combined with -node or -db");
  const nodes = config.nodes.filter((node) => node.host === host);
  if (nodes.length === 0) {
    const hosts = [...new Set(config.nodes.map((node) => node.host))].join(', ');
    throw new UsageError(
      `-node-host: ${config.file} has no [[nodes]] with host '${host}'; it has ${hosts === '' ? 'none' : hosts}`,
    );
  }
  if (config.backend === 'filesystem') {
    throw new UsageError('-node-host: the filesystem backend has no shard nodes; add -backend distributed');
  }
  if (!namesDatabase(config)) {
    throw new UsageError(`-node-host: ${config.file} names no database; add [[db]] or [discovery] seeds`);
  }
  const here = config.db.filter((db) => db.host === host);
  const listed = flags.dbNode === -1 ? here.filter(isListed) : [dbById(flags, config, config.db)];
  // A machine that has become a host brings all its replicas.
  const beside = listed.length === 1 || host === config.node_host ? listed : [];
  return {
    gateway: true,
    nodes,
    dbs: [...new Set([...beside, ...here.filter((db) => !isListed(db))])],
    isWholeStore: false,
    certificateHost: host,
  };
}

/**
 * Returns whether the address is a loopback or wildcard address, or belongs to an interface of this machine. Host names
 * other than localhost are not resolved and count as other machines.
 */
export function isLocalAddress(host: string): boolean {
  if (isLoopback(host) || host === '0.0.0.0' || host === '::') return true;
  return Object.values(networkInterfaces()).some(
    (addresses) => addresses?.some((entry) => entry.address === host) ?? false,
  );
}

/** Returns whether this machine may get the address later in its boot, as from DHCP. A name never counts as local. */
function mayBecomeLocal(host: string): boolean {
  return isIP(host) !== 0;
}

/**
 * Returns whether the admin listener uses TLS. Its clients send an administrator's secret as a Basic password, so
 * `tls = false` makes it plain only where nobody else can listen: on a loopback address. `[admin] plain_http` overrides that.
 */
export function adminUsesTls(config: AdminConfig & Pick<Config, 'tls'>): boolean {
  return config.tls || (!config.admin.plain_http && exposedAddress(adminAddress(config)) !== undefined);
}

type AdminConfig = Pick<Config, 'host' | 'bind' | 'port' | 'admin'>;

/** Returns where the admin listener is. */
export function adminAddress({
  host,
  bind,
  port,
  admin,
}: AdminConfig): Pick<Config, 'host' | 'bind' | 'port'> {
  // A listener on one address of its own can't be reached by the gateway's.
  const own = admin.bind === '0.0.0.0' || admin.bind === '::' ? undefined : admin.bind;
  return { host: own ?? host, bind: admin.bind ?? bind, port: admin.port ?? port + 1000 };
}

/**
 * Returns the host whose certificate and CA this process uses as a gateway: that of its only shard node in a cluster, or
 * else `host` of the config.
 */
export function hostOf(roles: Roles, config: Config): string {
  if (roles.certificateHost !== undefined) return roles.certificateHost;
  if (roles.isWholeStore) return config.host;
  const [only, ...others] = roles.nodes;
  return only !== undefined && others.length === 0 ? only.host : config.host;
}

/** Returns the names of the buckets that serve a directory. */
export function servedBuckets({ buckets }: Config): string[] {
  return buckets.flatMap(({ name, pathname }) => (pathname === undefined ? [] : [name]));
}
