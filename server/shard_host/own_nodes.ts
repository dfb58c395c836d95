import type { InService } from '../disks/in_service.ts';
import type { OwnDisks } from '../disks/own_disks.ts';
import { shardStoreMetrics } from '../metrics/shard_stores.ts';
import type { ProcessContext } from '../process/context.ts';
import { openHostedNode } from './hosted_node.ts';
import type { OwnNode } from './own_node.ts';
import { openLocalNode } from './shard_nodes.ts';

/** Opens this process's shard nodes, on their own threads if it has any. */
export function openOwnNodes(context: ProcessContext, disks: OwnDisks): Promise<InService<OwnNode>> {
  const { threads, roles, meters } = context;
  // Scrapes list the metrics also while no node is open.
  if (meters !== undefined) shardStoreMetrics(meters.registry);
  return disks.run(context, {
    role: 'node',
    members: roles.nodes,
    open: (ofDisk, node) =>
      threads?.hostStorage !== true
        ? openLocalNode(ofDisk, node)
        : openHostedNode(ofDisk, { threads, id: node.id }),
  });
}
