import { messageOf } from '../../base/text/error_causes.ts';
import { counted } from '../../base/text/counted.ts';
import { reusedFor } from '../../base/async/reused_for.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import { isEmptying } from '../../backend/distributed/members/members.ts';
import type { ShardNode } from '../../backend/distributed/ports.ts';
import {
  rebalanceLeft,
  rebalanceRow,
  type RebalanceRow,
} from '../../backend/distributed/rebalance/rebalance_row.ts';
import type { OldContent } from '../../backend/distributed/recode/old_content.ts';
import { isRebalanceStopped } from '../../backend/distributed/repair/operator_rows.ts';
import { fullNodesInTheWay } from '../../backend/distributed/transfer/full_nodes.ts';
import { shortageLine, shortGroups } from '../../backend/migration/disks/exposure.ts';
import { readWarnings, viewAudit } from '../../admin/cluster/audit_view.ts';
import {
  nothingToMove,
  type ClusterView,
  type DatabaseView,
  type NodeView,
  type RebalanceView,
  type RepairView,
} from '../../admin/cluster/cluster_view.ts';
import { clusterDisks, clusterWriteProblems } from './write_readiness.ts';
import { ringViewer, viewMoving } from './placement_view.ts';
import { setWarnings } from '../../admin/cluster/ring_view.ts';
import { setReadObstacles, viewSets } from './set_health.ts';
import { layoutNotes } from './layout_notes.ts';
import { seenSituation, viewContent, viewProtection, type LayoutSources } from './protection_view.ts';
import {
  countOf,
  placementReader,
  type PlacementSources,
  type StoredPlacements,
} from './stored_placements.ts';

/** Maximum time to wait for a node's disk usage, so that one slow node doesn't delay the whole answer. */
const usageMs = 1000;
/** Time for which a result is reused, because one request for metrics needs it several times. */
const keptMs = 1000;

/** Speed that is assumed for small objects until one is measured. Their repair is not limited by their bytes. */
const expectedRepairsPerSecond = 500;

export interface ViewSources extends LayoutSources, PlacementSources {
  readonly clusterId: string;
  readonly databases: () => Promise<readonly DatabaseView[]>;
  /** Returns the speed of repairs in bytes per second that is expected until one is measured. */
  readonly repairRate: () => number;
  /** Returns the objects per second that all gateways together repair now. */
  readonly repairedPerSecond?: () => Promise<number | undefined>;
  readonly isRepairPaused?: () => boolean;
  /** Returns whether the metadata's archive on the disks is known to be current. */
  readonly hasArchive?: () => Promise<boolean>;
  readonly directories?: ClusterView['directories'];
  readonly weakerContent?: () => Promise<OldContent | undefined>;
}

/** Provides the data of `/cluster`, `/nodes`, `/health/ready` and the metrics for a distributed backend. */
export function distributedView(sources: ViewSources): ClusterView {
  let invalidations = 0;
  // Otherwise one answer could call a node both up and down, or both active and draining.
  const states = (): string =>
    [invalidations, sources.members().version, ...sources.nodes().map((node) => node.state())].join();
  const kept = <T>(make: (expire: () => void) => T): (() => T) => reusedFor(keptMs, make, states);
  const nodes = kept(() => viewNodes(sources));
  const hosts = kept(async () => {
    const [seen, databases] = await Promise.all([nodes(), sources.databases()]);
    return { nodes: seen, databases, setSize: sources.members().setSize };
  });
  const readPlacements = placementReader(sources);
  const metadata = kept(async (expire) => {
    const seen = await viewNodes(sources);
    const stored = await readPlacements(seen);
    const repair = await viewRepair(sources, stored);
    // Good news must not be old, and an empty queue is cheap to read.
    if (stored.lessProtected === 0 && stored.comparing.length === 0) expire();
    return { seen, stored, repair };
  });
  return {
    clusterId: sources.clusterId,
    invalidate: () => void (invalidations += 1),
    databases: sources.databases,
    nodes,
    disks: async () => clusterDisks(await hosts()),
    writeObstacles: async () => clusterWriteProblems(await hosts(), sources.rs),
    ring: ringViewer(sources),
    sets: () => viewSets(sources),
    repair: async () => (await metadata()).repair,
    protection: async () => {
      const [{ databases }, { seen, stored }, weaker] = await Promise.all([
        hosts(),
        metadata(),
        sources.weakerContent?.(),
      ]);
      return { ...viewProtection(seenSituation(sources, { nodes: seen, databases }), stored), weaker };
    },
    protectionOf: async (content, usable) =>
      viewContent(seenSituation(sources, await hosts()), { content, usable }),
    notes: kept(async () => {
      const [seen, hasArchive = false, directories = []] = await Promise.all([
        nodes(),
        sources.hasArchive?.(),
        sources.directories?.(),
      ]);
      return layoutNotes(sources, { nodes: seen, hasArchive, directories });
    }),
    // Everybody may ask for these, and each answer needs a read of the database.
    obstacles: kept(() => findObstacles(sources)),
    warnings: kept(async () => [
      ...setWarnings(viewSets(sources)),
      ...(await readWarnings(sources.state, { hasNodes: true })),
    ]),
  };
}

