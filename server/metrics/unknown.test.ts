import { Counter, type Registry } from 'prom-client';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { clusterMetrics, filesystemMetrics } from '../gateway/metrics.ts';
import { replicationMetrics } from '../features/replication.ts';
import { metadataMetrics } from './backlogs.ts';
import { DiskMeters } from './disks.ts';
import { readGauge } from './instruments.ts';
import { jobMetrics } from './jobs.ts';
import { ProcessRegistry } from './registry.ts';
import { seriesOf } from './testing/series.ts';

type Register = (registry: Registry, read: () => Promise<never>) => unknown;

afterEach(() => vi.useRealTimers());

const cluster: Register = (registry, read) =>
  clusterMetrics(registry, {
    view: { nodes: read, repair: read, failedDisks: read, protection: read },
    skewsMs: () => new Map(),
  });
const counts = { sent: 0, sentBytes: 0, errors: 0 };

describe.each([
  ['fails', () => Promise.reject(new Error('no leader'))],
  ['hangs', () => new Promise<never>(() => undefined)],
])('while its source %s', (_, read) => {
  test.each<[string, Register]>([
    ['s3d_node_up', cluster],
    ['s3d_disk_failed', cluster],
    ['s3d_repair_objects', cluster],
    ['s3d_crowded_objects', cluster],
    ['s3d_tolerated_failures', cluster],
    [
      's3d_audit_halted',
      (registry, audit) => filesystemMetrics(registry, { directory: '.', refusals: () => 0, audit }),
    ],
    [
      's3d_replication_failed_versions',
      (registry, status) => replicationMetrics(registry, { status, counts }),
    ],
    [
      's3d_lifecycle_pending_buckets',
      (registry, scan) =>
        metadataMetrics(registry, { state: { scan, exists: scan }, gcDelayMs: 0, clock: Date.now }),
    ],
    ['s3d_job_overrun_ratio', jobMetrics],
    ['s3d_disk_available_bytes', (registry) => new DiskMeters(registry).watchSpace('node-0', 'no such disk')],
  ])('%s is absent, and counted for the alert', async (name, register) => {
    vi.useFakeTimers();
    const registry = new ProcessRegistry();
    register(registry, read);
    const scrape = async (): Promise<string[]> => {
      const [text] = await Promise.all([registry.metrics(), vi.advanceTimersByTimeAsync(5000)]);
      return Object.keys(seriesOf(text)).filter((series) => series.includes(name));
    };
    await scrape();
    expect(await scrape()).toEqual([`s3d_scrape_failures_total{metric="${name}"}`]);
  });
});

test('a thread that does not answer keeps its counters, but shows no old gauges', async () => {
  const [main, thread] = [new ProcessRegistry(), new ProcessRegistry()];
  new Counter({ name: 'calls_total', help: 'h', registers: [thread] }).inc(3);
  readGauge(thread, { name: 'has_leader', help: 'h', read: () => [[{}, 1]] });
  let answers = true;
  main.addThread(async () => (answers ? thread.families() : undefined));
  expect(seriesOf(await main.metrics())).toEqual({ calls_total: 3, has_leader: 1 });
  answers = false;
  expect(seriesOf(await main.metrics())).toEqual({
    calls_total: 3,
    's3d_scrape_failures_total{metric="threads"}': 1,
  });
});
