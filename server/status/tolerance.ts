/** Calculates what may fail. All figures are lower bounds: they hold whichever nodes, hosts, racks or zones fail. */
import { tolerable, type MayFail } from '../../admin/cluster/protection.ts';
import { isSameCode, writeQuorum, type CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { completeSets } from '../../backend/distributed/placement/erasure_sets.ts';
import {
  domainOf,
  domainsFor,
  FailureDomains,
  withCompleteLevels,
  type DomainNode,
  type NodePlace,
} from '../../backend/distributed/placement/failure_domains.ts';
import { takesShards, type MemberSet } from '../../backend/distributed/members/members.ts';
import type { StoredPlacements } from './stored_placements.ts';
import { filesCode } from '../../backend/distributed/former_files.ts';

/** Kinds of things that fail, the smallest first. */
export const levels = ['node', 'host', 'rack', 'zone'] as const;
export type Level = (typeof levels)[number];

/** Voter of the metadata database. */
export interface Voter {
  readonly id: number;
  readonly host: string;
  readonly isUp: boolean;
}

/** State of a cluster. What is absent counts as in order. */
export interface Situation {
  readonly members: MemberSet;
  /** Erasure codes that new content gets. */
  readonly codes: readonly CodeShape[];
  /** Empty if the metadata is in PostgreSQL, about whose replication nothing is known. */
  readonly voters?: readonly Voter[];
  /** IDs of the nodes that don't answer. */
  readonly down?: readonly number[];
  /** IDs of the nodes that answer, but may lack any of their shards. */
  readonly unchecked?: readonly number[];
  readonly full?: readonly number[];
  /** Whether the database refuses new objects for lack of space. */
  readonly isDatabaseFull?: boolean;
  readonly stored?: StoredPlacements | undefined;
}

/** Returns what may fail with all objects readable. */
export function readTolerance(situation: Situation): MayFail {
  return withMetadata(contentTolerance(situation), situation);
}

/** Like `readTolerance`, but as if the metadata could not fail. */
export function contentTolerance({ members, codes, down = [], unchecked = [], stored }: Situation): MayFail {
  const nodes = domainNodes(members);
  const lost = [...down, ...unchecked, ...(stored?.nodesWithLosses ?? [])];
  const { isChecked = true, queued = [] } = stored ?? {};
  const groups = groupsWithContent(members);
  const ofOthers = groups.flatMap((group) =>
    [...codes, ...earlierCodes(members, stored)].map((code) =>
      unqueuedTolerance(group, { code, lost, isChecked }),
    ),
  );
  const ofQueued = queued.map(({ content, missing }) =>
    domainsFor(nodes, content).toleranceOf(
      content.placement.map((id, index) => (missing.includes(index) || lost.includes(id ?? -1) ? null : id)),
    ),
  );
  const all = [...ofOthers, ...ofQueued, ...minioTolerances(nodes, stored?.inMinio)];
  if (all.length === 0) return perLevel(nodes, () => 0);
  return perLevel(nodes, (level) =>
    all.reduce((least, one) => Math.min(least, one[level] ?? Math.min(one.node, 0)), Infinity),
  );
}

/** Returns what may fail for the objects that are only in MinIO's files. Their disks are where the nodes of their host are. */
function minioTolerances(nodes: readonly NodePlace[], exposure: StoredPlacements['inMinio']): MayFail[] {
  const known = (exposure?.groups ?? []).map(({ spare, hosts }) => {
    const places = hosts.map((host = '') => nodes.find((node) => node.host === host) ?? { host });
    return perLevel(nodes, (level) => tolerable(sizesOf(places, level), spare));
  });
  return exposure?.isKnown === false ? [...known, perLevel(nodes, () => 0)] : known;
}

/** Returns the codes that stored objects may have. The sample also has garbage, such as the old copies of a recode. */
export function earlierCodes({ codes }: MemberSet, stored: StoredPlacements | undefined): CodeShape[] {
  const { former = [], recoded = [] } = codes ?? {};
  const sampled = (stored?.codes ?? []).filter((code) => !recoded.some((one) => isSameCode(one, code)));
  return [...former, ...sampled, ...(stored?.hasFiles === true ? [filesCode] : [])];
}

/** Returns what may fail with writes of all storage classes going on. One erasure set that takes them is enough. */
export function writeTolerance(situation: Situation): MayFail {
  const { members, codes, down = [], full = [] } = situation;
  const nodes = domainNodes(members);
  const active = nodes.filter(({ emptying }) => emptying !== true);
  const groups =
    members.setSize === undefined ? [active] : completeSets(active, members.setSize).map((set) => set.nodes);
  const usable = (situation.isDatabaseFull === true ? [] : groups).map((group) =>
    group.filter(({ id }) => !down.includes(id) && !full.includes(id)),
  );
  const needed = Math.max(...codes.map(writeQuorum));
  const ofNodes = perLevel(nodes, (level) =>
    Math.max(-1, ...usable.map((group) => tolerable(sizesOf(group, level), group.length - needed))),
  );
  return withMetadata(ofNodes, situation);
}

/** Lowers the figures to what the database's majority allows. A shard node can fail without a replica. */
export function withMetadata(content: MayFail, situation: Pick<Situation, 'members' | 'voters'>): MayFail {
  const { members, voters = [] } = situation;
  if (voters.length === 0) return content;
  const up = voters.filter(({ isUp }) => isUp);
  // The caller has just read the database, so it has a majority even if a voter was too busy to say so.
  const spare = Math.max(0, up.length - majorityOf(voters));
  const both = perLevel(domainNodes(members), (level) =>
    Math.min(
      content[level] ?? 0,
      level === 'node' ? Infinity : tolerable(voterSizes(up, { members, level }), spare),
    ),
  );
  return { ...both, database: spare };
}

export function majorityOf(voters: readonly Voter[]): number {
  return Math.floor(voters.length / 2) + 1;
}

/**
 * Returns the numbers of voters in the domains of a level, the largest first. A voter is in the rack and zone of the
 * nodes on its host. Without such a node it may be anywhere, so it counts for the largest domain.
 */
export function voterSizes(
  voters: readonly Voter[],
  { members, level }: { readonly members: MemberSet; readonly level: Level },
): number[] {
  if (level === 'node' || level === 'host') return sizesOf(voters, level);
  const nodes = domainNodes(members);
  const placed = voters.flatMap((voter) => nodes.find(({ host }) => host === voter.host) ?? []);
  const [largest = 0, ...others] = sizesOf(placed, level);
  return [largest + voters.length - placed.length, ...others];
}

/** Returns the members that may have shards or get some. */
export function domainNodes({ members }: MemberSet): DomainNode[] {
  const holders = members.filter(({ state }) => state !== 'removed' && state !== 'drained');
  return withCompleteLevels(holders.map((member) => ({ ...member, emptying: !takesShards(member) })));
}

/** Returns the nodes of the free ring, or of each erasure set that is or was complete. */
function groupsWithContent(members: MemberSet): DomainNode[][] {
  const groups = [...Map.groupBy(domainNodes(members), ({ set }) => set).values()];
  return groups.flatMap((group) => {
    const active = group.filter(({ emptying }) => emptying !== true);
    if (active.length >= (members.setSize ?? 1)) return [group];
    // The content of a set that is being emptied was placed while all its nodes were active.
    return active.length < group.length ? [group.map((node) => ({ ...node, emptying: false }))] : [];
  });
}

/**
 * Returns what may fail for content that is not in the repair queue. Which nodes have its shards is unknown, so each lost
 * node may have had one. Known is that no node has two and, once all placements are checked, that it survives as many
 * failed domains as the members allow.
 */
function unqueuedTolerance(
  nodes: readonly DomainNode[],
  of: { readonly code: CodeShape; readonly lost: readonly number[]; readonly isChecked: boolean },
): MayFail {
  const { allowed } = new FailureDomains(nodes, of.code);
  const lost = nodes.filter(({ id }) => of.lost.includes(id));
  const alive = nodes.filter(({ id }) => !of.lost.includes(id));
  const domainsLeft = levels.map((level) =>
    of.isChecked && allowed.node >= 0 ? (allowed[level] ?? 0) - sizesOf(lost, level).length : -1,
  );
  const least = domainsLeft.some((left) => left >= 0) ? 0 : -1;
  return perLevel(nodes, (level) =>
    Math.max(
      least,
      tolerable(sizesOf(alive, level), allowed.node - lost.length),
      // Where a rack may fail, so may a host or a node.
      ...domainsLeft.slice(levels.indexOf(level)),
    ),
  );
}

/** Returns the numbers of nodes in the domains of a level, the largest first. */
function sizesOf(nodes: readonly NodePlace[], level: Level): number[] {
  if (level === 'node') return nodes.map(() => 1);
  const domains = Map.groupBy(nodes, (node) => domainOf(node, level));
  return [...domains.values()].map(({ length }) => length).sort((a, b) => b - a);
}

/** Returns a figure for nodes and hosts, and for racks and zones if a node has one. */
function perLevel(nodes: readonly NodePlace[], figure: (level: Level) => number): MayFail {
  const named = (['rack', 'zone'] as const).filter((level) =>
    nodes.some((node) => node[level] !== undefined),
  );
  return {
    node: figure('node'),
    host: figure('host'),
    ...Object.fromEntries(named.map((level) => [level, figure(level)])),
  };
}
