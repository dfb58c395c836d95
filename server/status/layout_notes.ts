import type { DirectoryView, NodeView } from '../../admin/cluster/cluster_view.ts';
import { holdsShards } from '../../admin/cluster/failed_disks.ts';
import { tolerable } from '../../admin/cluster/protection.ts';
import { usableCapacity } from '../../backend/distributed/members/usable_capacity.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { counted } from '../../base/text/counted.ts';
import { mountPointOf } from '../disks/directories.ts';
import { bestSituation, type LayoutSources } from './protection_view.ts';
import { contentTolerance, levels, majorityOf, voterSizes, type Situation } from './tolerance.ts';

interface Seen {
  readonly nodes: readonly NodeView[];
  readonly directories: readonly DirectoryView[];
  /** Whether the archive on the disks is current. */
  readonly hasArchive: boolean;
}

/** Returns the weaknesses of the cluster's layout, one line each. */
export function layoutNotes(sources: LayoutSources, seen: Seen): string[] {
  return [
    metadataNote(bestSituation(sources), seen.hasArchive),
    capacityNote(sources, seen),
    ...spareNotes(sources, seen.nodes),
  ].filter((note) => note !== undefined);
}

/** Returns a note where a node is down and too few are left to rebuild on, so that nobody waits for repair in vain. */
function spareNotes({ rs }: LayoutSources, nodes: readonly NodeView[]): string[] {
  if (rs.parity === 0) return [];
  const shards = rs.data + rs.parity;
  return [...Map.groupBy(nodes.filter(holdsShards), ({ set }) => set)].flatMap(([set, group]) => {
    const left = group.filter(({ state, membership }) => state !== 'down' && membership === 'active').length;
    if (left >= shards || group.every(({ state }) => state !== 'down')) return [];
    return (
      `${set === undefined ? 'the store' : `erasure set ${set}`} has no spare node to rebuild on: an object needs ${shards} nodes, ` +
      `and ${counted(left, 'is', 'are')} left. Its redundancy returns only when a node is back, replaced or added`
    );
  });
}

/** Returns a note with the usable capacity if some nodes will be full long before the others. */
function capacityNote({ members, rs }: LayoutSources, { nodes, directories }: Seen): string | undefined {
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
  const named = fullFirst.map((id) => {
    const found = directories.find((one) => one.role === 'node' && one.id === id);
    return found === undefined ? id : `${id} (${mountPointOf(found.path)} on ${found.host})`;
  });
  const first = `${fullFirst.length === 1 ? 'node' : 'nodes'} ${named.join(', ')}`;
  return `some disks will be full long before the others: the usable capacity is ${Math.round(share * 100)}%${room}, limited by ${first}; ${remedy}`;
}

/** Returns a note if failures that the content survives can stop the database, or take all its replicas. */
function metadataNote({ members, codes, voters = [] }: Situation, hasArchive: boolean): string | undefined {
  if (voters.length === 0) return undefined;
  const ofCodes = codes.map((code) => contentTolerance({ members, codes: [code] }));
  const gaps = levels.flatMap((level) => {
    const survived = Math.max(...ofCodes.map((tolerance) => tolerance[level] ?? 0));
    const sizes = voterSizes(voters, { members, level });
    // The archive has the store's own code, which is the first.
    const archived = hasArchive ? (ofCodes[0]?.[level] ?? 0) : 0;
    const losesAll = sizes.length <= survived && sizes.length > archived;
    const stopping = tolerable(sizes, voters.length - majorityOf(voters)) + 1;
    if (stopping > survived) return [];
    // Three replicas beside two parity shards are the usual layout, and the status counts the disks that may fail.
    if (level === 'node' && stopping > 1 && !losesAll) return [];
    const kind = level === 'node' ? 'disk' : level;
    const effect = losesAll
      ? `${counted(sizes.length, kind)} can take all its replicas`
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
