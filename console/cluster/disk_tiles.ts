import type { DataDirectory } from '../../admin/cluster/api.ts';
import type { StoreInfo } from '../../admin/maintenance/api.ts';
import { hostsOf, type DiskRow } from './disk_tree.ts';

/** `unknown`: it answers, but its fill isn't known. `idle`: an administrator has taken it out of use. */
export type Condition = 'bad' | 'warn' | 'unknown' | 'idle' | 'good';

interface Space {
  readonly free: number | null;
  readonly size: number | null;
}

/** One disk in the picture of the overview. */
export interface Tile extends Space {
  /** Its user, such as `Node 2` or `Content`. */
  readonly name: string;
  /** False if it has only metadata. */
  readonly hasObjects: boolean;
  /** Further users of the disk, such as `Database 1`. */
  readonly sharers: readonly string[];
  readonly path: string | undefined;
  readonly state: string;
  readonly condition: Condition;
}

export interface TileGroup {
  readonly host: string;
  readonly zone?: string | undefined;
  readonly tiles: readonly Tile[];
}

type Store = Pick<StoreInfo, 'backend' | 'nodes' | 'db' | 'failed_disks' | 'disks'>;

/** Returns the used share in percent, or undefined if it isn't known. */
export function fillOf({ free, size }: Space): number | undefined {
  if (free === null || size === null || size === 0) return undefined;
  return Math.max(0, Math.round((100 * (size - free)) / size));
}

export function needsAttention({ condition }: Tile): boolean {
  return condition !== 'good' && condition !== 'idle';
}

/** Returns the disks by host. Hosts that need attention come first, and each disk keeps its place in its host. */
export function tilesOf(store: Store, directories: readonly DataDirectory[]): TileGroup[] {
  if (store.backend === 'filesystem')
    return [{ host: 'This machine', tiles: folderTiles(store, directories) }];
  const full = new Set(store.disks.filter(({ full }) => full).map(({ name }) => name));
  const rank = ({ tiles }: TileGroup): number =>
    tiles.some(({ condition }) => condition === 'bad') ? 2 : Number(tiles.some(needsAttention));
  return hostsOf(store, directories)
    .map(({ name, zone, rows }) => ({ host: name, zone, tiles: hostTiles(rows, full) }))
    .sort((a, b) => rank(b) - rank(a));
}

function hostTiles(rows: readonly DiskRow[], full: ReadonlySet<string>): Tile[] {
  const { compare } = new Intl.Collator('en', { numeric: true });
  const tiles = rows
    .filter(({ failedWith }) => failedWith === undefined)
    .map((row) => {
      const isFull = full.has(row.name.replace('Node', 'node').replace('Database', 'db'));
      const sharers = rows.filter(
        ({ failedWith }) => row.node !== undefined && failedWith?.id === row.node.id,
      );
      return { ...tileOf(row, isFull), sharers: sharers.map(({ name }) => name) };
    });
  return withSharedDisks(
    tiles.sort((a, b) => Number(b.hasObjects) - Number(a.hasObjects) || compare(a.name, b.name)),
  );
}

function tileOf({ name, node, directory, path, state, isFaulty }: DiskRow, isFull: boolean): Tile {
  const user = {
    name,
    path,
    hasObjects: node !== undefined,
    sharers: [],
    size: directory?.size_bytes ?? null,
  };
  // The last reported free space of a faulty disk may be stale, so it is shown as unknown.
  if (isFaulty)
    return { ...user, free: null, state, condition: ['suspect', 'opening'].includes(state) ? 'warn' : 'bad' };
  const known = { ...user, free: (node ?? directory)?.free_bytes ?? null };
  return state === 'up'
    ? { ...known, ...stateOfWorking(known, isFull) }
    : { ...known, state, condition: 'idle' };
}

function stateOfWorking(space: Space, isFull: boolean): Pick<Tile, 'state' | 'condition'> {
  if (isFull) return { state: 'full', condition: 'warn' };
  return { state: 'up', condition: fillOf(space) === undefined ? 'unknown' : 'good' };
}

function folderTiles({ disks }: Store, directories: readonly DataDirectory[]): Tile[] {
  const places = new Map(directories.map((one) => [[one.role, one.bucket ?? []].flat().join(' '), one]));
  const tiles = disks.map(({ name, free_bytes: free, full }): Tile => {
    const { path, size_bytes: size = null } = places.get(name) ?? {};
    return {
      ...{ name: name.charAt(0).toUpperCase() + name.slice(1), hasObjects: name !== 'metadata', sharers: [] },
      ...{ path, free, size },
      ...(free === null ? { state: 'no answer', condition: 'bad' } : stateOfWorking({ free, size }, full)),
    };
  });
  return withSharedDisks(tiles);
}

/** Joins metadata with the objects on whose disk it lies, so that a machine with four disks shows four. */
function withSharedDisks(tiles: readonly Tile[]): Tile[] {
  const holders = new Map(
    tiles.filter(({ hasObjects }) => !hasObjects).map((tile) => [tile, holderOf(tile, tiles)]),
  );
  return tiles
    .filter((tile) => holders.get(tile) === undefined)
    .map((tile) => {
      const guests = tiles.filter((one) => holders.get(one) === tile);
      return { ...tile, sharers: [...tile.sharers, ...guests.map(({ name }) => name)] };
    });
}

/**
 * The API doesn't name file systems. So metadata is taken to be on a disk if it lies in or beside that disk's folder,
 * and has the same size and state. If that fits several disks, it gets a tile of its own.
 */
function holderOf({ path, size, state }: Tile, tiles: readonly Tile[]): Tile | undefined {
  if (path === undefined) return undefined;
  const namesOf = (folder: string): string[] => folder.split('/').filter((name) => name !== '');
  const parentOf = (folder: string): string => namesOf(folder).slice(0, -1).join('/');
  const [only, another] = tiles.filter(
    (one) =>
      one.hasObjects &&
      one.size === size &&
      one.state === state &&
      one.path !== undefined &&
      (parentOf(one.path) === parentOf(path) ||
        namesOf(one.path).every((name, at) => name === namesOf(path)[at])),
  );
  return another === undefined ? only : undefined;
}
