import type { Registry } from 'prom-client';
import { describeNode, describeRepair } from '../cluster/descriptions.ts';
import { failedDiskLines } from '../cluster/failed_disks.ts';
import { knownProtection, knownRepair } from '../cluster/known_repair.ts';
import type { AdminOptions } from '../options.ts';
import { protectionLines } from '../cluster/protection.ts';
import { problemText } from '../cluster/verdict.ts';
import type { Snapshot } from './api.ts';

type Sources = Pick<AdminOptions, 'view' | 'registry'>;

const freshMs = 1000;

/** Returns a function that gives the state of the cluster as JSON. All callers share at most one reading a second. */
export function sharedSnapshots(sources: Sources): () => Promise<string> {
  let latest: Promise<string> | undefined;
  let expiresMs = 0;
  return () => {
    if (latest === undefined || performance.now() > expiresMs) {
      expiresMs = Infinity;
      latest = readSnapshot(sources).finally(() => {
        expiresMs = performance.now() + freshMs;
      });
    }
    return latest;
  };
}

async function readSnapshot({ view, registry }: Sources): Promise<string> {
  const [obstacles, warnings = [], db, nodes, repair, failedDisks = [], protection, notes = []] =
    await Promise.all([
      view.obstacles(),
      view.warnings?.(),
      view.databases(),
      view.nodes(),
      knownRepair(view),
      view.failedDisks?.(),
      knownProtection(view),
      view.notes?.(),
    ]);
  return JSON.stringify({
    cluster_id: view.clusterId,
    obstacles,
    warnings: [...failedDiskLines(failedDisks), ...warnings.map(problemText)],
    db,
    nodes: nodes.map(describeNode),
    repair: repair === undefined ? null : describeRepair(repair),
    protection: [...protectionLines(protection), ...notes],
    traffic: {
      uptime_ms: performance.now(),
      requests: await total(registry, { name: 's3d_s3_requests_total' }),
      bytes_in: await total(registry, { name: 's3d_s3_bytes_total', direction: 'in' }),
      bytes_out: await total(registry, { name: 's3d_s3_bytes_total', direction: 'out' }),
    },
  } satisfies Snapshot);
}

async function total(
  registry: Registry,
  counter: { readonly name: string; readonly direction?: string },
): Promise<number> {
  const metric = await registry.getSingleMetric(counter.name)?.get();
  return (metric?.values ?? [])
    .filter(({ labels }) => labels['direction'] === counter.direction)
    .reduce((sum, { value }) => sum + value, 0);
}
