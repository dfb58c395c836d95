import { withTimeout } from '../../base/async/waiting.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { examine } from '../cluster/examination.ts';
import { describeDisk, describeNode } from '../cluster/descriptions.ts';
import { findingsOf } from '../cluster/findings.ts';
import type { AdminOptions } from '../options.ts';
import type { StoreInfo } from './api.ts';
import type { Maintenance } from './ports.ts';

const usageMs = 3000;

/** Returns the answer to `GET /info`. What needs the metadata database is null while that doesn't answer. */
export async function describeStore(options: AdminOptions, maintenance: Maintenance): Promise<StoreInfo> {
  const { view, backend, region } = options;
  const [version, nodes, databases, disks, usage, { health }] = await Promise.all([
    maintenance.version(),
    view.nodes(),
    view.databases(),
    view.disks(),
    totalUsage(options),
    examine(view),
  ]);
  const { repair = null, failed_disks, protection, notes, write_obstacles: obstacles = [] } = health;
  const warnings = findingsOf(health).filter(({ severity }) => severity === 'warning');
  return {
    version,
    uptime_s: Math.floor(process.uptime()),
    backend: backend.type,
    cluster_id: view.clusterId,
    dialect: health.dialect,
    region,
    erasure_code: maintenance.cluster?.code ?? null,
    nodes: nodes.map(describeNode),
    db: databases.map(({ id, role, up }) => ({ id, role, up })),
    postgres: view.usesPostgres === true || undefined,
    disks: disks.map(describeDisk),
    usage,
    repair,
    failed_disks,
    protection,
    notes,
    problems: [...new Set([...obstacles, ...warnings.map(({ problem }) => problem)])],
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
