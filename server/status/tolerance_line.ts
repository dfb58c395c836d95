import type { FailedDiskView } from '../../admin/cluster/cluster_view.ts';
import { describeMayFail, mayFailText, type MayFail } from '../../admin/cluster/protection.ts';
import type { CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { takesShards } from '../../backend/distributed/members/members.ts';
import { counted } from '../../base/text/counted.ts';
import { sharedReading } from '../metrics/reading.ts';
import { bestSituation, viewProtection, type LayoutSources } from './protection_view.ts';
import { setTolerance } from './set_tolerance.ts';
import { placementReader, type PlacementSources } from './stored_placements.ts';
import { earlierCodes, readTolerance, writeTolerance, type Situation } from './tolerance.ts';

type LineSources = LayoutSources & PlacementSources;

/**
 * Returns the start line that says what may fail, by the stored placements and the disks that are out of service. The
 * hosts of a cluster start one after another, so other processes that don't answer yet are only mentioned.
 */
export async function startTolerance(
  sources: LineSources,
  failedDisks: readonly FailedDiskView[] = [],
): Promise<string> {
  const stored = await sharedReading(placementReader(sources))();
  const best = bestSituation(sources);
  const failed = (role: FailedDiskView['role']): number[] =>
    failedDisks.filter((disk) => disk.role === role).map(({ id }) => id);
  const silent = sources.nodes().filter((node) => node.state() !== 'up');
  const down = [...failed('node'), ...silent.filter(({ isLocal }) => isLocal === true).map(({ id }) => id)];
  const voters = best.voters.map((voter) => ({ ...voter, isUp: !failed('db').includes(voter.id) }));
  const now = { ...best, voters, down, stored };
  const { database, ...reads } = readTolerance(now);
  const otherCodes = new Set([...now.codes, ...earlierCodes(now.members, stored)].map(codeName));
  otherCodes.delete(codeName(sources.rs));
  const awaited = silent.filter(({ id, emptying }) => emptying !== true && !down.includes(id)).length;
  const {
    lessProtected = 0,
    unverified = ['the metadata database does not answer, so placements are unknown'],
  } = stored === undefined ? {} : viewProtection(now, stored);
  return [
    setTolerance(now.members, sources.rs, now) ?? ringTolerance(sources, { now, reads }),
    database === undefined
      ? 'the metadata is in PostgreSQL'
      : `${database} of ${voters.length} databases may fail`,
    ...domainClauses(reads, writeTolerance(now)),
    ...(otherCodes.size === 0 ? [] : [`this includes objects with ${[...otherCodes].join(', ')}`]),
    ...(reads.node < 0 ? ['some objects may be unreadable already'] : []),
    ...(lessProtected === 0 ? [] : [`${counted(lessProtected, 'object is', 'objects are')} less protected`]),
    ...(awaited === 0 ? [] : [`this counts on ${counted(awaited, 'node')} that did not answer yet`]),
    ...unverified,
  ].join('; ');
}

function codeName({ data, parity }: CodeShape): string {
  return `RS(${data},${parity})`;
}

function ringTolerance(
  { rs }: Pick<LineSources, 'rs'>,
  { now, reads }: { readonly now: Situation; readonly reads: MayFail },
): string {
  const nodes = now.members.members.filter(takesShards);
  const hosts = new Set(nodes.map((node) => node.host)).size;
  return (
    `${codeName(rs)} on ${counted(nodes.length, 'node')} on ${counted(hosts, 'host')}: ` +
    `${mayFailText(describeMayFail({ node: reads.node, host: reads.host }))} may fail with all objects readable, ` +
    `${counted(Math.max(writeTolerance(now).node, 0), 'node')} with writes going on`
  );
}

/** Says how many racks and zones may fail, and whether writes need what reads can do without. */
function domainClauses(reads: MayFail, writes: MayFail): string[] {
  const figures = (['rack', 'zone'] as const).flatMap((level) =>
    reads[level] === undefined ? [] : [counted(Math.max(reads[level], 0), level)],
  );
  const stopping = (['host', 'rack', 'zone'] as const).find(
    (level) => writes[level] === 0 && (reads[level] ?? 0) > 0,
  );
  return [
    ...(figures.length === 0 ? [] : [`${figures.join(' or ')} may fail`]),
    ...(stopping === undefined ? [] : [`writes can stop without one ${stopping}`]),
    ...(writes.node < 0 ? ['writes fail now'] : []),
  ];
}
