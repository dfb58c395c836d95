import type { Cluster, Disk, FailedDisk, Rebalance, Repair, Risks, ShardNode } from './api.ts';
import type {
  ClusterView,
  DiskView,
  FailedDiskView,
  NodeView,
  RebalanceView,
  RepairView,
} from './cluster_view.ts';
import { knownProtection, knownRepair } from './known_repair.ts';
import { describeRing, describeSets } from './ring_view.ts';

export async function describeCluster(view: ClusterView): Promise<Cluster> {
  const [databases, nodes, repair, risks] = await Promise.all([
    view.databases(),
    view.nodes(),
    knownRepair(view),
    describeRisks(view),
  ]);
  return {
    cluster_id: view.clusterId,
    db: databases.map(({ progress: _progress, disk: _disk, ...shown }) => shown),
    nodes: nodes.map(describeNode),
    repair: repair === undefined ? null : describeRepair(repair),
    ...describePlacement(view, repair),
    ...risks,
  };
}

/**
 * Returns the fields `failed_disks`, `protection` and `notes`, which only a cluster has. They name paths and weak points,
 * so they are for administrators only.
 */
async function describeRisks(view: ClusterView): Promise<Risks> {
  const [disks, protection, notes] = await Promise.all([
    view.failedDisks?.(),
    knownProtection(view),
    view.notes?.(),
  ]);
  return { failed_disks: view.failedDisks && (disks ?? []).map(describeFailedDisk), protection, notes };
}

export function describeFailedDisk({ role, id, host, path, state, reason }: FailedDiskView): FailedDisk {
  return { role, id, host, path, state, reason };
}

export function describeDisk({ name, freeBytes, isFull }: DiskView): Disk {
  return { name, free_bytes: freeBytes ?? null, full: isFull };
}

export function describeNode(node: NodeView): ShardNode {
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
    set: node.set,
    zone: node.zone,
    rack: node.rack,
    protocol: node.protocol,
  };
}

/** Returns the fields `ring` and `sets` of `/cluster`, as far as the backend has them. */
export function describePlacement(
  view: ClusterView,
  repair: RepairView | undefined,
): Pick<Cluster, 'ring' | 'sets'> {
  const ring = view.ring?.();
  if (ring === undefined) return {};
  const moving = repair?.rebalance.active === true ? repair.rebalance.moving : undefined;
  return { ring: describeRing(ring, moving), ...describeSets(view.sets?.()) };
}

export function describeRepair(repair: RepairView): Repair {
  const { rebalance, audit } = repair;
  return {
    objects: repair.objects,
    estimated: repair.isEstimated === true || undefined,
    bytes: repair.bytes,
    eta_s: repair.etaSeconds,
    by_spare: repair.bySpare,
    reasons: repair.reasons,
    comparing: repair.comparing?.length === 0 ? undefined : repair.comparing,
    rebalance: describeRebalance(rebalance),
    audit: {
      halted: audit.halted,
      reason: audit.reason,
      finished: audit.finishedMs === undefined ? null : new Date(audit.finishedMs).toISOString(),
      orphans: audit.orphans,
      deleted: audit.deleted,
      asking: audit.awaitingApproval,
    },
  };
}

/** Fields that have nothing to say are left out. */
export function describeRebalance(rebalance: RebalanceView): Rebalance {
  return {
    active: rebalance.active,
    counting: rebalance.counting === true || undefined,
    stopped: rebalance.stopped === true || undefined,
    objects_left: rebalance.objectsLeft,
    bytes_left: rebalance.bytesLeft,
    eta_s: rebalance.etaSeconds,
    objects_moved: rebalance.movedObjects,
    bytes_moved: rebalance.movedBytes,
    waiting: rebalance.waiting,
    crowded: rebalance.crowded === 0 ? undefined : rebalance.crowded,
    unchecked: rebalance.unchecked === true || undefined,
    full_nodes: rebalance.fullNodes?.length === 0 ? undefined : rebalance.fullNodes,
  };
}
