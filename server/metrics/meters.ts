import type { Registry } from 'prom-client';
import type { Config } from '../config/config.ts';
import { usesPostgres } from '../config/postgres.ts';
import { readVersion } from '../version.ts';
import { DiskMeters } from './disks.ts';
import { workerLoopMetrics } from './event_loop.ts';
import { readGauge } from './instruments.ts';
import { createRegistry, ProcessRegistry } from './registry.ts';
import { TrafficMeters } from './traffic.ts';

/** Registry of a thread, with the instruments that several of its parts share. */
export interface Meters {
  readonly registry: ProcessRegistry;
  readonly disks: DiskMeters;
  readonly traffic: TrafficMeters;
}

/** Creates the meters of a process's main thread. */
export async function processMeters(config: Config): Promise<Meters> {
  const registry = createRegistry();
  const { backend } = config;
  const metadata = backend === 'filesystem' ? 'leveldb' : usesPostgres(config) ? 'postgres' : 's3db';
  buildMetric(registry, { version: await readVersion(), backend, metadata });
  return metersOf(registry);
}

/**
 * Creates the meters of another thread, such as `gateway-1`.
 * @param scrape returns the metrics of the whole process, which every listener shows
 */
export function threadMeters(thread: string, scrape: () => Promise<string>): Meters {
  const registry = Object.assign(new ProcessRegistry(), { metrics: scrape });
  workerLoopMetrics(registry, thread);
  return metersOf(registry);
}

/**
 * Returns whether a gateway thread adds a metric to that of the main thread. Its requests and caches are reported each
 * second instead, and the main thread alone reads the state of the cluster.
 */
export function isAddedByGateways(name: string): boolean {
  return /^s3d_(?:thread|transport|transfers|access_log|disk_(?:operation|errors|damage)|postgres)_/.test(
    name,
  );
}

function metersOf(registry: ProcessRegistry): Meters {
  return { registry, disks: new DiskMeters(registry), traffic: new TrafficMeters(registry) };
}

function buildMetric(registry: Registry, build: Readonly<Record<string, string>>): void {
  const labels = { ...build, node_version: process.versions.node };
  readGauge(registry, {
    name: 's3d_build_info',
    help: 'Always 1; the labels name the version of s3d, its backend and its metadata engine',
    labelNames: Object.keys(labels),
    read: () => [[labels, 1]],
  });
}
