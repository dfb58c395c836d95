/** The configs of `s3d init`, which have comments because people edit them. */
import { randomBytes } from 'node:crypto';
import { stringify } from 'smol-toml';
import { makeKeyPair } from '../../iam/store/key_pair.ts';
import type { BackendType } from '../../server/config/backend.ts';
import {
  accountId,
  adminTable,
  commonTables,
  storeTables,
  type AccessKey,
  type Tables,
} from './config_tables.ts';
import type { MachineChoice } from './machine_choice.ts';
import { clusterPorts, type NewCluster } from './cluster_choice.ts';
import { planCluster, planMachine, planOneFolder, type StorePlan } from './store_plan.ts';
import type { DialectName } from '../../base/dialect/dialect.ts';

export const metricsTokenFile = 'metrics.token';

/** Settings at the top of a config, which differ between the hosts of a cluster. */
interface Top {
  readonly backend: BackendType;
  readonly host: string;
  readonly port: number;
  readonly basePath: string;
  readonly dialect?: DialectName | undefined;
}

/** Returns a config with new keys for a store in one process. */
export function singleHostText(top: Top): string {
  return [
    `# The config of s3d on this host. s3d reads it when it starts.
${topKeys(top, 'All data, certificates and secrets are below this folder. If you move the folder, change this line.')}`,
    top.backend === 'distributed'
      ? oneFolderText(top.port)
      : `${commented(commonTables, { objects: aboutObjects })}\n${bucketExample}`,
    authTable(),
  ].join('\n');
}

/** Returns a config with new keys for a store on the disks of this machine. */
export function machineText(machine: MachineChoice & Omit<Top, 'backend'>): string {
  const paths = (disks: MachineChoice['disks']): string[] => disks.map(({ path }) => path);
  const plan = planMachine({ nodes: paths(machine.disks), db: paths(machine.dbDisks) }, machine);
  const tables = commented(
    { ...storeTables(plan, newKey()), ...keptCode },
    {
      ...aboutStorage(plan, machine),
      metadata: aboutMoves,
      db: `# The replicas of the metadata database. Their key and their ports are used by s3d alone.
# With require_mark, nothing is written to a folder whose disk isn't mounted. To take a new disk into use, mount it in
# the place of the old one and run: s3d disk replace MOUNT_POINT`,
      nodes: '# The shard nodes, one for each disk. Their ports stay closed while one process runs them all.',
    },
  );
  return `# The config of s3d on this machine. s3d reads it when it starts. Keep a copy of it on another machine.
${topKeys({ ...machine, backend: 'distributed' }, "The store's secret and its certificates are below this folder. Keep a copy of it too.")}
${tables}
${authTable()}`;
}

/** Configs of a cluster. All have the same new keys. */
export interface ClusterTexts {
  /** Returns the config for the machine that has the CA's key and runs `s3d admin`. */
  forAdministrator(basePath: string): string;
  forHost(host: string): string;
}

export function clusterTexts(plan: NewCluster): ClusterTexts {
  const tables = [clusterText(plan), authTable()].join('\n');
  const common = { backend: 'distributed', port: plan.port, dialect: plan.dialect } as const;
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

function topKeys({ backend, host, port, basePath, dialect }: Top, aboutBasePath: string): string {
  return `version = "1.0"
# "filesystem": each object is a file. "distributed": objects are cut into shards for several disks or hosts.
# Don't change this line to grow: 's3d disk add' and 's3d init -grow' work with both.
${line('backend', backend)}
# Clients must sign their requests for this region.
region = "us-east-1"

# The address and port for clients (S3 over HTTPS). The admin listener is on port + 1000.
# "127.0.0.1" serves programs on this machine only, "0.0.0.0" other machines as well.
${line('host', host)}
${line('port', port)}

# ${aboutBasePath}
${line('base_path', basePath)}
${dialect === 'minio' ? minioKeys : ''}`;
}

const minioKeys = `
# The first start gives the store this dialect. After that, only 's3d admin dialect set' changes it.
initial_dialect = "minio"

[minio]
api = true
`;

function authTable(): string {
  return `# The first access key. For more users, add an [[auth]] table for each and restart s3d, or make them while it runs:
#   s3d admin user add NAME -account ${accountId} -config FILE        (FILE is this file)
${stringify({ auth: [adminTable(newKey())] }).trimEnd()}
policy = [{ bucket = "*", actions = ["s3:*"] }]
`;
}

const aboutObjects =
  '# Objects up to this size are stored in the metadata, which is quicker. Its disk needs space for them.';
const aboutMoves = '# If the disk of a database replica stays dead, another disk takes the replica over.';

const keptCode = { disks: { keep_code: true } };

const bucketExample = `# To serve a folder that exists as a bucket:
# [[buckets]]
# name = "downloads"
# pathname = "/srv/downloads"
`;

function oneFolderText(port: number): string {
  const plan = planOneFolder(port);
  // There is no [metadata], because the replica has no other disk to move to.
  return commented(storeTables(plan, newKey()), {
    ...aboutStorage(plan),
    db: `# The metadata database. Its key is used by s3d alone. It is the only replica: with its disk, all buckets and objects
# are lost. For a store that survives the loss of a disk, begin with: s3d init -disks A,B,C,D`,
    nodes: '# The shard nodes.',
  });
}

function clusterText(cluster: NewCluster): string {
  const plan = planCluster(cluster, () => ({ ports: clusterPorts, nodePaths: cluster.disks }));
  const tables = {
    ...storeTables(plan, newKey()),
    ...keptCode,
    admin: { metrics_token_file: metricsTokenFile },
  };
  const text = commented(tables, {
    ...aboutStorage(plan, cluster),
    metadata: aboutMoves,
    admin: '# Prometheus sends the text of this file as a bearer token to read /metrics.',
    db: '# The replicas of the metadata database. Their key is used by s3d alone.',
    nodes: '# The shard nodes, one for each disk.',
  });
  return cluster.disks.length === 0 ? text : withMarkHints(text);
}

/** The disks of other machines get their marks only at the first start. */
export function withMarkHints(text: string): string {
  const hint = '# require_mark = true    # enable this after the first start\n';
  return text.replaceAll(/\n\[\[nodes]]\n(?:[^\n]+\n)+/g, (table) => table + hint);
}

function aboutStorage(
  { rs: { data, parity } }: StorePlan,
  { keepsCode = false }: Pick<MachineChoice, 'keepsCode'> = {},
): Record<string, string> {
  return {
    rs: `# Each object is stored as ${data} data and ${parity} parity shards, each on another node: any ${parity} of them may be lost.
# There must be at least data + parity nodes.`,
    ...(keepsCode && {
      disks: '# The code was chosen with -code, so it stays when disks or hosts are added.',
    }),
    archive:
      "# s3d keeps an archive of the metadata on the data disks, from which 's3d recover' can bring the store back.",
    objects: aboutObjects,
  };
}

/** Returns the text of the tables that `comments` names, in that order, each below its comment. */
function commented(tables: Tables, comments: Readonly<Record<string, string>>): string {
  return Object.entries(comments)
    .map(([name, comment]) => `${comment}\n${stringify({ [name]: tables[name] }).trimEnd()}\n`)
    .join('\n');
}

function newKey(): AccessKey {
  const { accessKeyId, secretAccessKey } = makeKeyPair(randomBytes);
  return { access_key_id: accessKeyId, secret_access_key: secretAccessKey };
}

/** Returns a line of TOML that sets a config key. The value may contain any character. */
function line(key: string, value: string | number): string {
  return stringify({ [key]: value }).trimEnd();
}
