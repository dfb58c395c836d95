import { randomBytes } from 'node:crypto';
import type { Registry } from 'prom-client';
import type { EngineOptions, EnginePorts } from '../../backend/engine/engine.ts';
import { QuotaObserver } from '../../backend/quotas/quota_observer.ts';
import { readUsages } from '../../backend/state/read_usage.ts';
import type { Usage } from '../../backend/state/usage_rows.ts';
import { UsageWorker } from '../../backend/quotas/usage_worker.ts';
import { readGauge } from '../metrics/instruments.ts';
import { keepMsOfRows, sharedReading } from '../metrics/reading.ts';

/** Maximum number of rows to read when the usage of all buckets is requested. The rest is left out. */
const maxRows = 100_000;

export type ReadUsages = () => Promise<readonly Usage[]>;

/** Returns the observer and worker that count the usage of buckets, and a function that reads the usage. */
export function quotaParts(options: {
  readonly registry: Registry;
  readonly holder: string;
  /** Number of gateway threads in this process. */
  readonly threads?: number | undefined;
}): Required<Pick<EngineOptions, 'observers' | 'workers'>> & { readonly usages: ReadUsages } {
  let state: EnginePorts['state'] | undefined;
  const usages: ReadUsages = async () => (state === undefined ? [] : readUsages(state, { maxRows }));
  usageMetrics(options.registry, usages);
  return {
    usages,
    observers: [(ports) => new QuotaObserver({ ...ports, randomBytes, threads: options.threads }).observe],
    workers: [
      (ports) => {
        state = ports.state;
        return new UsageWorker({ ...ports, holder: options.holder });
      },
    ],
  };
}

function usageMetrics(registry: Registry, usages: ReadUsages): void {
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
}
