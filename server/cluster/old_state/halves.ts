import { shardCount, type CodeShape } from '../../../backend/distributed/erasure/codec.ts';
import type { ShardNode } from '../../../backend/distributed/ports.ts';
import { arrayOf, integer } from '../../../backend/state/fields.ts';
import { defineRow } from '../../../backend/state/row.ts';

type Disk = Pick<ShardNode, 'id' | 'host' | 'zone' | 'rack'>;

/** Shard nodes without which an operator has allowed writes. A node leaves the row when it returns. */
export const givenUpNodesRow = defineRow<{ readonly nodes: readonly number[] }>({
  key: 'cluster:given-up:nodes',
  kind: 'given-up nodes',
  version: 1,
  fields: { nodes: arrayOf(integer) },
});

/**
 * Returns whether the missing disks may have gone on as a store of their own, because they have enough shards of the
 * archive for `s3d recover`. One failure domain of three or more never counts: a store must start without it.
 */
export function mayBeOtherHalf(
  missing: readonly Disk[],
  { all, code }: { readonly all: readonly Disk[]; readonly code: CodeShape },
): boolean {
  const levels = (['zone', 'rack', 'host', 'id'] as const).map((level) => ({
    level,
    domains: new Set(all.map((disk) => disk[level])),
  }));
  const spread = levels.find(({ domains }) => domains.size >= 3 && !domains.has(undefined));
  if (spread === undefined) return missing.length >= code.data;
  const groups = [...Map.groupBy(missing, (disk) => disk[spread.level]).values()];
  const perDomain = Math.ceil(shardCount(code) / spread.domains.size);
  const shards = groups.reduce((sum, { length }) => sum + Math.min(length, perDomain), 0);
  return groups.length > 1 && shards >= code.data;
}
