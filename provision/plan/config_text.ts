import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { stringify } from 'smol-toml';
import { given } from '../../base/given.ts';
import { isTable } from '../../base/text/declaration_problems.ts';
import { makeKeyPair } from '../../iam/store/key_pair.ts';
import type { BackendType } from '../../server/config/backend.ts';
import { movePort, movePorts } from '../../server/config/port_shift.ts';
import { foldersOnDisk } from './local_disks.ts';
import type { MachinePlan } from './machine_plan.ts';
import { databasePlaces, placesOf } from './places.ts';
import { clusterPorts, type Code, type Plan } from './plan.ts';

/**
 * ID of the account that owns the access key in a new config. It is constant, so that a config that is created again
 * has access to the old data.
 */
export const accountId = '123456789012';

export const metricsTokenFile = 'metrics.token';

/** Settings at the top of a config, which differ between the hosts of a cluster. */
interface Top {
  readonly backend: BackendType;
  readonly host: string;
  readonly port: number;
  readonly basePath: string;
}

/** Returns a config with new keys for a store in one process. */
export function singleHostText(top: Top): string {
  return [
    `# The config of s3d on this host. s3d reads it when it starts.
${topKeys(top, 'All data, certificates and secrets are below this folder. If you move the folder, change this line.')}`,
    top.backend === 'distributed' ? oneFolderTables(top.port - 8443) : `${inlineTable}\n${bucketExample}`,
    authTable(),
  ].join('\n');
}

/**
 * Distance between the ports of the databases of one machine, which follow the port for clients. It is no round number,
 * so that stores on ports such as 8443, 8444, 8453 and 8543 don't get in each other's way.
 */
const dbPortStep = 19;

/** Returns the ports of a machine's database, which is counted from 0. */
export function machineDbPorts(port: number, at: number): { port: number; raft_port: number } {
  const step = (at + 1) * dbPortStep;
  return { port: movePort(port, step), raft_port: movePort(port, step + 1000) };
}

/** Returns a config with new keys for a store on the disks of this machine. */
export function machineText(machine: MachinePlan & Omit<Top, 'backend'>): string {
  const { disks, dbDisks, code, port } = machine;
  const host = '127.0.0.1';
  const keyLines = newKeyLines();
  const dbs = dbDisks.map((disk, at) =>
    dbTable({
      id: at + 1,
      host,
      ...machineDbPorts(port, at),
      path: join(disk.path, foldersOnDisk.db),
      require_mark: true,
      keyLines,
    }),
  );
  const nodes = disks.map((disk, id) =>
    nodeTable({
      id,
      host,
      port: movePort(clusterPorts.node + id, port - 8443),
      path: join(disk.path, foldersOnDisk.node),
      require_mark: true,
    }),
  );
  return `# The config of s3d on this machine. s3d reads it when it starts. Keep a copy of it on another machine.
${topKeys({ ...machine, backend: 'distributed' }, "The store's secret and its certificates are below this folder. Keep a copy of it too.")}
${storageTables(code)}
${movesTable}
# The replicas of the metadata database. Their key and their ports are used by s3d alone.
# With require_mark, nothing is written to a folder whose disk isn't mounted. To take a new disk into use, mount it in
# the place of the old one and run: s3d disk replace MOUNT_POINT
${dbs.join('\n')}
# The shard nodes, one for each disk. Their ports stay closed while one process runs them all.
${nodes.join('\n')}
${authTable()}`;
}

/** Configs of a cluster. All have the same new keys. */
export interface ClusterTexts {
  /** Returns the config for the machine that has the CA's key and runs `s3d admin`. */
  forAdministrator(basePath: string): string;
  forHost(host: string): string;
}

export function clusterTexts(plan: Plan): ClusterTexts {
  const tables = [clusterTables(plan), authTable()].join('\n');
  const common = { backend: 'distributed', port: plan.port } as const;
  return {
    forAdministrator: (
      basePath,
    ) => `# The config for s3d env, s3d admin and s3d certs. Each host has a copy of its own, and reads only that.
# Here, host is the gateway that these commands use.
${topKeys({ ...common, host: plan.hosts[0] ?? '', basePath }, "The CA's key and the secrets are below this folder. If you move the folder, change this line.")}
${tables}`,
    forHost: (host) => `# The config of s3d on ${host}. s3d reads it when it starts.
${topKeys({ ...common, host: plan.listen ?? host, basePath: '.' }, 'Relative paths begin at the working directory, which ./start sets to this folder.')}
${tables}`,
  };
}

function topKeys({ backend, host, port, basePath }: Top, aboutBasePath: string): string {
  return `version = "1.0"
# "filesystem": each object is a file. "distributed": objects are cut into shards for several disks or hosts.
${line('backend', backend)}
# Clients must sign their requests for this region.
region = "us-east-1"

# The address and port for clients (S3 over HTTPS). The admin listener is on port + 1000.
# "127.0.0.1" serves programs on this machine only, "0.0.0.0" other machines as well.
${line('host', host)}
${line('port', port)}

# ${aboutBasePath}
${line('base_path', basePath)}
`;
}

