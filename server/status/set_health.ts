import type { SetView } from '../../admin/cluster/ring_view.ts';
import { writeQuorum, type CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { completeSets, groupBySet } from '../../backend/distributed/placement/erasure_sets.ts';
import {
  isEmptying,
  takesShards,
  type Member,
  type MemberSet,
} from '../../backend/distributed/members/members.ts';
import type { Membership } from '../../backend/distributed/ports.ts';

interface SetSources {
  readonly nodes: Membership;
  readonly members: () => MemberSet;
  readonly rs: CodeShape;
}

/** Returns the erasure sets with the state of their nodes. Empty on the free ring. */
export function viewSets(sources: SetSources): SetView[] {
  const { members, setSize } = sources.members();
  if (setSize === undefined) return [];
  const countUp = upCounter(sources);
  return groupBySet(members.filter(({ state }) => state !== 'removed')).map(({ id, nodes }) => {
    const [complete] = completeSets(nodes.filter(takesShards), setSize);
    // A drained node has no shards, so it neither helps nor harms.
    const holders = nodes.filter(({ state }) => state !== 'drained');
    const up = countUp(holders);
    return {
      id,
      membership: complete === undefined ? whyOffRing(nodes) : 'active',
      health: up === holders.length ? 'ok' : healthWithLosses(up, sources.rs),
      nodes: nodes.map((node) => node.id),
      up: countUp(nodes),
      weight: complete?.weight ?? 0,
      virtualNodes: complete?.virtualNodes ?? 0,
    };
  });
}

/**
 * Returns an obstacle if no erasure set can be read. One unreadable set is only a warning: all gateways see the same
 * sets, so a load balancer would otherwise cut off the objects of the healthy sets too.
 */
export function setReadObstacles(sources: SetSources): string[] {
  const sets = viewSets(sources);
  if (sets.length === 0 || sets.some((set) => hasContent(set) && set.health !== 'unavailable')) return [];
  return [`no complete erasure set has the ${sources.rs.data} nodes up that reading needs`];
}

function hasContent({ membership }: SetView): boolean {
  return membership === 'active' || membership === 'draining';
}

/** Returns a function that counts how many of some members are up now. */
function upCounter({ nodes }: SetSources): (members: readonly Member[]) => number {
  const up = new Set(nodes().flatMap((node) => (node.state() === 'up' ? [node.id] : [])));
  return (members) => members.filter(({ id }) => up.has(id)).length;
}

function whyOffRing(nodes: readonly Member[]): SetView['membership'] {
  if (nodes.some(isEmptying)) return 'draining';
  return nodes.some(takesShards) ? 'incomplete' : 'drained';
}

function healthWithLosses(up: number, rs: CodeShape): SetView['health'] {
  if (up < rs.data) return 'unavailable';
  return up < writeQuorum(rs) ? 'read_only' : 'degraded';
}
