/** The layout of `s3d init -hosts`, below the own folder of each disk. */
import { dirname, join } from 'node:path';
import { codeText, usablePercent, type CodeShape } from '../../../backend/distributed/erasure/codec.ts';
import { formatAddress } from '../../../base/http/address.ts';
import { counted } from '../../../base/text/counted.ts';
import type { DiskEntry } from '../../../server/config/disks_file.ts';
import { movePorts } from '../../../server/config/port_shift.ts';
import { UsageError } from '../../../server/errors.ts';
import type { ClusterChoice, Hardware } from '../../plan/cluster_choice.ts';
import { refusal } from '../../plan/lists.ts';
import { defaultCode, defaultVoters, toleranceOf } from '../../plan/protection.ts';
import { dbPortStep, foldersOnDisk, ownFolder, planCluster, type StorePlan } from '../../plan/store_plan.ts';
import { chooseCode, minioDisksOf } from '../generated_config.ts';
import type { PreparedStore } from '../prepared_store.ts';
import { databaseKey, type Secrets } from '../secrets.ts';
import type { VolumeSettings } from '../settings.ts';
import type { PlacedDisk } from '../store.ts';
import { portsOf, type Host } from './line.ts';
import type { OwnHost } from './own_host.ts';
import { hasJoined, type HostList, type HostEntry } from './host_list.ts';

/** The limit of `[discovery] seeds`. */
const maxSeeds = 64;

/** Returns the code of a cluster that is made with this line. */
export function codeOfLine(hosts: readonly Host[], settings: VolumeSettings): CodeShape {
  const disks = hosts.flatMap((host) => host.disks).length;
  return chooseCode(settings, { disks, usual: defaultCode(hardwareOf(hosts)) });
}

/**
 * @param sealed the code of a cluster that was made beside MinIO
 * @throws UsageError if the hosts differ in their disks, or the storage class has too little parity for the loss of one
 */
export function chooseCluster(
  hosts: readonly Host[],
  settings: VolumeSettings,
  sealed?: CodeShape,
): ClusterChoice {
  const hardware = hardwareOf(hosts);
  const uneven = hosts.find(({ disks }) => disks.length !== hardware.disks.length);
  if (uneven !== undefined) {
    throw refusal(
      `${hardware.hosts[0]} has ${counted(hardware.disks.length, 'disk')}, but ${uneven.host} has ${uneven.disks.length}, and no host has a store; to begin one, give all hosts the same number; to grow one, check its folders and mounts`,
    );
  }
  const code = sealed ?? codeOfLine(hosts, settings);
  const choice = { ...hardware, code, voters: defaultVoters(hardware) };
  if (settings.parity === undefined || toleranceOf(choice, 'host').reads > 0) return choice;
  throw new UsageError(
    `${settings.parity.name}: with erasure code ${codeText(code)}, the loss of one host would lose objects; raise it, or leave it out to get ${codeText(defaultCode(hardware))}`,
  );
}

export function hardwareOf(hosts: readonly Host[]): Hardware {
  return { hosts: hosts.map(({ host }) => host), disks: hosts[0]?.disks ?? [] };
}

export function describeCluster(choice: ClusterChoice): string {
  const { hosts, disks, code } = choice;
  const { reads, writes } = toleranceOf(choice, 'host');
  return `${hosts.length} hosts with ${counted(disks.length, 'disk')} each, and erasure code ${codeText(code)}: ${usablePercent(code)}% of the space is usable; reads go on with ${counted(reads, 'host')} down, writes with ${writes === 0 ? 'none' : writes}`;
}

/** Returns the host list of a cluster as its first line has made it. */
export function foundedHostList(
  hosts: readonly Host[],
  {
    settings,
    hadMounts,
    code,
  }: {
    readonly settings: VolumeSettings;
    readonly hadMounts: boolean;
    readonly code?: CodeShape | undefined;
  },
): HostList {
  const plan = planCluster(chooseCluster(hosts, settings, code), (name) => {
    const { disks = [], ...address } = hosts.find(({ host }) => host === name) ?? { host: name, port: 0 };
    return { ports: portsOf(address), nodePaths: disks };
  });
  const entries = hosts.map(({ host, port }): HostEntry => {
    const nodes = plan.nodes.filter((node) => node.host === host);
    return {
      host,
      port,
      disks: nodes.map(({ id, port, path }) => ({ path, node: id, port, state: 'member' })),
      replicas: plan.db
        .filter((db) => db.host === host)
        .map(({ id, port, raft_port: raftPort }) => ({ id, port, raftPort, node: nodes[0]?.id ?? 0 })),
    };
  });
  return { version: 0, count: plan.nodes.length, code: plan.rs, hadMounts, hosts: entries };
}

