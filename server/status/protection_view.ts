import type { ContentProtection, DatabaseView, NodeView } from '../../admin/cluster/cluster_view.ts';
import type { ProtectionView } from '../../admin/cluster/protection.ts';
import type { CodeShape } from '../../backend/distributed/erasure/codec.ts';
import type { ContentLayout } from '../../backend/distributed/locator.ts';
import { domainsFor } from '../../backend/distributed/placement/failure_domains.ts';
import type { MemberSet } from '../../backend/distributed/members/members.ts';
import { isCrowded } from '../../backend/distributed/transfer/crowding.ts';
import type { DbAddress } from '../../s3db/cluster/db_address.ts';
import type { StoredPlacements } from './stored_placements.ts';
import {
  domainNodes,
  earlierCodes,
  readTolerance,
  withMetadata,
  writeTolerance,
  type Situation,
} from './tolerance.ts';
import { databaseWriteObstacles, isFull } from './write_readiness.ts';

/** What decides how much may fail while everything works. */
export interface LayoutSources {
  readonly members: () => MemberSet;
  readonly rs: CodeShape;
  readonly storageClasses?: readonly CodeShape[];
  /** Returns the replicas of the metadata database. There are none with PostgreSQL. */
  readonly replicas?: () => readonly DbAddress[];
}

/** Returns the situation in which all nodes and databases are up. */
export function bestSituation(
  sources: LayoutSources,
): Required<Pick<Situation, 'members' | 'codes' | 'voters'>> {
  const voters = (sources.replicas?.() ?? []).filter(({ readReplica }) => readReplica !== true);
  return {
    members: sources.members(),
    codes: [sources.rs, ...(sources.storageClasses ?? [])],
    voters: voters.map(({ id, host }) => ({ id, host, isUp: true })),
  };
}

/** Returns the situation in which the nodes and databases are as they were seen. */
export function seenSituation(
  sources: LayoutSources,
  { nodes, databases }: { readonly nodes: readonly NodeView[]; readonly databases: readonly DatabaseView[] },
): Situation {
  const best = bestSituation(sources);
  // A replica that still catches up as a learner can't stand in for a voter.
  const voting = databases.filter(({ up, role }) => up && role !== 'learner').map(({ id }) => id);
  return {
    ...best,
    voters: best.voters.map((voter) => ({ ...voter, isUp: voting.includes(voter.id) })),
    down: nodes.filter(({ state }) => state !== 'up').map(({ id }) => id),
    unchecked: nodes.filter(({ isUnchecked }) => isUnchecked).map(({ id }) => id),
    full: nodes.filter(isFull).map(({ id }) => id),
    isDatabaseFull: databaseWriteObstacles(databases).length > 0,
  };
}

export function viewProtection(situation: Situation, stored: StoredPlacements): ProtectionView {
  const { members, codes, voters = [] } = situation;
  const allUp = voters.map((voter) => ({ ...voter, isUp: true }));
  return {
    reads: readTolerance({ ...situation, stored }),
    writes: writeTolerance(situation),
    atBest: readTolerance({ members, codes: [...codes, ...earlierCodes(members, stored)], voters: allUp }),
    lessProtected: stored.lessProtected,
    nodesWithLosses: stored.nodesWithLosses,
    unverified: whatIsUnknown(stored),
  };
}

function whatIsUnknown({
  isChecked,
  comparing,
  nodesWithLosses,
  queued,
  inMinio,
}: StoredPlacements): string[] {
  return [
    ...(isChecked ? [] : ['not all placements have been checked yet, so the worst is assumed']),
    ...nodesWithLosses.map(
      (id) => `node ${id} has lost shards, and counts as failed until it has been compared`,
    ),
    ...(comparing.length === 0
      ? []
      : ['objects are being compared with the nodes, and more may lack shards']),
    ...(queued.some(({ weight }) => weight > 1)
      ? ['the repair queue is long, so only a sample of it is judged']
      : []),
    ...(inMinio === undefined
      ? []
      : ["of the objects that are still in MinIO's files, only the metadata was read"]),
  ];
}

/** Returns what may fail for one piece of content, of whose shards those with the indexes `usable` were found. */
export function viewContent(
  situation: Situation,
  { content, usable }: { readonly content: ContentLayout; readonly usable: readonly number[] },
): ContentProtection {
  const nodes = domainNodes(situation.members);
  const found = content.placement.map((id, index) => (usable.includes(index) ? id : null));
  return {
    mayFail: withMetadata(domainsFor(nodes, content).toleranceOf(found), situation),
    isCrowded: isCrowded(nodes, content),
  };
}
