import type { Hono } from 'hono';
import { BackendError } from '../../backend/errors.ts';
import { isoTime } from '../../base/time/iso_time.ts';
import type { ClusterView } from '../cluster/cluster_view.ts';
import { describeRebalance, describeRepair } from '../cluster/descriptions.ts';
import { knownProtection } from '../cluster/known_repair.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv } from '../options.ts';
import { maintenance as api, type Heal, type Scrub } from './api.ts';
import type { ClusterMaintenance, Maintenance, Scrubbing, ScrubState } from './ports.ts';

const withoutNodes = {
  heal: 'the filesystem backend keeps one copy of each object, so there is nothing to heal it from',
  scrub: 'this store has no scrubber',
  rebalance: 'the filesystem backend has no shard nodes, so there is nothing to rebalance',
} as const;

/** Routes that show and steer repair, scrubbing and rebalancing. */
export function backgroundRoutes(view: ClusterView, maintenance: Maintenance): Hono<AdminEnv> {
  const router = new Router(api);
  const cluster = (work: keyof typeof withoutNodes): ClusterMaintenance => {
    if (maintenance.cluster === undefined) throw new BackendError('NotImplemented', withoutNodes[work]);
    return maintenance.cluster;
  };

  router.serve('GET /heal', async (): Promise<Heal> => {
    const [{ left, finishedMs, hasRepairs }, repair, protection] = await Promise.all([
      cluster('heal').heal(),
      view.repair(),
      knownProtection(view),
    ]);
    return {
      active: left !== undefined || hasRepairs,
      comparison_left: left ?? null,
      last_comparison: isoTime(finishedMs) ?? null,
      repair: describeRepair(repair),
      protection,
    };
  });
  router.serve('POST /heal/start', async ({ body }) => {
    refuseBody(body);
    return { skipped_nodes: await cluster('heal').startHeal() };
  });

  const scrubbing = (): Scrubbing => maintenance.fileScrub ?? cluster('scrub');
  router.serve('GET /scrub', async () => describeScrub(await scrubbing().scrub()));
  for (const order of ['start', 'pause', 'resume'] as const) {
    router.serve(`POST /scrub/${order}`, async ({ body }) => {
      refuseBody(body);
      await scrubbing().orderScrub(order);
      return describeScrub(await scrubbing().scrub());
    });
  }

  router.serve('GET /rebalance', async () => {
    const [{ isStopped, isPending }, { rebalance }] = await Promise.all([
      cluster('rebalance').rebalance(),
      view.repair(),
    ]);
    // The view may be a second old, and a client asks right after its change.
    const pending = isPending && !rebalance.active ? { active: true, counting: true } : {};
    return describeRebalance({ ...rebalance, ...pending, stopped: isStopped });
  });
  for (const order of ['start', 'stop'] as const) {
    router.serve(`POST /rebalance/${order}`, async ({ body }) => {
      refuseBody(body);
      await cluster('rebalance').switchRebalance(order);
      return { status: 'accepted' } as const;
    });
  }
  return router;
}

/** A body would be an attempt to restrict the order, which is always for the whole cluster. */
function refuseBody(body: unknown): void {
  if (body !== undefined) throw new BackendError('InvalidArgument', 'expected no request body');
}

function describeScrub({
  isPaused,
  bytesPerSecond,
  isAutomatic = false,
  intervalMs,
  hasFiles,
  nodes,
}: ScrubState): Scrub {
  return {
    paused: isPaused,
    bytes_per_s: bytesPerSecond,
    automatic: isAutomatic,
    interval_s: intervalMs / 1000,
    files: hasFiles,
    nodes: nodes.map((node) => ({
      id: node.id,
      state: node.state,
      started: isoTime(node.startedAtMs) ?? null,
      finished: isoTime(node.finishedAtMs) ?? null,
      checked_bytes: node.checkedBytes ?? null,
      total_bytes: node.totalBytes ?? null,
      damaged_ranges: node.damagedRanges ?? null,
      damaged_shards: node.damagedShards ?? null,
    })),
  };
}
