import { randomBytes } from 'node:crypto';
import { quotaRoutes } from '../../admin/buckets/quota_routes.ts';
import { QuotaObserver } from '../../backend/quotas/quota_observer.ts';
import { UsageWorker } from '../../backend/quotas/usage_worker.ts';
import { readGauge } from '../metrics/instruments.ts';
import { keepMsOfRows, sharedReading } from '../metrics/reading.ts';
import type { Feature } from './feature.ts';

const names = {
  versions: 'versions',
  bytes: 'bytes',
  uploadParts: 'upload_parts',
  uploadBytes: 'upload_bytes',
};

/** Counts the usage of buckets, and refuses writes above their limits. */
export const quotas: Feature<UsageWorker> = {
  observer: (ports, { context: { threads, mainThread } }) =>
    new QuotaObserver({ ...ports, randomBytes, threads: (threads ?? mainThread)?.gateways }).observe,
  worker: (engine, { context, holder }) =>
    new UsageWorker({ ...engine, holder, isAlone: context.roles.isWholeStore }),
  metrics: ({ registry, usages }) => {
    // Without the database, these metrics are missing, but not all the others.
    const known = sharedReading(usages, { keepMs: ({ length }) => keepMsOfRows(length) });
    const gauge = (field: keyof typeof names, help: string): void =>
      readGauge(registry, {
        name: `s3d_bucket_${names[field]}`,
        help,
        labelNames: ['bucket'],
        read: async () =>
          (await known())
            // A served directory has counts only for its uploads, and must not seem empty.
            ?.filter((usage) => field.startsWith('upload') || usage.versions > 0)
            .map((usage) => [{ bucket: usage.bucket }, usage[field]]),
      });
    gauge('versions', 'Objects that a bucket holds, each of its versions counted');
    gauge('bytes', 'Bytes of all objects and versions that a bucket holds');
    gauge('uploadParts', 'Parts of the unfinished multipart uploads of a bucket');
    gauge(
      'uploadBytes',
      'Bytes in the parts of unfinished multipart uploads, which s3d_bucket_bytes does not include',
    );
  },
  routes: quotaRoutes,
};
