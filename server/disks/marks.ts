import { stat } from 'node:fs/promises';
import { makeDirectory } from '../../base/files/durable_directories.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { mintIdentity, saveIdentity } from '../../s3db/replica/replica_identity.ts';
import { claimDirectory } from '../../shards/store/stamp.ts';
import type { Config } from '../config/config.ts';
import type { DbConfig, NodeConfig } from '../config/roles.ts';

/**
 * Marks an empty directory as belonging to a shard node, and creates it if it is missing.
 * @throws StampMismatchError, StampMissingError, StampDamagedError if it isn't empty and doesn't belong to the node
 */
export async function markNode(
  node: NodeConfig,
  { config, clusterId }: { readonly config: Config; readonly clusterId: string },
): Promise<void> {
  const expected = { clusterId, nodeId: node.id, setSize: config.sets?.size };
  await makeDirectory(node.path);
  await claimDirectory(new NodeFileSystem(), { directory: node.path, expected });
}

/**
 * Marks an empty directory as belonging to a database replica, and creates it if it is missing. The mark is a new
 * identity of the replica. Without `mayFound`, the replica joins a running cluster and never founds one.
 */
export async function markReplica(
  db: DbConfig,
  { mayFound, clusterId }: { readonly mayFound: boolean; readonly clusterId?: string },
): Promise<void> {
  const joinsOnly = mayFound ? undefined : { clusterId };
  await makeDirectory(db.path);
  await saveIdentity(db.path, mintIdentity(db.id, { joinsOnly, setAside: undefined }));
}

/**
 * Returns whether the directory is on the disk of `/`. Then its own disk may not have been mounted when the mark was
 * written, and the mark would let the node start without its disk.
 */
export async function isOnSystemDisk(directory: string): Promise<boolean> {
  const [own, system] = await Promise.all([stat(directory), stat('/')]);
  return own.dev === system.dev;
}