/** Returns the host list of a machine that becomes a host. Its shard nodes and its first replicas get the ports of a host. */
export function machineHostList(
  {
    disks,
    count,
    plan,
    besideMinio,
  }: Pick<PreparedStore, 'disks' | 'count' | 'besideMinio'> & { readonly plan: StorePlan },
  { own, hadMounts }: { readonly own: Host; readonly hadMounts: boolean },
): HostList {
  const ports = portsOf(own);
  const entry: HostEntry = {
    host: own.host,
    port: own.port,
    disks: disks.map(({ path, position }, at) => ({
      path,
      node: position,
      port: ports.node + at,
      state: 'member',
    })),
    replicas: plan.db.map(({ id, path }, at) => {
      const moved = movePorts({ port: ports.db, raft_port: ports.raft }, at * dbPortStep);
      const disk = disks.find(({ folder }) => folder === dirname(path)) ?? disks[0];
      return { id, port: moved.port, raftPort: moved.raft_port, node: disk?.position ?? 0 };
    }),
  };
  const minioDisks = minioDisksOf({ disks, count, besideMinio }).map((path) => ({ host: own.host, path }));
  return {
    version: 0,
    count,
    code: plan.rs,
    hadMounts,
    hosts: [entry],
    ...(minioDisks.length > 0 && { minioDisks }),
  };
}

interface Known {
  readonly own: OwnHost;
  /** The disks of this host, which may have changed their mount points. */
  readonly disks: readonly PlacedDisk[];
  readonly settings: VolumeSettings;
  readonly secrets: Secrets;
  /** The entries of its disks file for shard nodes. */
  readonly entries: readonly DiskEntry[];
  /** The transport that the cluster chose when it was made. */
  readonly driver?: string | undefined;
}

/** Returns the plan of the cluster as this host sees it, and the keys of the config that only this host has. */
export function layoutOf(hostList: HostList, known: Known): Pick<PreparedStore, 'plan' | 'hostKeys'> {
  const { own, settings, secrets, driver } = known;
  const entries = hostList.hosts.filter((entry) => entry.host === own.host || hasJoined(entry));
  const placeOf = ({ host }: Pick<Host, 'host'>): { host: string; require_mark: true; bind?: string } => ({
    host,
    require_mark: true,
    ...(host === own.host && { bind: own.bind }),
  });
  const nodes = entries.flatMap((entry) =>
    entry.disks
      .filter(({ node, state }) =>
        entry.host === own.host ? known.disks.some(({ position }) => position === node) : state === 'member',
      )
      .map(({ node: id, port }) => ({
        id,
        port,
        path: join(folderOf(entry, { ...known, node: id }), foldersOnDisk.node),
        ...placeOf(entry),
      })),
  );
  // The disks file takes these away again. Replicas that were added beside one of them get their address from it.
  const released = known.entries
    .filter(({ state }) => state === 'released')
    .map(({ id, port, path }) => ({ id, port, path, ...placeOf(own) }));
  const db = entries.flatMap((entry) =>
    entry.replicas
      .filter(({ beside }) => beside === undefined)
      .map(({ id, port, raftPort, node }) => ({
        id,
        port,
        raft_port: raftPort,
        path: join(folderOf(entry, { ...known, node }), foldersOnDisk.db),
        ...placeOf(entry),
      })),
  );
  // Seeds also keep a host from founding a database, which only the first line of a cluster may do.
  const isAsFounded = hostList.version === 0 && hostList.hosts.length > 1;
  const { host: listening } = settings.address;
  const hostKeys = {
    // Commands such as `s3d disk replace` tell by `host` which of the hosts this is.
    ...(listening === undefined && { host: own.host }),
    ...(['0.0.0.0', '::', own.bind].includes(listening ?? '') && { host: own.host, bind: listening }),
    node_host: own.host,
    admin: { relay_port: portsOf(own).relay },
    ...(driver !== undefined && { transport: { driver } }),
    ...(!isAsFounded && { discovery: { seeds: seedsOf(entries), ...databaseKey(secrets.files) } }),
  };
  return { plan: { rs: hostList.code, nodes: [...nodes, ...released], db }, hostKeys };
}

/** Returns the entries that the disks file of a host had for its added replicas. */
export function addedReplicas(entry: HostEntry, known: Pick<Known, 'own' | 'disks'>): DiskEntry[] {
  return entry.replicas.flatMap(({ id, port, raftPort, node, beside }) => {
    const path = join(folderOf(entry, { ...known, node }), foldersOnDisk.db);
    return beside === undefined
      ? []
      : { role: 'db', id, host: entry.host, port, raft_port: raftPort, path, beside };
  });
}

function folderOf(
  entry: HostEntry,
  { own, disks, node }: Pick<Known, 'own' | 'disks'> & { readonly node: number },
): string {
  if (entry.host === own.host)
    return (disks.find(({ position }) => position === node) ?? disks[0])?.folder ?? '';
  return join((entry.disks.find((disk) => disk.node === node) ?? entry.disks[0])?.path ?? '', ownFolder);
}

/** Returns the addresses of the known replicas, and then those at which a host would run its first one. */
function seedsOf(entries: readonly HostEntry[]): string[] {
  const addresses = [
    ...entries.flatMap(({ host, replicas }) => replicas.map(({ port }) => ({ host, port }))),
    ...entries.map((entry) => ({ host: entry.host, port: portsOf(entry).db })),
  ];
  return [...new Set(addresses.map(formatAddress))].slice(0, maxSeeds);
}
