import { randomBytes } from 'node:crypto';
import { quotaRoutes } from '../../admin/buckets/quota_routes.ts';
import { QuotaObserver } from '../../backend/quotas/quota_observer.ts';
import { UsageWorker } from '../../backend/quotas/usage_worker.ts';
import { readGauge } from '../metrics/instruments.ts';
import { keepMsOfRows, sharedReading } from '../metrics/reading.ts';
import type { Feature } from './feature.ts';

/** Counts the usage of buckets, and refuses writes above their limits. */
export const quotas: Feature<UsageWorker> = {
  observer: (ports, { context: { threads, mainThread } }) =>
    new QuotaObserver({ ...ports, randomBytes, threads: (threads ?? mainThread)?.gateways }).observe,
  worker: (engine, { context, holder }) =>
    new UsageWorker({ ...engine, holder, isAlone: context.roles.isWholeStore }),
  metrics: ({ registry, usages }) => {
    // Without the database, these metrics are missing, but not all the others.
    const known = sharedReading(usages, { keepMs: ({ length }) => keepMsOfRows(length) });
    const gauge = (field: 'versions' | 'bytes', help: string): void =>
      readGauge(registry, {
        name: `s3d_bucket_${field}`,
        help,
        labelNames: ['bucket'],
        read: async () => (await known())?.map((usage) => [{ bucket: usage.bucket }, usage[field]]),
      });
    gauge('versions', 'Objects that a bucket holds, each of its versions counted');
    gauge('bytes', 'Bytes of all objects and versions that a bucket holds');
  },
  routes: quotaRoutes,
};
