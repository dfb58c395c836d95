import { given } from '../../base/given.ts';
import type { ClusterView, NodeView, RebalanceView, RepairView } from './cluster_view.ts';
import { knownProtection, knownRepair } from './known_repair.ts';
import { describeRing, describeSets } from './ring_view.ts';

/** Returns the answer to `GET /nodes`. */
export async function describeNodes(view: ClusterView): Promise<object> {
  const [nodes, repair, risks] = await Promise.all([view.nodes(), knownRepair(view), describeRisks(view)]);
  return {
    nodes: nodes.map(describeNode),
    repair: repair === undefined ? null : describeRepair(repair),
    ...describeSets(view.sets?.()),
    ...risks,
  };
}

/**
 * Returns the fields `failed_disks`, `protection` and `notes`, which only a cluster has. They name paths and weak points,
 * so they are for administrators only.
 */
export async function describeRisks(view: ClusterView): Promise<object> {
  const [disks, protection, notes] = await Promise.all([
    view.failedDisks?.(),
    knownProtection(view),
    view.notes?.(),
  ]);
  const failed = disks?.map(({ role, id, host, path, state, reason }) => ({
    role,
    id,
    host,
    path,
    state,
    reason,
  }));
  return given({ failed_disks: failed, protection, notes });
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
    ...given({ set: node.set, zone: node.zone, rack: node.rack }),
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
  const { crowded = 0, fullNodes = [] } = rebalance;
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
    ...(crowded === 0 ? {} : { crowded }),
    ...(rebalance.unchecked === true ? { unchecked: true } : {}),
    ...(fullNodes.length === 0 ? {} : { full_nodes: fullNodes }),
  };
}
