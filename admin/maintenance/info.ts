import { withTimeout } from '../../base/waiting.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { describeDisk, describeNode, describeRepair, describeRisks } from '../cluster/descriptions.ts';
import { failedDiskText } from '../cluster/failed_disks.ts';
import { knownRepair } from '../cluster/known_repair.ts';
import type { AdminOptions } from '../options.ts';
import type { StoreInfo } from './api.ts';
import type { Maintenance } from './ports.ts';

const usageMs = 3000;

/** Returns the answer to `GET /info`. What needs the metadata database is null while that doesn't answer. */
export async function describeStore(options: AdminOptions, maintenance: Maintenance): Promise<StoreInfo> {
  const { view, backend, region } = options;
  const [
    version,
    nodes,
    databases,
    disks,
    repair,
    usage,
    obstacles,
    writeObstacles,
    warnings = [],
    failedDisks = [],
    risks,
  ] = await Promise.all([
    maintenance.version(),
    view.nodes(),
    view.databases(),
    view.disks(),
    knownRepair(view),
    totalUsage(options),
    view.obstacles(),
    view.writeObstacles(),
    view.warnings?.(),
    view.failedDisks?.(),
    describeRisks(view),
  ]);
  return {
    version,
    uptime_s: Math.floor(process.uptime()),
    backend: backend.type,
    cluster_id: view.clusterId,
    region,
    erasure_code: maintenance.cluster?.code ?? null,
    nodes: nodes.map(describeNode),
    db: databases.map(({ id, role, up }) => ({ id, role, up })),
    postgres: view.usesPostgres === true || undefined,
    disks: disks.map(describeDisk),
    usage,
    repair: repair === undefined ? null : describeRepair(repair),
    ...risks,
    problems: [
      ...new Set([...obstacles, ...writeObstacles, ...failedDisks.map(failedDiskText), ...warnings]),
    ],
  };
}

async function totalUsage({ usages }: AdminOptions): Promise<StoreInfo['usage']> {
  try {
    const all = await withTimeout(usages(), { ms: usageMs, late: () => undefined });
    if (all === undefined) return null;
    const sum = (field: 'bytes' | 'versions'): number =>
      all.reduce((total, usage) => total + usage[field], 0);
    return { bytes: sum('bytes'), versions: sum('versions') };
  } catch (error) {
    if (error instanceof UnavailableError) return null;
    throw error;
  }
}
