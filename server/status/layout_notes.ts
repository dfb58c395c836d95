import type { NodeView } from '../../admin/cluster/cluster_view.ts';
import { tolerable } from '../../admin/cluster/protection.ts';
import { usableCapacity } from '../../backend/distributed/members/usable_capacity.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { counted } from '../../base/text/counted.ts';
import { bestSituation, type LayoutSources } from './protection_view.ts';
import { contentTolerance, levels, majorityOf, voterSizes, type Situation } from './tolerance.ts';

/** Returns the weaknesses of the cluster's layout, one line each. */
export function layoutNotes(sources: LayoutSources, nodes: readonly NodeView[]): string[] {
  return [metadataNote(bestSituation(sources)), capacityNote(sources, nodes)].filter(
    (note) => note !== undefined,
  );
}

/** Returns a note with the usable capacity if some nodes will be full long before the others. */
function capacityNote({ members, rs }: LayoutSources, nodes: readonly NodeView[]): string | undefined {
  const capacityOf = (id: number): number | undefined => {
    const { usedBytes = 0, freeBytes } = nodes.find((node) => node.id === id) ?? {};
    return freeBytes === undefined ? undefined : usedBytes + freeBytes;
  };
  const { isUneven, share, usableBytes, fullFirst, remedy } = usableCapacity(members(), rs, capacityOf);
  if (!isUneven) return undefined;
  const room =
    usableBytes === undefined
      ? ''
      : ` (${readableBytes(usableBytes)}, room for ${readableBytes(Math.floor((usableBytes * rs.data) / (rs.data + rs.parity)))} of objects)`;
  const first = `${fullFirst.length === 1 ? 'node' : 'nodes'} ${fullFirst.join(', ')}`;
  return `some disks will be full long before the others: the usable capacity is ${Math.round(share * 100)}%${room}, limited by ${first}; ${remedy}`;
}

/** Returns a note if failures that the content survives can stop the database, or take all its replicas. */
function metadataNote({ members, codes, voters = [] }: Situation): string | undefined {
  if (voters.length === 0) return undefined;
  const ofCodes = codes.map((code) => contentTolerance({ members, codes: [code] }));
  const gaps = levels.flatMap((level) => {
    const survived = Math.max(...ofCodes.map((tolerance) => tolerance[level] ?? 0));
    const sizes = voterSizes(voters, { members, level });
    const losesAll = sizes.length <= survived;
    const stopping = tolerable(sizes, voters.length - majorityOf(voters)) + 1;
    if (stopping > survived) return [];
    // Three replicas beside two parity shards are the usual layout, and the status counts the disks that may fail.
    if (level === 'node' && stopping > 1 && !losesAll) return [];
    const kind = level === 'node' ? 'disk' : level;
    const effect = losesAll
      ? `${counted(sizes.length, kind)} can take all of it`
      : `${counted(stopping, kind)} can stop it`;
    return [`the loss of ${effect}, while the content survives the loss of ${counted(survived, kind)}`];
  });
  if (gaps.length === 0) return undefined;
  const hosts = [...new Set(voters.map(({ host }) => host))];
  return (
    `the metadata is less protected than the content, with ${counted(voters.length, 'database replica')} on ${hosts.join(', ')}: ` +
    `${gaps.join('; ')}. Keep backups of the metadata, and add replicas elsewhere if you can`
  );
}
