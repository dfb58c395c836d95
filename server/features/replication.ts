import { unread } from '../../admin/cluster/verdict.ts';
import type { Registry } from 'prom-client';
import { replicationRoutes } from '../../admin/replication/routes.ts';
import { Comparer } from '../../backend/replication/comparer.ts';
import type { ComparisonStatus, RouteStatus } from '../../backend/replication/control.ts';
import type { ReadThrough } from '../../backend/replication/read_through.ts';
import { removalObserver } from '../../backend/replication/removals.ts';
import { Replicator } from '../../backend/replication/replicator.ts';
import { replicationUses } from '../../backend/replication/routes.ts';
import { counted } from '../../base/text/counted.ts';
import { readableDuration } from '../../base/text/durations.ts';
import { readCounter, readGauge } from '../metrics/instruments.ts';
import { keepMsOfRows, sharedReading } from '../metrics/reading.ts';
import { healthReading, type Feature } from './feature.ts';

/** The same age as in the alert S3dReplicationBehind. */
const lateMs = 15 * 60_000;

/** Copies new versions to buckets in other stores. */
export const replication: Feature<Replicator> = {
  worker: (engine, { registry }) => {
    const replicator = new Replicator(engine);
    // Each thread reads through by itself.
    readThroughMetrics(registry, replicator.otherSite);
    return replicator;
  },
  metrics: ({ registry, worker }) => replicationMetrics(registry, worker),
  warnings: ({ worker }) => {
    const read = sharedReading(() => worker.status(), healthReading);
    return async () => {
      const routes = await read();
      return routes === undefined ? [unread('the state of replication')] : replicationWarnings(routes);
    };
  },
  routes: (_admin, { worker }) => replicationRoutes(worker),
  remoteUses: replicationUses,
};

/** Compares paired buckets with the other site. The results are part of the status of replication. */
export const comparison: Feature<Comparer> = {
  observer: removalObserver,
  worker: (engine) => new Comparer(engine),
};

/** Returns the warnings for `/health`. They name no bucket and no remote, because they are public. */
export function replicationWarnings(
  routes: readonly (Pick<RouteStatus, 'oldestAgeMs' | 'failed'> & Partial<RouteStatus>)[],
): string[] {
  const oldestMs = routes.reduce((most, { oldestAgeMs }) => Math.max(most, oldestAgeMs), 0);
  const failed = routes.reduce((sum, route) => sum + route.failed, 0);
  return [
    ...(oldestMs > lateMs ? [`replication is ${readableDuration(oldestMs / 1000)} behind`] : []),
    ...(failed > 0 ? [`the replication of ${counted(failed, 'version')} has failed`] : []),
    ...(routes.some((route) => route.isUnconfirmed === true)
      ? ["a destination of replication hasn't confirmed that it has its copies"]
      : []),
    ...comparisonWarnings(routes.flatMap((route) => route.comparison ?? [])),
  ].map((problem) => `${problem}; see 's3d admin replication status'`);
}

function comparisonWarnings(comparisons: readonly ComparisonStatus[]): string[] {
  const differences = comparisons.reduce((sum, { last }) => sum + (last?.differences ?? 0), 0);
  const failing = comparisons.filter(({ isFailing }) => isFailing).length;
  const overdue = comparisons.filter(({ isOverdue }) => isOverdue).length;
  return [
    ...(differences > 0
      ? [`the comparison with the other site has found ${counted(differences, 'difference')}`]
      : []),
    ...(failing > 0 ? [`${counted(failing, 'bucket')} can't be compared with the other site`] : []),
    ...(overdue > 0
      ? [`the comparison of ${counted(overdue, 'bucket')} with the other site is overdue`]
      : []),
  ];
}

export function readThroughMetrics(registry: Registry, { counts }: Pick<ReadThrough, 'counts'>): void {
  readCounter(registry, {
    name: 's3d_replication_read_through_total',
    help: 'Reads of what a paired bucket lacks: `served` from the other site, `absent` from its queue, or `unanswered` by it',
    labelNames: ['outcome'],
    read: () => Object.entries(counts).map(([outcome, count]) => [{ outcome }, count]),
  });
}

/** Registers the metrics of replication. The gauges are read from the queue, so they are right while no sender works. */
export function replicationMetrics(
  registry: Registry,
  replicator: Pick<Replicator, 'status' | 'counts'>,
): void {
  const routes = sharedReading(() => replicator.status(), {
    keepMs: (all) => keepMsOfRows(all.reduce((rows, { backlog }) => rows + 1 + backlog, 0)),
  });
  const gauge = (name: string, help: string, value: (route: RouteStatus) => number | undefined): void =>
    readGauge(registry, {
      name,
      help,
      labelNames: ['bucket', 'remote', 'destination'],
      read: async () =>
        (await routes())?.flatMap((route) => {
          const { bucket, remote, destination } = route;
          const number = value(route);
          return number === undefined ? [] : [[{ bucket, remote, destination }, number] as const];
        }),
    });
  gauge(
    's3d_replication_oldest_age_seconds',
    'Time for which the oldest entry of the queue has waited, or 0',
    (route) => route.oldestAgeMs / 1000,
  );
  gauge(
    's3d_replication_pending_versions',
    'Versions that wait, including the failed ones; estimated for a long queue',
    (route) => route.backlog,
  );
  gauge('s3d_replication_pending_bytes', 'Size of the versions that wait', (route) => route.backlogBytes);
  gauge('s3d_replication_failed_versions', 'Versions with the status FAILED', (route) => route.failed);
  gauge(
    's3d_replication_differences',
    "Differences that the last comparison of a paired bucket has found; absent if it hasn't been compared",
    (route) => route.comparison?.last?.differences,
  );
  gauge(
    's3d_replication_deleted_on_one_side_versions',
    'Versions that clients have deleted at only one site, as of the last comparison',
    (route) => route.comparison?.last?.deleted,
  );
  gauge(
    's3d_replication_compared_timestamp_seconds',
    "End of the last comparison of a paired bucket, or 0 if it hasn't been compared",
    ({ comparison: status }) => status && (status.last?.endedMs ?? 0) / 1000,
  );
  gauge(
    's3d_replication_comparison_stalled',
    "1 if the comparison of a paired bucket is overdue or can't run",
    ({ comparison: status }) => status && Number(status.isOverdue || status.isFailing),
  );

  const counter = (name: string, help: string, field: keyof Replicator['counts']): void =>
    readCounter(registry, { name, help, read: () => [[{}, replicator.counts[field]]] });
  counter('s3d_replication_sent_versions_total', 'Versions that this gateway has replicated', 'sent');
  counter('s3d_replication_sent_bytes_total', 'Content that this gateway has replicated', 'sentBytes');
  counter('s3d_replication_errors_total', 'Attempts of this gateway to replicate that failed', 'errors');
}
