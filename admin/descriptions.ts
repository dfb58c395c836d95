import { given } from '../base/given.ts';
import type { ClusterView, NodeView, RebalanceView, RepairView } from './cluster_view.ts';
import { describeFailedDisks } from './failed_disks.ts';
import { knownRepair } from './known_repair.ts';
import { describeRing, describeSets } from './ring_view.ts';

/** Returns the answer to `GET /nodes`. */
export async function describeNodes(view: ClusterView): Promise<object> {
  const [nodes, repair, failedDisks] = await Promise.all([
    view.nodes(),
    knownRepair(view),
    describeFailedDisks(view),
  ]);
  return {
    nodes: nodes.map(describeNode),
    repair: repair === undefined ? null : describeRepair(repair),
    ...describeSets(view.sets?.()),
    ...failedDisks,
  };
}

/** Returns a node as JSON for `/cluster` and `/nodes`. */
export function describeNode(node: NodeView): object {
  return {
    id: node.id,
    state: node.state,
    used_bytes: node.usedBytes ?? null,
    free_bytes: node.freeBytes ?? null,
    shards: node.shards ?? null,
    host: node.host,
    port: node.port,
    weight: node.weight,
    membership: node.membership,
    ...given({ set: node.set }),
  };
}

/** Returns the fields `ring` and `sets` of `/cluster`, as far as the backend has them. */
export function describePlacement(view: ClusterView, repair: RepairView | undefined): object {
  const ring = view.ring?.();
  if (ring === undefined) return {};
  const moving = repair?.rebalance.active === true ? repair.rebalance.moving : undefined;
  return { ring: describeRing(ring, moving), ...describeSets(view.sets?.()) };
}

/** Returns the state of repair, rebalancing and audit as JSON for `/cluster` and `/nodes`. */
export function describeRepair(repair: RepairView): object {
  const { rebalance, audit } = repair;
  return {
    objects: repair.objects,
    bytes: repair.bytes,
    eta_s: repair.etaSeconds,
    by_spare: repair.bySpare,
    reasons: repair.reasons,
    ...(repair.comparing === undefined || repair.comparing.length === 0
      ? {}
      : { comparing: repair.comparing }),
    rebalance: describeRebalance(rebalance),
    audit: {
      halted: audit.halted,
      ...given({ reason: audit.reason }),
      finished: audit.finishedMs === undefined ? null : new Date(audit.finishedMs).toISOString(),
      orphans: audit.orphans,
      deleted: audit.deleted,
      asking: audit.awaitingApproval,
    },
  };
}

export function describeRebalance(rebalance: RebalanceView): object {
  return {
    active: rebalance.active,
    ...(rebalance.counting === true ? { counting: true } : {}),
    ...(rebalance.stopped === true ? { stopped: true } : {}),
    objects_left: rebalance.objectsLeft,
    bytes_left: rebalance.bytesLeft,
    eta_s: rebalance.etaSeconds,
    objects_moved: rebalance.movedObjects,
    bytes_moved: rebalance.movedBytes,
    waiting: rebalance.waiting,
  };
}
