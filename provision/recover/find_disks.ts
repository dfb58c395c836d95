import { readdir, realpath } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { withTimeout } from '../../base/async/waiting.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import type { DataDirectory } from '../../server/disks/directories.ts';
import { noMark, probe } from '../../server/disks/probe.ts';
import type { Stamp } from '../../shards/errors.ts';
import { readNode, readReplica } from '../plan/survey.ts';

export interface FoundNode {
  /** Path without links. */
  readonly path: string;
  readonly stamp: Stamp;
}

export interface FoundReplica {
  /** Path without links. */
  readonly path: string;
  readonly slot: number;
  /** ID of its database. Undefined if the replica has never run. */
  readonly database: string | undefined;
  /** ID of the database that an empty replica waits to join. */
  readonly joins: string | undefined;
  /** Whether an earlier recovery has renamed the folder. It can be a source, but never runs again. */
  readonly isSetAside: boolean;
}

export interface FoundDisks {
  readonly nodes: readonly FoundNode[];
  readonly replicas: readonly FoundReplica[];
  /** Folders that can't be read or written. */
  readonly failed: readonly { readonly path: string; readonly reason: string }[];
}

/** Folder to search with its subfolders. With `includes`, only the subfolders that it accepts are searched. */
export interface Place {
  readonly path: string;
  readonly includes?: (name: string) => boolean;
}

/** Stands between the name of a replica's folder and the time at which it was set aside. */
export const asideInfix = '.before-';
/** End of the names of temporary folders. What they hold is never a source. */
export const workSuffix = 's3d-recovering';

const answerMs = 20_000;
const nothing: FoundDisks = { nodes: [], replicas: [], failed: [] };

/** Finds the folders of shard nodes and replicas by their marks, whatever their names are. */
export async function findDisks(places: readonly Place[]): Promise<FoundDisks> {
  return joinFound(await Promise.all(places.map((place) => unlessFailing(place.path, search(place)))));
}

export function joinFound(all: readonly FoundDisks[]): FoundDisks {
  const distinct = <T extends { readonly path: string }>(items: readonly T[]): T[] => [
    ...new Map(items.map((item) => [item.path, item])).values(),
  ];
  return {
    nodes: distinct(all.flatMap(({ nodes }) => nodes)),
    replicas: distinct(all.flatMap(({ replicas }) => replicas)),
    failed: distinct(all.flatMap(({ failed }) => failed)),
  };
}

async function search({ path, includes }: Place): Promise<FoundDisks> {
  const entries = (await unlessMissing(readdir(path, { withFileTypes: true }))) ?? [];
  const names = entries
    .filter((entry) => entry.isDirectory() || entry.isSymbolicLink())
    .map(({ name }) => name)
    // A replica keeps what it no longer trusts in its own subfolders.
    .filter((name) => name !== 'lost+found' && !name.endsWith(workSuffix) && !name.startsWith('damaged-'));
  const found: FoundDisks[] = [];
  for (const name of includes === undefined ? ['.', ...names] : names.filter(includes))
    found.push(await unlessFailing(join(path, name), inspect(join(path, name))));
  return joinFound(found);
}

async function inspect(folder: string): Promise<FoundDisks> {
  if (await hasMark('node', folder)) {
    const stamp = await readNode(folder);
    if (stamp !== undefined) return { ...nothing, nodes: [{ path: await realpath(folder), stamp }] };
  }
  if (!(await hasMark('db', folder))) return nothing;
  const path = await realpath(folder);
  const { slot, cluster, joinsOnly } = await readReplica(path);
  const isSetAside = basename(path).includes(asideInfix);
  return {
    ...nothing,
    replicas: [{ path, slot, database: cluster?.id, joins: joinsOnly?.clusterId, isSetAside }],
  };
}

/** @throws Error if the disk fails the check that a running process makes too */
async function hasMark(role: DataDirectory['role'], path: string): Promise<boolean> {
  const found = await probe({ role, path, id: 0, host: '', requiresMark: true }, { write: true });
  if (found !== noMark && 'reason' in found) throw new Error(found.reason);
  return found !== noMark;
}

async function unlessFailing(path: string, searching: Promise<FoundDisks>): Promise<FoundDisks> {
  const failed = (reason: string): FoundDisks => ({ ...nothing, failed: [{ path, reason }] });
  try {
    return await withTimeout(searching, { ms: answerMs, late: () => failed("its disk doesn't answer") });
  } catch (error) {
    return failed(messageOf(error));
  }
}
