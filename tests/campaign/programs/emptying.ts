/** Deletes everything, and checks that the space returns. */
import { eventually } from '../cluster/faults/scene.ts';
import { listVersions, succeed } from '../cluster/s3_calls.ts';
import type { Store } from './store.ts';
import { countRows, measure, type Usage } from './usage.ts';

type Limits = Pick<Usage, 'rows' | 'shardsMiB' | 'replicasMiB'>;

/** These tables must be left without any row. */
const bucketTables = ['buckets', 'settings', 'objects', 'versions', 'multipart', 'parts'];

export async function deleteBucket({ caller }: Store, bucket: string): Promise<void> {
  for (const { path } of await listVersions(caller, bucket))
    await succeed(caller, { method: 'DELETE', path });
  await succeed(caller, { method: 'DELETE', path: `/${bucket}` });
}

/** Returns the most that a store may use once it is empty again. It doesn't depend on how much was stored, or for how long. */
export function limitsAfter(empty: Usage, disks: number): Limits {
  return {
    // Each added disk has three rows, and jobs leave their leases and reports.
    rows: empty.rows + 4 * disks,
    // The archive keeps up to 16 MiB of the metadata's log, with parity, in segments that may be half dead. Each disk has an index.
    shardsMiB: empty.shardsMiB + 64 + 8 * disks,
    // Each of the three keeps 16 MiB of its log, in segments of 32 MiB, and has a LevelDB.
    replicasMiB: empty.replicasMiB + 3 * 80,
  };
}

/** @throws Error unless the store gets within the limits soon */
export async function shrinkTo(
  limits: Limits,
  { store, log }: { store: Store; log: (line: string) => void },
): Promise<void> {
  await eventually({ log }, 'the space has returned', async () => {
    const rows = await countRows(store);
    if (bucketTables.some((table) => table in rows)) return `rows are left: ${JSON.stringify(rows)}`;
    const usage = await measure(store);
    const above = (['rows', 'shardsMiB', 'replicasMiB'] as const).filter(
      (name) => usage[name] > limits[name],
    );
    if (above.length === 0) return undefined;
    const figures = above.map(
      (name) => `${name} is ${Math.round(usage[name])}, above ${Math.round(limits[name])}`,
    );
    return `${figures.join('; ')}; rows: ${JSON.stringify(rows)}`;
  });
}
