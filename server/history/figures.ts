/** Reads the figures that the history records from the metrics and views that the process has anyway. */
import type { Registry } from 'prom-client';
import { capacityOf } from '../../admin/cluster/capacity.ts';
import type { ClusterView } from '../../admin/cluster/cluster_view.ts';
import type { EventTarget } from '../../admin/history/api.ts';
import { noTraffic, type Capacity, type Traffic } from '../../admin/history/source.ts';

/** Stands for the histogram's last bucket, which has no bound. */
const longestMs = 60_000;

/** Returns the S3 requests of all threads since the process started. */
export async function readTotals(registry: Registry): Promise<Traffic> {
  // All are read in one turn of the event loop, so that they cover the same requests.
  const [requests, limited, bytes, seconds] = await Promise.all([
    seriesOf(registry, 's3d_s3_requests_total'),
    seriesOf(registry, 's3d_s3_rate_limited_total'),
    seriesOf(registry, 's3d_s3_bytes_total'),
    seriesOf(registry, 's3d_s3_request_seconds'),
  ]);
  const totals = noTraffic();
  for (const { labels, value } of requests) {
    const status = Number(labels['status']);
    totals.requests += value;
    if (status >= 400) totals[status >= 500 ? 'serverErrors' : 'clientErrors'] += value;
  }
  // A tenant above its limit gets status 503, but that is no fault of the server.
  const refused = sum(limited.map(({ value }) => value));
  totals.serverErrors -= refused;
  totals.clientErrors += refused;
  for (const { labels, value } of bytes)
    totals[labels['direction'] === 'in' ? 'receivedBytes' : 'sentBytes'] += value;
  // Prometheus's buckets include all lower ones, and each operation has its own.
  const buckets = Map.groupBy(
    seconds.filter(({ labels }) => labels['le'] !== undefined),
    ({ labels }) => (labels['le'] === '+Inf' ? longestMs : Number(labels['le']) * 1000),
  );
  let lower = 0;
  for (const [boundMs, series] of [...buckets].sort(([a], [b]) => a - b)) {
    const count = sum(series.map(({ value }) => value));
    totals.latencyMs[boundMs] = count - lower;
    lower = count;
  }
  return totals;
}

/** @param targets the `[[notifications]]` of the config */
export async function readEventTargets(
  registry: Registry,
  targets: readonly Pick<EventTarget, 'name' | 'type'>[],
): Promise<EventTarget[]> {
  const events = await seriesOf(registry, 's3d_notification_events_total');
  const queues = await seriesOf(registry, 's3d_notification_events_queued');
  return targets.map(({ name, type }) => {
    const count = (outcome: string): number =>
      events.find(({ labels }) => labels['destination'] === name && labels['outcome'] === outcome)?.value ??
      0;
    const queued = queues.find(({ labels }) => labels['destination'] === name)?.value ?? null;
    return {
      name,
      type,
      queued,
      delivered: count('delivered'),
      failed: count('failed'),
      dropped: count('dropped'),
    };
  });
}

/** @param storedBytes size of all objects and versions */
export async function readCapacity(
  view: Pick<ClusterView, 'nodes' | 'disks' | 'directories'>,
  storedBytes: number | null,
): Promise<Omit<Capacity, 'atMs'>> {
  const nodes = (await view.nodes()).filter(({ membership }) => membership !== 'removed');
  if (nodes.length === 0) {
    const content = (await view.disks()).find(({ name }) => name === 'content');
    return { storedBytes, usedBytes: storedBytes, freeBytes: content?.freeBytes ?? null };
  }
  // A sum without some nodes would look as if data had been deleted.
  if (nodes.some(({ usedBytes, membership }) => usedBytes === undefined && membership !== 'drained'))
    return { storedBytes, usedBytes: null, freeBytes: null };
  // Nodes may share a file system. The erasure code doesn't matter for raw bytes.
  const layout = { nodes, directories: (await view.directories?.()) ?? [], code: { data: 1, parity: 0 } };
  return {
    storedBytes,
    usedBytes: sum(nodes.map(({ usedBytes = 0 }) => usedBytes)),
    freeBytes: capacityOf(layout).raw_free_bytes,
  };
}

async function seriesOf(
  registry: Registry,
  name: string,
): Promise<readonly { readonly labels: Partial<Record<string, string | number>>; readonly value: number }[]> {
  return (await registry.getSingleMetric(name)?.get())?.values ?? [];
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