async function viewNodes(sources: ViewSources): Promise<readonly NodeView[]> {
  const nodes = new Map(sources.nodes().map((node) => [node.id, node]));
  return Promise.all(
    sources.members().members.map(async ({ id, host, port, weight, state, set, zone, rack }) => {
      const node = nodes.get(id);
      const absent = { state: state === 'removed' ? 'removed' : 'down' } as const;
      const seen = node === undefined ? absent : await viewNode(node);
      return {
        id,
        host,
        port,
        weight,
        set,
        zone,
        rack,
        membership: state,
        protocol: node?.protocol?.(),
        ...seen,
      };
    }),
  );
}

async function viewNode(
  node: ShardNode,
): Promise<Pick<NodeView, 'state' | 'usedBytes' | 'freeBytes' | 'shards' | 'isUnchecked'>> {
  const state = node.state();
  if (state === 'down') return { state };
  try {
    const usage = await withTimeout(node.storage.usage(), { ms: usageMs, late: () => undefined });
    if (usage === undefined) return { state };
    const { liveBytes: _liveBytes, ...figures } = usage;
    return { state, ...figures };
  } catch {
    // The node has just become unreachable. Report its new state without figures.
    return { state: node.state() };
  }
}

async function findObstacles(sources: ViewSources): Promise<string[]> {
  const { nodes, rs, state } = sources;
  const obstacles: string[] = [];
  const up = nodes().filter((node) => node.state() === 'up').length;
  if (up < rs.data) obstacles.push(`${up} shard nodes are up; reading needs ${rs.data}`);
  else obstacles.push(...setReadObstacles(sources));
  try {
    await state.exists('state', Buffer.from('health'), { deadlineMs: 2000 });
  } catch (error) {
    obstacles.push(`the metadata database does not answer: ${messageOf(error)}`);
  }
  return obstacles;
}

/**
 * Summarizes the repair queue and the content that must be moved: how much there is, why, and how long it will take.
 */
