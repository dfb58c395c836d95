import { unread } from '../../admin/cluster/verdict.ts';
import type { Registry } from 'prom-client';
import { replicationRoutes } from '../../admin/replication/routes.ts';
import type { RouteStatus } from '../../backend/replication/control.ts';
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
  worker: (engine) => new Replicator(engine),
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
  ].map((problem) => `${problem}; see 's3d admin replication status'`);
}

/** Registers the metrics of replication. The gauges are read from the queue, so they are right while no sender works. */
export function replicationMetrics(
  registry: Registry,
  replicator: Pick<Replicator, 'status' | 'counts'>,
): void {
  const routes = sharedReading(() => replicator.status(), {
    keepMs: (all) => keepMsOfRows(all.reduce((rows, { backlog }) => rows + 1 + backlog, 0)),
  });
  const gauge = (name: string, help: string, value: (route: RouteStatus) => number): void =>
    readGauge(registry, {
      name,
      help,
      labelNames: ['bucket', 'remote', 'destination'],
      read: async () =>
        (await routes())?.map((route) => {
          const { bucket, remote, destination } = route;
          return [{ bucket, remote, destination }, value(route)];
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

  const counter = (name: string, help: string, field: keyof Replicator['counts']): void =>
    readCounter(registry, { name, help, read: () => [[{}, replicator.counts[field]]] });
  counter('s3d_replication_sent_versions_total', 'Versions that this gateway has replicated', 'sent');
  counter('s3d_replication_sent_bytes_total', 'Content that this gateway has replicated', 'sentBytes');
  counter('s3d_replication_errors_total', 'Attempts of this gateway to replicate that failed', 'errors');
}
