/** Says in which failure domains the replicas and the disks of shard nodes are. */
import { dirname, resolve } from 'node:path';
import type { DirectoryView } from '../../../admin/cluster/cluster_view.ts';
import { domainOf, type DomainNode } from '../../../backend/distributed/placement/failure_domains.ts';
import type { Place } from '../../../s3db/cluster/move_rules.ts';
import { diskFolder } from '../../disks/directories.ts';

export interface Layout {
  readonly nodes: readonly DomainNode[];
  readonly directories: readonly DirectoryView[];
}

/** Returns the folder that a node and a replica on one disk have in common. */
export function folderOf({ role, path }: Pick<DirectoryView, 'role' | 'path'>): string {
  return diskFolder(role === 'node' ? resolve(path) : dirname(resolve(path)));
}

/** A replica is in the rack and zone of the nodes on its host. */
export function placeOf(layout: Layout, member: Pick<DirectoryView, 'role' | 'id' | 'host'>): Place {
  const { role, id, host } = member;
  const ofHost = layout.nodes.filter((one) => one.host === host);
  const node = ofHost.find((one) => role === 'node' && one.id === id) ?? ofHost[0];
  const directories = layout.directories.filter((one) => one.host === host);
  const directory = directories.find((one) => one.role === role && one.id === id);
  return {
    zone: node?.zone,
    rack: node?.rack === undefined ? undefined : domainOf(node, 'rack'),
    host,
    disk: directory && `${host} ${diskOf(directory, directories)}`,
  };
}

/** A disk is a file system. If a host has only one, as in a trial, its folders stand for disks. */
function diskOf({ role, path, device }: DirectoryView, ofHost: readonly DirectoryView[]): number | string {
  const folder = folderOf({ role, path });
  if (new Set(ofHost.flatMap((one) => one.device ?? [])).size <= 1) return folder;
  // A replica can fail while the node beside it still works.
  const beside = ofHost.find((one) => one.role === 'node' && folderOf(one) === folder);
  return device ?? beside?.device ?? folder;
}
