import { counted } from '../../base/counted.ts';
import type { Health, MayFailAnswer } from './api.ts';
import type { DirectoryView } from './cluster_view.ts';
import { tolerable } from './protection.ts';

/**
 * Returns the line that says how many disks may fail. A disk is a file system, and takes all its nodes and replicas with it.
 * There is no line unless the disk of each one that is up is known.
 */
export function diskToleranceLines(
  { protection, nodes = [], replication = [] }: Pick<Health, 'protection' | 'nodes' | 'replication'>,
  directories: readonly DirectoryView[],
): string[] {
  if (protection === undefined || protection === null || protection.may_fail.nodes < 0) return [];
  const hasReplicas = protection.may_fail.databases !== undefined;
  const ofNodes = usersPerDisk(
    nodes.filter(({ state }) => state === 'up'),
    directories.filter(({ role }) => role === 'node'),
  );
  const ofReplicas = usersPerDisk(
    replication.filter(({ up }) => up && hasReplicas),
    directories.filter(({ role }) => role === 'db'),
  );
  if (ofNodes === undefined || ofReplicas === undefined) return [];
  const disks = ({ nodes: spareNodes, hosts, databases }: MayFailAnswer): string => {
    const ofMetadata = databases === undefined ? Infinity : tolerable(ofReplicas, databases);
    // Where a host may fail, so may one of its disks.
    const count = Math.max(hosts, Math.min(tolerable(ofNodes, spareNodes), ofMetadata));
    return count > 0 ? counted(count, 'disk') : 'no disk';
  };
  // Folders of one file system look like separate disks in the config.
  const [most = 0] = ofNodes;
  const reason = most > 1 ? `; ${most} nodes share one file system, and fail together` : '';
  return [
    `${disks(protection.may_fail)} may fail now with all objects readable, and ${disks(protection.may_fail_for_writes)} with writes going on${reason}`,
  ];
}

/** Returns how many of the nodes or replicas each disk has, the most first. Undefined if the disk of one is unknown. */
function usersPerDisk(
  users: readonly { readonly id: number }[],
  directories: readonly DirectoryView[],
): number[] | undefined {
  const byId = new Map(directories.map((one) => [one.id, one]));
  const places = users.map(({ id }) => byId.get(id));
  if (places.some((place) => place?.device === undefined)) return undefined;
  const disks = Map.groupBy(places, (place) => `${place?.device} ${place?.host}`);
  return [...disks.values()].map(({ length }) => length).sort((a, b) => b - a);
}