async function viewRepair(sources: ViewSources, stored: StoredPlacements): Promise<RepairView> {
  const bySpare: number[] = [];
  const shortOn = new Map<number | null, number>();
  let bytes = 0;
  let movedBytes = 0;
  for (const { content, missing, weight } of stored.short) {
    const spare = Math.max(content.parity - missing.length, 0);
    while (bySpare.length <= spare) bySpare.push(0);
    bySpare[spare] = (bySpare[spare] ?? 0) + weight;
    bytes += Math.ceil(content.sizeBytes / content.data) * missing.length * weight;
    // Rebuilding one shard reads K others, so it transfers as much as the content's size.
    movedBytes += content.sizeBytes * weight;
    for (const index of missing) {
      const id = content.placement[index] ?? null;
      shortOn.set(id, (shortOn.get(id) ?? 0) + weight);
    }
  }
  const { inMinio } = stored;
  for (const group of inMinio === undefined ? [] : shortGroups(inMinio)) {
    const spare = Math.max(group.spare, 0);
    while (bySpare.length <= spare) bySpare.push(0);
    bySpare[spare] = (bySpare[spare] ?? 0) + group.versions;
    bytes += group.bytes;
    movedBytes += group.bytes;
  }
  const objects = bySpare.map(Math.round);
  const [row, stopped, fullNodes, audit] = await Promise.all([
    rebalanceRow.read(sources.state),
    isRebalanceStopped(sources.state),
    fullNodesInTheWay(sources.state),
    viewAudit(sources.state),
  ]);
  const reasons = [
    ...[...shortOn].map(([id, count]) => reasonOf(sources, id, Math.round(count))),
    ...[(inMinio && shortageLine(inMinio)) ?? []].flat(),
    ...(shortOn.size > 0 && sources.isRepairPaused?.() === true
      ? ['an administrator has paused repair']
      : []),
    ...(row === undefined || row.at === undefined ? [] : reasonsToMove(row)),
  ];
  const total = objects.reduce((sum, count) => sum + count, 0);
  // While all repairs wait for a node, the measured speed only fades.
  const isUnderWay = sources.nodes().some((node) => shortOn.has(node.id) && node.state() === 'up');
  const perSecond = isUnderWay ? await sources.repairedPerSecond?.() : undefined;
  return {
    objects: total,
    bytes: Math.round(bytes),
    etaSeconds: Math.ceil(
      perSecond === undefined
        ? Math.max(movedBytes / sources.repairRate(), total / expectedRepairsPerSecond)
        : total / perSecond,
    ),
    isEstimated: stored.short.some(({ weight }) => weight > 1),
    bySpare: objects,
    reasons,
    comparing: stored.comparing,
    rebalance: {
      ...viewRebalance(row, sources),
      stopped,
      crowded: countOf(stored.crowded),
      unchecked: !stored.isChecked,
      fullNodes,
    },
    audit,
  };
}

function reasonOf(sources: ViewSources, id: number | null, shards: number): string {
  const node = id === null ? undefined : sources.nodes().find((candidate) => candidate.id === id);
  if (node === undefined)
    return id === null
      ? `${counted(shards, 'shard')} found no node to go to`
      : `${counted(shards, 'shard was', 'shards were')} on node ${id}, a member no more`;
  const state = node.state();
  return state === 'up'
    ? `${counted(shards, 'shard is', 'shards are')} missing or damaged on node ${node.id}, which is up`
    : `${counted(shards, 'shard waits', 'shards wait')} for node ${node.id}, which is ${state}`;
}

function reasonsToMove(row: RebalanceRow): string[] {
  if (row.reasons.length === 0) return ['content is spread over the members of today'];
  return row.reasons.map(({ node, why }) =>
    why === 'down' ? `node ${node} is down for long: its shards go elsewhere` : `node ${node} is ${why}`,
  );
}

function viewRebalance(row: RebalanceRow | undefined, sources: ViewSources): RebalanceView {
  const emptying = sources.members().members.filter(isEmptying);
  const isKnown = emptying.every(({ id }) => row?.reasons.some(({ node }) => node === id) ?? false);
  if (row === undefined || !isKnown) {
    // The process that moves shards hasn't seen this change of the members yet.
    const moving = viewMoving(undefined, sources.members());
    return { ...nothingToMove, active: emptying.length > 0, counting: emptying.length > 0, moving };
  }
  const left = rebalanceLeft(row, Date.now());
  return {
    active: emptying.length > 0 || row.at !== undefined || row.waiting > 0 || !row.fenced,
    counting: row.at !== undefined && left.objects === 0,
    objectsLeft: left.objects,
    bytesLeft: left.bytes,
    // The speed is known only after the first moves.
    etaSeconds: left.etaSeconds === 0 ? Math.ceil(left.bytes / sources.repairRate()) : left.etaSeconds,
    movedObjects: row.movedObjects,
    movedBytes: row.movedBytes,
    waiting: row.waiting,
    moving: viewMoving(row, sources.members()),
  };
}
