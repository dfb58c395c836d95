import { createHash } from 'node:crypto';

import type { ContentLayout } from '../locator.ts';
import { domainsAmong } from '../placement/failure_domains.ts';
import { isEmptying, takesShards, type Member, type MemberSet } from '../members/members.ts';
import { signatureOf } from '../placement/node_rings.ts';
import type { Placer } from '../placement/placer.ts';
import type { ShardNode } from '../ports.ts';
import type { RebalanceReason } from './rebalance_row.ts';

/** Placement that rebalancing works towards. */
export interface Goal {
  /** Identifies the goal. Equal for the same order of nodes and the same members to empty. */
  readonly name: string;
  /** Version of the member set. Writes that use older sets may still store shards on other nodes. */
  readonly version: number;
  /** See `RebalanceRow.membersVersion`. */
  readonly membersVersion: number;
  /** IDs of the members that are down for too long. */
  readonly lost: readonly number[];
  /** Whether only content with a shard on a lost member is moved. */
  readonly isRepairOnly: boolean;
  readonly emptying: readonly Member[];
  /** IDs of the members in `emptying`. */
  readonly leaving: ReadonlySet<number>;
  readonly reasons: readonly RebalanceReason[];
  /** Returns the nodes that the content should be on, of those that are usable. There may be too few. */
  readonly choose: (content: ContentLayout, isUsable: (node: ShardNode) => boolean) => readonly ShardNode[];
}

/**
 * Returns what is left of a goal while rebalancing is stopped. It has a name of its own, so that its pass is never taken
 * for one that has looked at all content.
 */
export function repairOnly(goal: Goal): Goal {
  return { ...goal, name: `${goal.name} repair`, membersVersion: 0, isRepairOnly: true };
}

/** Returns the goal for these members. `all` are their nodes, of which those in `lost` are down for too long. */
export function goalOf(
  set: MemberSet,
  {
    all,
    lost,
    placer,
  }: { readonly all: readonly ShardNode[]; readonly lost: readonly number[]; readonly placer: Placer },
): Goal {
  const eligible = all.filter((node) => node.emptying !== true && !lost.includes(node.id));
  const emptying = set.members.filter(isEmptying);
  const version = Math.max(0, ...set.members.map((member) => member.sinceVersion));
  const text = [
    signatureOf(eligible),
    ...emptying.map((member) => `${member.id} since ${member.sinceVersion}`),
    // Lost nodes count too: they keep their erasure set on the ring.
    ...set.members
      .filter(takesShards)
      .flatMap((member) =>
        member.set === undefined ? [] : [`${member.id} in set ${member.set}, weight ${member.weight}`],
      ),
  ].join('\n');
  return {
    name: createHash('sha256').update(text).digest('hex').slice(0, 32),
    version,
    membersVersion: set.version,
    lost,
    isRepairOnly: false,
    emptying,
    leaving: new Set(emptying.map((member) => member.id)),
    reasons: [
      ...emptying.map((member): RebalanceReason => ({ node: member.id, why: member.state })),
      ...lost.map((node): RebalanceReason => ({ node, why: 'down' })),
    ],
    choose: (content, isUsable) => {
      const order = placer.forRebalance({ nodes: all, lost }, content);
      // The nodes may be in another erasure set than the content.
      const domains = domainsAmong(all, { ...content, nodes: order });
      return domains.choose({
        staying: [],
        candidates: order.filter(isUsable),
        count: content.placement.length,
        possible: () => eligible.filter(isUsable),
      });
    },
  };
}
