import { expect, test } from 'vitest';
import { nextMove, nextRemoval, type MoveView, type Place, type SeenReplica } from './move_rules.ts';

/** `xa1` is disk 1 of host a in zone x. */
const place = (name: string): Place => ({ zone: name[0], host: name[1], disk: name });
const dead = { state: 'down', troubleMs: 1000 } as const;

/** Returns the disk that gets a replica. The first replica is as `first` says. */
function chosen(
  { has, free }: { readonly has: string; readonly free: string },
  first: Partial<SeenReplica>,
  policy: Partial<MoveView['policy']> = {},
): string | undefined {
  const replicas = has.split(' ').map((name, slot): SeenReplica => ({
    ...{ slot, incarnation: `${slot}`, place: place(name), troubleMs: 0 },
    ...{ isVoter: true, state: 'current', hasFailedDisk: false, isOwn: false },
    ...(slot === 0 && first),
  }));
  const view = {
    ...{ replicas, record: { retired: [], leaving: [] }, freeSlot: 9, stalledMs: 0 },
    policy: {
      movesDead: true,
      replicas: 0,
      failedMs: 10,
      silentMs: 100,
      headStartMs: 5,
      giveUpMs: 50,
      ...policy,
    },
  };
  const names = free.split(' ');
  const move = nextMove(
    view,
    names.map((name, node) => ({ node, place: place(name), isOffered: true })),
  );
  return move && names[move.node];
}

test.each([
  ['xa1 xa2 xa3', 'xa1 xa2 xa4', 'xa4'],
  ['xa1 xb1 xc1', 'xb2 xd1', 'xd1'],
  ['xa1 xb1 xc1', 'xb2 xc2', undefined],
  ['xa1 yb1 zc1', 'yd1 xe1', 'xe1'],
  ['xa1 yb1 zc1', 'yd1 ze1', undefined],
  ['xa1 xb1 yc1 yd1 ze1', 'yf1 zg1', 'zg1'],
])('the first of %s is dead, and of %s it moves to %s', (has, free, expected) => {
  expect(chosen({ has, free }, dead)).toBe(expected);
});

test.each([
  [{ hasFailedDisk: true, isOwn: true }, 10],
  [{ hasFailedDisk: true }, 15],
  [{}, 105],
])('a replica with %j waits for %i', (first, troubleMs) => {
  const disks = { has: 'xa1 xa2 xa3', free: 'xa4' };
  expect(chosen(disks, { ...dead, ...first, troubleMs: troubleMs - 1 })).toBeUndefined();
  expect(chosen(disks, { ...dead, ...first, troubleMs })).toBe('xa4');
  expect(chosen(disks, { ...dead, ...first }, { movesDead: false })).toBeUndefined();
});

test.each([
  ['xa1 xa2 xa3', 'xa4', undefined],
  ['xa1 xa2 xa3', 'xa4 xa5', 'xa4'],
  ['xa1 xb1 xc1', 'xa2 xd1 xe1', 'xd1'],
  ['xa1 yb1 zc1', 'xd1 xe1', undefined],
  ['xa1 yb1 zc1 xd1', 'xe1 yf1', 'yf1'],
  ['xa1 xa2 xa3 xa4 xa5', 'xa6 xa7', undefined],
])('%s grow to five, and of %s take %s', (has, free, expected) => {
  expect(chosen({ has, free }, {}, { replicas: 5 })).toBe(expected);
  expect(chosen({ has, free }, { state: 'down' }, { replicas: 5 })).toBeUndefined();
});

const voter = (slot: number): SeenReplica => ({
  ...{ slot, incarnation: `${slot}`, place: place(`xa${slot}`), troubleMs: 0 },
  ...{ isVoter: true, state: 'current', hasFailedDisk: false, isOwn: false },
});

test('a retired voter that works stays while another slot is between two directories', () => {
  const view = {
    replicas: [1, 3, 5].map(voter),
    record: { retired: [1], leaving: [], move: { slot: 4, from: 4, former: '4', node: 2 } },
  } as unknown as MoveView;
  expect(nextRemoval(view)).toBeUndefined();
  expect(nextRemoval({ ...view, replicas: [{ ...voter(1), ...dead }, voter(3), voter(5)] })).toBe(1);
  expect(nextRemoval({ ...view, record: { retired: [1], leaving: [] } })).toBe(1);
});

test('a replica on a failed disk takes a new slot while a retired voter works', () => {
  const replicas = [voter(1), { ...voter(2), ...dead, hasFailedDisk: true, isOwn: true }, voter(3), voter(4)];
  const slotWith = (retired: number[]) => {
    const policy = { movesDead: true, failedMs: 10 };
    const view = { replicas, record: { retired, leaving: [] }, freeSlot: 9, policy } as unknown as MoveView;
    return nextMove(view, [{ node: 7, place: place('xa7'), isOffered: true }])?.slot;
  };
  expect([slotWith([]), slotWith([1])]).toEqual([2, 9]);
});

test.each([
  ['xa1 xa2 xa3', 'xa4 xb1', undefined],
  ['xa1 xa2 xa3', 'xa4 xb1 xc1', 'xb1'],
  ['xa1 xa2 xb1', 'xa3 xb2 xc1', 'xc1'],
  ['xa1 xb1 xc1', 'xa2 xd1', undefined],
  ['xa1 xa2 xb1 xb2 xc1', 'xc2', undefined],
])('after growth, the replicas %s spread over %s to %s', (has, free, target) => {
  expect(chosen({ has, free }, {}, { spreads: true })).toBe(target);
  expect(chosen({ has, free }, {})).toBeUndefined();
  expect(chosen({ has, free }, { state: 'down' }, { spreads: true })).toBeUndefined();
});
