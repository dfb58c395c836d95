import { expect, test } from 'vitest';
import type { Status } from '../raft/types.ts';
import { allowsCopies, RowChanges } from '../tables/row_changes.ts';
import { CopyPermit } from './copy_permit.ts';

const three = { voters: [1n, 2n, 3n], learners: [], removed: [] };
const leader = { role: 'leader', term: 5, configuration: three } as const;

/** Returns three replicas, each with its own view of the memory, of which the first leads. */
function openProcess() {
  const changes = new RowChanges();
  const open = (id: bigint): CopyPermit => new CopyPermit(new RowChanges(changes.memory), id);
  const [first, second, third] = [open(1n), open(2n), open(3n)];
  const isOn = (): boolean => allowsCopies(changes.epoch);
  second.follow({ ...leader, role: 'follower' });
  expect(isOn()).toBe(false);
  first.follow(leader);
  third.follow({ ...leader, role: 'follower' });
  expect(isOn()).toBe(true);
  return { changes, open, first, second, third, isOn };
}

test.each<[string, Partial<Status>]>([
  ['adds an outside learner', { configuration: { ...three, learners: [4n] } }],
  ['has an outside voter', { configuration: { ...three, voters: [1n, 2n, 4n] } }],
  ['has lost its quorum', { role: 'follower' }],
])('copies are forbidden when the leader %s, and old ones stay so', (_, change) => {
  const { changes, first, isOn } = openProcess();
  const before = changes.epoch;
  first.follow({ ...leader, ...change });
  expect(isOn()).toBe(false);
  first.follow(leader);
  expect(isOn()).toBe(true);
  expect(changes.epoch).not.toBe(before);
});

test('copies are forbidden during a restore', () => {
  const { first, isOn } = openProcess();
  first.follow(leader, { refusesReads: true });
  expect(isOn()).toBe(false);
});

test('a leader that has missed an election decides nothing', () => {
  const { first, second, isOn } = openProcess();
  second.follow({ ...leader, role: 'follower', term: 6 });
  first.follow(leader);
  expect(isOn()).toBe(false);
  second.follow({ ...leader, term: 6 });
  first.follow({ ...leader, role: 'follower' });
  expect(isOn()).toBe(true);
});

test('a replica that was closed may run elsewhere until it is opened here again', () => {
  const { changes, open, first, third, isOn } = openProcess();
  third.leave();
  expect(isOn()).toBe(false);
  first.follow(leader);
  expect(isOn()).toBe(false);
  const again = open(3n);
  third.leave();
  first.follow(leader);
  expect(isOn()).toBe(true);

  // The leader's thread has seen all replicas, and goes on only after one has left.
  changes.forbidCopies();
  const seen = changes.epoch;
  again.leave();
  changes.allowCopies(seen);
  expect(isOn()).toBe(false);
});
