import { shardCount, type CodeShape } from '../../../backend/distributed/erasure/codec.ts';
import type { ShardNode } from '../../../backend/distributed/ports.ts';
import { arrayOf, integer } from '../../../backend/state/fields.ts';
import type { GlobalState } from '../../../backend/state/global_state.ts';
import { leftBehindRow } from '../../../backend/state/left_behind.ts';
import { defineRow, type StateRow } from '../../../backend/state/row.ts';
import { essential } from '../../../s3db/database.ts';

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

/** Takes nodes that have returned out of both rows. They can be taken away and recovered again, which no decision covers. */
export async function takeBackNodes(state: GlobalState, returned: readonly number[]): Promise<void> {
  const takeFrom = <Row extends { readonly nodes: readonly number[] }>(
    stateRow: StateRow<Row>,
  ): Promise<boolean> =>
    stateRow.update(state, {
      change: (row) =>
        row?.nodes.some((id) => returned.includes(id)) === true
          ? { ...row, nodes: row.nodes.filter((id) => !returned.includes(id)) }
          : undefined,
      attempts: 8,
      conditions: [essential],
    });
  await Promise.all([takeFrom(givenUpNodesRow), takeFrom(leftBehindRow)]);
}

export function describeHalf(missing: readonly number[]): string {
  return `s3d has started without the disks of ${nameNodes(missing)}, which may have been recovered elsewhere, so it takes no writes; bring them back, or, if nobody has gone on with them, run 's3d admin db accept-missing'`;
}

export function nameNodes(ids: readonly number[]): string {
  return `shard ${ids.length === 1 ? 'node' : 'nodes'} ${ids.slice(0, 20).join(', ')}${ids.length > 20 ? ' and more' : ''}`;
}