function authTable(): string {
  return `# The first access key. For more users, add an [[auth]] table for each and restart s3d, or make them while it runs:
#   s3d admin user add NAME -account ${accountId} -config FILE        (FILE is this file)
[[auth]]
${newKeyLines()}
account_id = "${accountId}"
name = "main"
admin = true
policy = [{ bucket = "*", actions = ["s3:*"] }]
`;
}

const inlineTable = `# Objects up to this size are stored in the metadata, which is quicker. Its disk needs space for them.
[objects]
inline = "4KiB"
`;

const movesTable = `# If the disk of a database replica stays dead, another disk takes the replica over.
[metadata]
move_replicas = true
`;

const bucketExample = `# To serve a folder that exists as a bucket:
# [[buckets]]
# name = "downloads"
# pathname = "/srv/downloads"
`;

/**
 * Returns the config of a database and five shard nodes, the minimum for RS(3,2). The ports are those of the example
 * configs, and those of the database move with `-port`. The shard nodes don't open theirs while one
 * process runs all of them.
 */
function oneFolderTables(portShift: number): string {
  const host = '127.0.0.1';
  const db = movePorts({ port: clusterPorts.db, raft_port: clusterPorts.raft }, portShift);
  const nodes = Array.from({ length: 5 }, (_, id) =>
    nodeTable({ id, host, port: clusterPorts.node + id, path: `shards/node-${id}/` }),
  );
  return `${storageTables({ data: 3, parity: 2 })}
# The metadata database. Its key is used by s3d alone. It is the only replica: with its disk, all buckets and objects
# are lost. For a store that survives the loss of a disk, begin with: s3d init -disks A,B,C,D
${dbTable({ id: 1, host, ...db, path: 'db/node-1/', keyLines: newKeyLines() })}
# The shard nodes.
${nodes.join('\n')}`;
}

function clusterTables(plan: Plan): string {
  const { disks, code, voters } = plan;
  const keyLines = newKeyLines();
  const dbs = databasePlaces(plan, voters).map(({ host }, at) =>
    dbTable({
      id: at + 1,
      host,
      port: clusterPorts.db,
      raft_port: clusterPorts.raft,
      path: `db/node-${at + 1}/`,
      keyLines,
    }),
  );
  // These disks are on other machines, so they get their marks only at the first start.
  const later = disks.length === 0 ? '' : '# require_mark = true    # enable this after the first start\n';
  const nodes = placesOf(plan)
    .flatMap(({ host, zone, rack }, hostAt) =>
      (disks.length === 0 ? [`shards/node-${hostAt}/`] : disks).map((path, at) => ({
        host,
        port: clusterPorts.node + at,
        path,
        ...given({ zone, rack }),
      })),
    )
    .map((node, id) => nodeTable({ id, ...node }) + later);
  return `${storageTables(code)}
${movesTable}
# Prometheus sends the text of this file as a bearer token to read /metrics.
[admin]
${line('metrics_token_file', metricsTokenFile)}

# The replicas of the metadata database. Their key is used by s3d alone.
${dbs.join('\n')}
# The shard nodes, one for each disk.
${nodes.join('\n')}`;
}

function storageTables({ data, parity }: Code): string {
  return `# Each object is stored as ${data} data and ${parity} parity shards, each on another node: any ${parity} of them may be lost.
# There must be at least data + parity nodes.
[rs]
data = ${data}
parity = ${parity}

# s3d keeps an archive of the metadata on the data disks, from which 's3d recover' can bring the store back.
[archive]
disks = true

${inlineTable}`;
}

interface Member {
  readonly id: number;
  readonly host: string;
  readonly port: number;
  readonly path: string;
  readonly require_mark?: true;
}

function dbTable(db: Member & { readonly raft_port: number; readonly keyLines: string }): string {
  const { keyLines, ...keys } = db;
  return `[[db]]\n${keyLines}\n${stringify(keys).trimEnd()}\n`;
}

function nodeTable(node: Member): string {
  return `[[nodes]]\n${stringify(node).trimEnd()}\n`;
}

function newKeyLines(): string {
  const { accessKeyId, secretAccessKey } = makeKeyPair(randomBytes);
  return `${line('access_key_id', accessKeyId)}\n${line('secret_access_key', secretAccessKey)}`;
}

/** Returns a line of TOML that sets a config key. The value may contain any character. */
function line(key: string, value: string | number): string {
  return stringify({ [key]: value }).trimEnd();
}

export type Tables = Readonly<Record<string, unknown>>;

/** Lays configs over each other, key by key within their tables. */
export function mergeTables(...all: readonly Tables[]): Tables {
  const merged = new Map<string, unknown>();
  for (const [key, value] of all.flatMap((tables) => Object.entries(tables))) {
    const before = merged.get(key);
    merged.set(key, isTable(before) && isTable(value) ? { ...before, ...value } : value);
  }
  return Object.fromEntries(merged);
}
