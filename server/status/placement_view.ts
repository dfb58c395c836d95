import type { MovingView, RingView } from '../../admin/cluster/ring_view.ts';
import { isEmptying, takesShards, type MemberSet } from '../../backend/distributed/members/members.ts';
import { BalancedRing } from '../../backend/distributed/placement/balanced_ring.ts';
import { completeSets } from '../../backend/distributed/placement/erasure_sets.ts';
import { ringPartitions, setPartitions } from '../../backend/distributed/placement/ring_ranges.ts';
import type { CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { passedShare } from '../../backend/distributed/rebalance/rebalance_lap.ts';
import type { RebalanceRow } from '../../backend/distributed/rebalance/rebalance_row.ts';

/** Returns a function that describes the ring. It calculates the partitions once for each member set. */
export function ringViewer(sources: {
  readonly members: () => MemberSet;
  readonly rs: CodeShape;
}): () => RingView {
  let last: { readonly members: MemberSet; readonly view: RingView } | undefined;
  return () => {
    const members = sources.members();
    if (last?.members !== members) last = { members, view: viewRing(members, sources.rs) };
    return last.view;
  };
}

function viewRing({ members, version, setSize, isBalanced }: MemberSet, rs: CodeShape): RingView {
  const active = members.filter(takesShards);
  const partitioning =
    setSize === undefined
      ? ringPartitions(
          active,
          rs.data + rs.parity,
          isBalanced === true ? new BalancedRing(active, rs) : undefined,
        )
      : setPartitions(completeSets(active, setSize));
  return { ...partitioning, setSize, membersVersion: version };
}

/** Describes what rebalancing works on, by its progress row. Without a row, it has not begun yet. */
export function viewMoving(row: RebalanceRow | undefined, { members }: MemberSet): MovingView {
  const emptying = members.filter(isEmptying).map(({ id, state }) => ({ node: id, why: state }));
  if (row === undefined) return { position: 0, leaving: emptying, transfers: [] };
  return {
    position: passedShare(row.lap?.cursors ?? [row.at]),
    leaving: [...emptying, ...row.reasons.filter(({ why }) => why === 'down')],
    transfers: row.ahead?.transfers ?? [],
  };
}
