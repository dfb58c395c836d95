import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { loadClusterSecret } from '../../server/certificates/cluster_secret.ts';
import type { Config } from '../../server/config/config.ts';
import type { NodeConfig } from '../../server/config/roles.ts';
import { isOnSystemDisk } from '../../server/disks/marks.ts';
import { openStampedStore } from '../../server/shard_host/shard_nodes.ts';
import { describeSetSize, type Stamp } from '../../shards/errors.ts';
import { replaceStamp } from '../../shards/store/stamp.ts';
import { readNode } from './survey.ts';

/** Marks an empty directory as belonging to a shard node, so that no other node can use it. */
export async function formatNode(
  node: NodeConfig,
  config: Config,
): Promise<{ readonly clusterId: string; readonly summary: string; readonly warnings: string[] }> {
  const { clusterId } = await loadClusterSecret(config.cluster.secret_file);
  const setSize = config.sets?.size;
  const stamp = { clusterId, nodeId: node.id, setSize };
  await reformatIfUnused(node.path, stamp);
  const store = await openStampedStore(node.path, stamp);
  await store.close();
  const placement = setSize === undefined ? '' : `, formatted for ${describeSetSize(setSize)}`;
  const summary = `${node.path} belongs to node ${node.id} of cluster ${clusterId}${placement}`;
  const warnings =
    node.require_mark === true && (await isOnSystemDisk(node.path))
      ? [
          `${node.path} is on the system disk; if a disk of its own belongs there, empty this directory, mount the disk and run this again`,
        ]
      : [];
  return { clusterId, summary, warnings };
}

/** Changes the placement of the node's own directory if it has no shards, for example after a start with a wrong config. */
async function reformatIfUnused(directory: string, stamp: Stamp): Promise<void> {
  const found = await readNode(directory);
  if (found === undefined || found.setSize === stamp.setSize) return;
  const store = await openStampedStore(directory, { ...stamp, setSize: found.setSize });
  try {
    if ((await store.usage()).shards === 0) await replaceStamp(new NodeFileSystem(), { directory, stamp });
  } finally {
    await store.close();
  }
}
