import { basename, dirname, join, resolve } from 'node:path';
import type { FailedDiskView } from '../../admin/cluster/cluster_view.ts';
import { directoryIds } from '../../base/files/directory_ids.ts';
import { rememberLast } from '../../base/remember_last.ts';
import type { Config } from '../config/config.ts';
import type { DbConfig, NodeConfig } from '../config/roles.ts';
import { filesNode } from '../../backend/files_node.ts';

/** Directory of a shard node or of a database replica. */
export interface DataDirectory extends Pick<FailedDiskView, 'role' | 'id' | 'host' | 'path'> {
  /** Whether the directory is used only if it has a mark. Otherwise an empty one counts as a new disk at the start. */
  readonly requiresMark: boolean;
}

/** Reason why a directory is out of service. */
export type DiskProblem = Pick<FailedDiskView, 'state' | 'reason'>;

/** Returns the directories of these shard nodes and replicas. */
export function directoriesOf(members: {
  readonly nodes: readonly NodeConfig[];
  readonly dbs: readonly DbConfig[];
}): DataDirectory[] {
  const directory = (role: DataDirectory['role'], member: NodeConfig | DbConfig): DataDirectory => {
    const { id, host, path } = member;
    return { role, id, host, path, requiresMark: member.require_mark === true };
  };
  return [
    ...members.nodes.map((node) => directory('node', node)),
    ...members.dbs.map((db) => directory('db', db)),
  ];
}

/** Returns the folder in which a shard node's disk keeps a replica. `init` puts `shards` and `db` side by side. */
export function diskFolder(nodePath: string): string {
  return basename(nodePath) === 'shards' ? dirname(nodePath) : nodePath;
}

/** Returns the folder in which a store keeps `shards` on the disk that is mounted at a path. */
export function folderOn(disk: string, { disks }: Pick<Config, 'disks'>): string {
  return disks.copy_state ? join(disk, '.s3d.sys') : disk;
}

/** Returns where a disk is mounted. That is above the folder in which `s3d server` keeps everything, which a new disk lacks. */
export function mountPointOf(folder: string): string {
  return folder.replace(/\/\.s3d\.sys(?:\/shards)?$/, '');
}

/** Returns whether a node's directory is the disk itself, or the folder that s3d makes on it. */
export function isNodeOf(disk: string, directory: string): boolean {
  return [disk, join(disk, 'shards')].includes(resolve(directory)) || mountPointOf(directory) === disk;
}

/** Returns a name for messages, such as `shard node 3`. */
export function nameOf({ role, id }: Pick<DataDirectory, 'role' | 'id'>): string {
  return `${role === 'node' ? 'shard node' : 'database'} ${id}`;
}

/**
 * Returns `directoryIds` of the nodes that the process runs at the time. Otherwise a store whose disks were all exchanged
 * while it ran would take itself for a copy at its next start.
 */
export function nodeDirectoryIds(roles: {
  readonly nodes: readonly NodeConfig[];
}): () => Promise<readonly string[]> {
  const idsOf = rememberLast((paths: string) => directoryIds(paths.split('\0')));
  // The folder of the files is what a store was known by before it was converted.
  const pathsOf = (node: NodeConfig): string[] => [
    node.path,
    ...(node.id === filesNode ? [filesFolderOf(node)] : []),
  ];
  return () => idsOf(roles.nodes.flatMap(pathsOf).join('\0'))();
}

/** Returns the folder with the content files that a store has kept from the filesystem backend, given its first node. */
export function filesFolderOf({ path }: Pick<NodeConfig, 'path'>): string {
  return resolve(path, '..', 'fs');
}

export function isSame(
  a: Pick<DataDirectory, 'role' | 'id'>,
  b: Pick<DataDirectory, 'role' | 'id'>,
): boolean {
  return a.role === b.role && a.id === b.id;
}
