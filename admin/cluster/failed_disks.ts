import { basename, dirname, resolve } from 'node:path';
import type { FailedDiskView, NodeView } from './cluster_view.ts';

/** The directories that are out of service on one disk, a shard node's first. */
export type DiskFault = readonly [FailedDiskView, ...FailedDiskView[]];

/** Returns whether a node's disk is needed. A drained node holds nothing, and is meant to be switched off. */
export function holdsShards({ membership }: Pick<NodeView, 'membership'>): boolean {
  return membership !== 'removed' && membership !== 'drained';
}

/** Groups failed directories by their disks. */
export function diskFaults(all: readonly FailedDiskView[]): DiskFault[] {
  const disks = Map.groupBy(
    all.toSorted((a, b) => Number(a.role === 'db') - Number(b.role === 'db')),
    (one) => `${one.host} ${one.state === 'opening'} ${replacedPath(one, all)}`,
  );
  return [...disks.values()] as [FailedDiskView][];
}

/** Returns one line that says which disk is out of service, and why. */
export function diskFaultText(fault: DiskFault): string {
  const [{ host, path, state, reason }] = fault;
  const users = fault.map(({ role, id }) => `${role === 'db' ? 'database' : 'node'} ${id}`).join(' and ');
  const condition = state === 'opening' ? 'still being opened' : state;
  const place = fault.length === 1 ? path : replacedPath(fault[0], fault);
  return `the disk of ${users} on ${host}, ${place}, is ${condition}: ${reason}`.replaceAll('\n', '\\n');
}

/** Returns one line for each failed disk. */
export function failedDiskLines(all: readonly FailedDiskView[]): string[] {
  return diskFaults(all).map(diskFaultText);
}

type Place = Pick<FailedDiskView, 'host' | 'path'>;

/** Returns the path for `disk replace`. `init` puts `shards` and `db` side by side on a disk, and one command serves both. */
export function replacedPath({ host, path }: Place, all: readonly Place[]): string {
  const disk = dirname(path);
  // A replica that has moved may lie within the directory of a node.
  if (disk !== path && all.some((one) => one.host === host && resolve(one.path) === disk))
    return replacedPath({ host, path: disk }, all);
  const isOfInit = all.some((one) => one.host === host && one.path === `${disk}/shards`);
  return isOfInit && /^(?:shards|db|db-\d)$/.test(basename(path)) ? disk : path;
}
