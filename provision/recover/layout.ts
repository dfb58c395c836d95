import { existsSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { entryOf, type DiskEntry } from '../../server/config/disks_file.ts';
import type { DbConfig } from '../../server/config/roles.ts';
import { diskFolder } from '../../server/disks/directories.ts';
import { isInside } from '../plan/lists.ts';
import { asideInfix } from './find_disks.ts';
import { ownMembers, type Member } from '../plan/store_plan.ts';
import type { Host } from './host.ts';
import type { ReplicaSurvey } from './survey_replicas.ts';
import { locate } from '../plan/survey.ts';

/** Where the shard nodes and replicas of a host will be. */
export interface Layout {
  /** The replicas that have a disk, voters first, with their new paths. One that `isKept` stays as it is. */
  readonly replicas: readonly (DbConfig & { readonly isKept: boolean })[];
  /** Folders of old replicas, which are renamed. */
  readonly outdated: readonly string[];
  /** Folders of the nodes and replicas whose disks are missing. */
  readonly missing: readonly Pick<DiskEntry, 'role' | 'id' | 'path'>[];
  /** Whether a replica was not found, and its disk may still have it. */
  readonly lacksReplicaDisk: boolean;
  /** Entries of the disks file for the folders that lie elsewhere than before. */
  readonly entries: readonly DiskEntry[];
}

type Site = Pick<Host, 'config' | 'name' | 'found'>;
type Paths = Map<number, string>;

/**
 * Plans the layout for the disks where they are mounted now. Replicas whose disks are gone move to disks without one.
 * @param keeps the replicas of a surviving majority; those of other hosts are ignored
 */
export function planLayout(host: Site, keeps: readonly ReplicaSurvey[]): Layout {
  const { config, name, found } = host;
  const nodes = ownMembers(config.nodes, name);
  const dbs = ownMembers(config.db, name).toSorted(
    (a, b) => Number(a.read_replica ?? false) - Number(b.read_replica ?? false),
  );
  const nodePaths: Paths = new Map(found.nodes.map(({ stamp, path }) => [stamp.nodeId, path]));
  const kept = keptReplicas(host, { dbs, keeps });
  const dbPaths = placeReplicas(host, { dbs, kept });
  const lostNodes = placeMissing(host, { members: nodes, present: nodePaths });
  const spare = [...lostNodes.values()].map((path) => join(diskFolder(path), 'db'));
  const lostDbs = placeMissing(host, { members: dbs, present: dbPaths, spare });
  const members = [
    ...nodes.map((member) => ({ role: 'node' as const, member, present: nodePaths, lost: lostNodes })),
    ...dbs.map((member) => ({ role: 'db' as const, member, present: dbPaths, lost: lostDbs })),
  ];
  const unkept = found.replicas.filter(
    ({ slot, path, isSetAside }) => !isSetAside && kept.get(slot) !== path,
  );
  const occupied = [...dbPaths]
    .filter(([id, path]) => !kept.has(id) && existsSync(path))
    .map(([, path]) => path);
  return {
    replicas: dbs.flatMap((db) => {
      const path = dbPaths.get(db.id);
      return path === undefined ? [] : { ...db, path, isKept: kept.has(db.id) };
    }),
    outdated: [...new Set([...unkept.map(({ path }) => path), ...occupied])].filter((path) =>
      canRename(host, path),
    ),
    missing: members.flatMap(({ role, member: { id }, lost }) => {
      const path = lost.get(id);
      return path === undefined ? [] : { role, id, path };
    }),
    lacksReplicaDisk: dbs.some(
      ({ id, path }) => !found.replicas.some(({ slot }) => slot === id) && !hasDisk(host, real(host, path)),
    ),
    entries: members.flatMap(({ role, member, present, lost }) => {
      const path = present.get(member.id) ?? lost.get(member.id) ?? member.path;
      return real(host, path) === real(host, member.path) ? [] : entryOf(config, role, { ...member, path });
    }),
  };
}

/** Returns the voters of a surviving majority, and the replicas at their configured paths that are still joining it. */
function keptReplicas(
  host: Site,
  { dbs, keeps }: { readonly dbs: readonly DbConfig[]; readonly keeps: readonly ReplicaSurvey[] },
): Paths {
  const database = keeps[0]?.clusterId;
  const kept: Paths = new Map();
  for (const db of database === undefined ? [] : dbs) {
    const own = host.found.replicas.filter(({ slot }) => slot === db.id);
    const replica =
      own.find(({ path }) => keeps.some(({ slot, directory }) => slot === db.id && directory === path)) ??
      own.find(({ path, joins }) => joins === database && path === real(host, db.path));
    if (replica !== undefined) kept.set(db.id, replica.path);
  }
  return kept;
}

function placeReplicas(
  host: Site,
  { dbs, kept }: { readonly dbs: readonly DbConfig[]; readonly kept: Paths },
): Paths {
  const { found, config } = host;
  const paths: Paths = new Map(kept);
  const disks = found.nodes.map(({ path }) => diskFolder(path));
  const isFree = (path: string): boolean =>
    ![...paths.values()].some(
      (other) => other === path || (disks.includes(dirname(path)) && dirname(other) === dirname(path)),
    );
  const former = (db: DbConfig): string[] =>
    found.replicas
      .filter(({ slot }) => slot === db.id)
      .map(({ path }) => join(dirname(path), basename(path).split(asideInfix)[0] ?? ''));
  const configured = (db: DbConfig): string[] => {
    const path = real(host, db.path);
    return former(db).includes(path) || hasDisk(host, path) ? [path] : [];
  };
  // The disks file can't move the database of a config without [[db]].
  const rules =
    config.embeds_database === true
      ? [(db: DbConfig) => [real(host, db.path)]]
      : [configured, former, () => disks.map((disk) => join(disk, 'db'))];
  for (const candidates of rules) {
    for (const db of dbs.filter(({ id }) => !paths.has(id))) {
      const path = candidates(db)
        .filter(isFree)
        .map((one) => (canRename(host, one) ? one : join(one, 'db')))
        .find(isFree);
      if (path !== undefined) paths.set(db.id, path);
    }
  }
  return paths;
}

/** Returns whether a path is on a working disk, and not below an empty mount point. */
function hasDisk(host: Site, path: string): boolean {
  const { found, config } = host;
  const disk = dirname(path);
  const nodeDisks = found.nodes.map((node) => diskFolder(node.path));
  if (nodeDisks.includes(disk)) return true;
  if (hasFailed(host, path) || config.nodes.some((node) => real(host, diskFolder(node.path)) === disk))
    return false;
  if (isInside(path, real(host, config.base_path))) return true;
  return [path, disk].some((one) => existsSync(one) && isMountPoint(one));
}

/**
 * Returns paths for the members whose disks are missing. If another disk is mounted in the place of one, it gets a place
 * that has become free, where a new disk can be mounted.
 */
function placeMissing(
  host: Site,
  of: { readonly members: readonly Member[]; readonly present: Paths; readonly spare?: readonly string[] },
): Paths {
  const taken = new Set(of.present.values());
  const missing = of.members.filter(({ id }) => !of.present.has(id));
  const places = [...(of.spare ?? []), ...of.members.map(({ path }) => path)];
  const paths: Paths = new Map();
  for (const others of [[], places]) {
    for (const { id, path: own } of missing.filter((member) => !paths.has(member.id))) {
      const path = [own, ...others].find((one) => !taken.has(real(host, one)));
      if (path === undefined) continue;
      paths.set(id, path);
      taken.add(real(host, path));
    }
  }
  return paths;
}

/** A mount point can't be renamed, and a folder that holds more than a replica must not be. The new replica goes below it. */
function canRename(host: Site, path: string): boolean {
  const { config, found } = host;
  const others = [config.base_path, config.file, ...found.nodes.map((node) => node.path)];
  if (others.some((other) => isInside(real(host, other), path))) return false;
  return !existsSync(path) || !isMountPoint(path);
}

function isMountPoint(path: string): boolean {
  return statSync(path).dev !== statSync(dirname(path)).dev;
}

function hasFailed({ found }: Site, path: string): boolean {
  return found.failed.some((failed) => isInside(path, failed.path));
}

/** Returns a path without links, as far as it exists. A disk that has failed isn't asked, because it may hang. */
function real(host: Site, path: string): string {
  return hasFailed(host, path) ? path : locate(path).realPath;
}
