import { completeSets, groupBySet } from '../placement/erasure_sets.ts';
import { MemberChangeError, takesShards, type MemberSet, type MemberState } from './members.ts';

/** State that each change gives to the nodes of a set, and the states that it applies to. */
const transitions = {
  drain: { to: 'draining', from: ['active'] },
  remove: { to: 'removing', from: ['active', 'draining', 'drained'] },
  activate: { to: 'active', from: ['draining', 'drained', 'removing'] },
} as const;

/**
 * Drains, removes or activates all nodes of an erasure set in one step.
 * @throws MemberChangeError, also when no complete set would be left
 */
export function changeErasureSet(
  before: MemberSet,
  { id, change }: { readonly id: number; readonly change: keyof typeof transitions },
): MemberSet {
  const { setSize, members } = before;
  if (setSize === undefined) {
    throw new MemberChangeError('unknown_set', `there is no set ${id}: this cluster uses the free ring`);
  }
  const known = groupBySet(members.filter(({ state }) => state !== 'removed')).map((set) => set.id);
  if (!known.includes(id)) {
    throw new MemberChangeError('unknown_set', `there is no set ${id}; there are ${known.join(', ')}`);
  }
  const { to, from }: { to: MemberState; from: readonly MemberState[] } = transitions[change];
  const changing = members.filter((member) => member.set === id && from.includes(member.state));
  if (changing.length === 0) {
    throw new MemberChangeError('wrong_state', `set ${id} has no node that is ${from.join(' or ')}`);
  }
  const complete = completeSets(members.filter(takesShards), setSize);
  if (to !== 'active' && complete.length === 1 && complete[0]?.id === id) {
    throw new MemberChangeError(
      'too_few_members',
      `set ${id} is the only complete set: add a set of ${setSize} nodes first`,
    );
  }
  const version = before.version + 1;
  return {
    ...before,
    version,
    members: members.map((member) =>
      changing.includes(member) ? { ...member, state: to, sinceVersion: version } : member,
    ),
  };
}
