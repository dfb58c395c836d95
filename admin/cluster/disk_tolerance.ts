import { counted } from '../../base/text/counted.ts';
import type { DisksMayFail, Health, MayFailAnswer } from './api.ts';
import type { DirectoryView } from './cluster_view.ts';
import { tolerable } from './protection.ts';

type Members = Pick<Health, 'protection' | 'nodes' | 'replication'>;

/** Numbers of disks that may fail. A disk is a file system, and takes all its nodes and replicas with it. */
interface DiskTolerance {
  readonly reads: number;
  readonly writes: number;
  /** With enough shards of each object left. */
  readonly content: number;
  /** Clause that explains low numbers, with its semicolon; empty if there is none. */
  readonly reason: string;
}

/** Returns the line that says how many disks may fail, if that is known. */
export function diskToleranceLines(health: Members, directories: readonly DirectoryView[]): string[] {
  const found = diskTolerance(health, directories);
  if (found === undefined || !hasSpareReplicas(health)) return [];
  const disks = (count: number): string => (count > 0 ? counted(count, 'disk') : 'no disk');
  return [
    `${disks(found.reads)} may fail now with all objects readable, and ${disks(found.writes)} with writes going on${found.reason}`,
  ];
}

/** Entries by which a replica may be behind and still have all but the last seconds. */
const maxLagEntries = 1000;

/** Returns how many disks may fail without a stop, and how many without a loss. Undefined unless that is known. */
export function disksMayFail(
  health: Omit<Health, 'status'>,
  directories: readonly DirectoryView[],
): DisksMayFail | undefined {
  const { unknown, obstacles, repair } = health;
  const isKnown =
    unknown === undefined && obstacles === undefined && repair !== null && repair?.comparing === undefined;
  const found = isKnown && hasSpareReplicas(health) ? diskTolerance(health, directories) : undefined;
  if (found === undefined) return undefined;
  const { reads, writes, content } = found;
  const loss = Math.max(reads, Math.min(content, metadataTolerance(health, directories)));
  const ofWrites = writes < reads ? ` (${Math.max(writes, 0)} for writes)` : '';
  const needs =
    health.recovery_files === 'complete'
      ? ''
      : ', and needs the config and cluster.secret, or the root password of s3d server';
  const text = [
    `Disks that may fail now: ${reads} without a stop${ofWrites}, ${loss} without a loss.`,
    ...(loss > reads ? [`After a stop, s3d recover brings back all but the last seconds${needs}.`] : []),
    ...(loss < content
      ? [`With a whole and current archive on the disks, ${content} could fail without a loss.`]
      : []),
    ...(health.protection?.may_fail.databases === undefined
      ? ["This leaves out PostgreSQL's disks, which have the metadata."]
      : []),
  ].join(' ');
  return { without_stop: reads, without_write_stop: writes, without_loss: loss, text };
}

/** The protection comes from another reading than the replicas, and may count some that don't answer now. */
export function hasSpareReplicas({ protection, replication = [] }: Members): boolean {
  const spare = protection?.may_fail.databases ?? 0;
  return spare <= 0 || replication.filter(({ up, role }) => up && role !== 'learner').length > 2 * spare;
}

/** Returns whether a working node or replica has yet to record which file system it is on. */
export function hasUnmeasuredDisks(
  { nodes = [], replication = [] }: Members,
  directories: readonly DirectoryView[],
): boolean {
  const isUp = ({ role, id }: DirectoryView): boolean =>
    role === 'node'
      ? nodes.some((node) => node.id === id && node.state === 'up')
      : replication.some((replica) => replica.id === id && replica.up);
  return directories.some((one) => one.device === undefined && isUp(one));
}

/** Returns how many disks may fail with a recent copy of the metadata left. */
function metadataTolerance(
  { protection, archives = [], nodes = [], replication = [] }: Omit<Health, 'status'>,
  directories: readonly DirectoryView[],
): number {
  if (protection?.may_fail.databases === undefined) return Infinity;
  const disksOf = (role: DirectoryView['role'], users: readonly { readonly id: number }[]): number[] =>
    usersPerDisk(
      users,
      directories.filter((one) => one.role === role),
    ) ?? [];
  const archive = archives.find(({ kind, state }) => kind === 'disks' && state === 'current');
  const working = nodes.filter(({ state }) => state === 'up');
  const current = replication.filter(
    ({ up, role, lag_entries: lag }) => up && role !== 'learner' && lag !== null && lag <= maxLagEntries,
  );
  return Math.max(
    tolerable(disksOf('node', working), archive?.spare ?? -1),
    disksOf('db', current).length - 1,
  );
}

/** Returns how many disks may fail. Undefined unless the disk of each node and replica that is up is known. */
export function diskTolerance(
  { protection, nodes = [], replication = [] }: Members,
  directories: readonly DirectoryView[],
): DiskTolerance | undefined {
  if (protection === undefined || protection === null || protection.may_fail.nodes < 0) return undefined;
  const hasReplicas = protection.may_fail.databases !== undefined;
  const ofNodes = usersPerDisk(
    nodes.filter(({ state }) => state === 'up'),
    directories.filter(({ role }) => role === 'node'),
  );
  const ofReplicas = usersPerDisk(
    replication.filter(({ up }) => up && hasReplicas),
    directories.filter(({ role }) => role === 'db'),
  );
  if (ofNodes === undefined || ofReplicas === undefined) return undefined;
  const disks = ({ nodes: spareNodes, hosts, databases }: MayFailAnswer): number => {
    const ofMetadata = databases === undefined ? Infinity : tolerable(ofReplicas, databases);
    // Where a host may fail, so may one of its disks.
    return Math.max(hosts, Math.min(tolerable(ofNodes, spareNodes), ofMetadata));
  };
  // Folders of one file system look like separate disks in the config.
  const [most = 0] = ofNodes;
  const base = directories.find(({ hasBasePath }) => hasBasePath === true);
  const reasons = [
    ...(most > 1 ? [`; ${most} nodes share one file system, and fail together`] : []),
    ...(base !== undefined && protection.may_fail.hosts <= 0
      ? [`; s3d can't start without the disk of ${base.path}, which has base_path`]
      : []),
  ];
  // That disk takes its whole host with it at the next start.
  const withoutStop = (figures: MayFailAnswer): number =>
    Math.min(disks(figures), base === undefined ? Infinity : Math.max(figures.hosts, 0));
  const content = disks({ ...protection.may_fail, databases: undefined });
  return {
    content,
    reads: withoutStop(protection.may_fail),
    writes: withoutStop(protection.may_fail_for_writes),
    reason: reasons.join(''),
  };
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
