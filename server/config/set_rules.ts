import type { Config } from './config.ts';
import { hasSeeds } from './discovery.ts';

/** Reports settings for erasure sets that contradict the rest of the config. */
export function checkSets(config: Config, report: (key: string, text: string) => void): void {
  const { sets, nodes, rs, storage_classes: classes } = config;
  if (sets === undefined) {
    const node = nodes.find(({ set }) => set !== undefined);
    if (node !== undefined)
      report(
        'nodes',
        `id ${node.id} names a set, but there is no [sets]; add [sets] size, or leave out 'set'`,
      );
    return;
  }
  if (nodes.length === 0 && !hasSeeds(config))
    report('sets', 'erasure sets consist of [[nodes]], and there are none');
  const shards = Math.max(...[rs, ...classes].map(({ data, parity }) => data + parity));
  if (sets.size === shards) return;
  const wider =
    shards > rs.data + rs.parity ? classes.find(({ data, parity }) => data + parity === shards) : undefined;
  const source = wider === undefined ? '[rs]' : `storage class '${wider.name}'`;
  report(
    'sets.size',
    `expected ${shards}, which is data + parity of ${source}, not ${sets.size}; a set has one node for each shard of an object`,
  );
}
