import type { Cluster, DataDirectory, FailedDisk, ShardNode } from '../../admin/cluster/api.ts';
import { nodeBeside } from './finding_groups.ts';

/** Directory of a shard node or database replica, with all that is known about it. */
export interface DiskRow {
  readonly name: string;
  readonly host: string;
  readonly state: string;
  readonly isFaulty: boolean;
  readonly path: string | undefined;
  readonly node?: ShardNode;
  readonly directory: DataDirectory | undefined;
  readonly failed: FailedDisk | undefined;
  /** The node with whose disk this replica has failed. */
  readonly failedWith?: FailedDisk | undefined;
}

export interface Host {
  readonly name: string;
  readonly zone: string | undefined;
  readonly rack: string | undefined;
  readonly faults: number;
  readonly rows: readonly DiskRow[];
}

type Members = Pick<Cluster, 'nodes' | 'db' | 'failed_disks'>;

export function userOf({ role, id }: Pick<DataDirectory, 'role' | 'id'>): string {
  return `${role === 'db' ? 'Database' : 'Node'} ${id}`;
}

/** Returns the hosts with their disks, faults first at each level. The hosts of a zone stay together. */
export function hostsOf(cluster: Members, directories: readonly DataDirectory[]): Host[] {
  const hosts = [...Map.groupBy(rowsOf(cluster, directories), ({ host }) => host)].map(([name, rows]) => ({
    name,
    zone: rows[0]?.node?.zone,
    rack: rows[0]?.node?.rack,
    faults: rows.filter(({ isFaulty, failedWith }) => isFaulty && failedWith === undefined).length,
    rows: rows.toSorted((a, b) => Number(b.isFaulty) - Number(a.isFaulty)),
  }));
  const faultyZones = new Set(hosts.filter(({ faults }) => faults > 0).map(({ zone }) => zone));
  const { compare } = new Intl.Collator('en', { numeric: true });
  return hosts.sort(
    (a, b) =>
      Number(faultyZones.has(b.zone)) - Number(faultyZones.has(a.zone)) ||
      compare(a.zone ?? '', b.zone ?? '') ||
      b.faults - a.faults ||
      compare(a.name, b.name),
  );
}

/** Keeps the disks that have the text in their name, place or state. A number at its end must match in full. */
export function filtered(hosts: readonly Host[], text: string): Host[] {
  const wanted = text.trim().toLowerCase();
  const isExact = /^(?:node|database|set) \d+$/.test(wanted);
  const matches = (field: string | undefined): boolean =>
    isExact ? field?.toLowerCase() === wanted : field?.toLowerCase().includes(wanted) === true;
  return hosts.flatMap((host) => {
    const rows = host.rows.filter(({ name, path, state, node }) =>
      [
        name,
        path,
        state,
        host.name,
        host.zone,
        host.rack,
        node?.set === undefined ? undefined : `set ${node.set}`,
      ].some(matches),
    );
    return rows.length === 0 ? [] : [{ ...host, rows }];
  });
}

function rowsOf(cluster: Members, directories: readonly DataDirectory[]): DiskRow[] {
  const places = new Map(directories.map((one) => [userOf(one), one]));
  const faults = new Map(cluster.failed_disks?.map((one) => [userOf(one), one]));
  const known = (name: string): Pick<DiskRow, 'name' | 'path' | 'directory' | 'failed'> => {
    const [directory, failed] = [places.get(name), faults.get(name)];
    return { name, directory, failed, path: (directory ?? failed)?.path };
  };
  const nodes = cluster.nodes
    .filter(({ membership }) => membership !== 'removed')
    .map((node) => {
      const row = known(userOf({ role: 'node', id: node.id }));
      // A drained node holds nothing, and is meant to be switched off.
      const isFaulty = row.failed !== undefined || (node.state !== 'up' && node.membership !== 'drained');
      const usual = isFaulty || node.membership === 'active' ? node.state : node.membership;
      return { ...row, node, host: node.host, isFaulty, state: row.failed?.state ?? usual };
    });
  const replicas = cluster.db.flatMap(({ id, up }) => {
    const row = known(userOf({ role: 'db', id }));
    const host = (row.directory ?? row.failed)?.host;
    const state = row.failed?.state ?? (up ? 'up' : 'down');
    const failedWith = row.failed && nodeBeside(row.failed, cluster.failed_disks ?? []);
    return host === undefined ? [] : [{ ...row, host, state, failedWith, isFaulty: state !== 'up' }];
  });
  return [...nodes, ...replicas];
}
