import { expect, test } from 'vitest';
import { removalState } from './nodes.ts';

test.each([
  [{ objects_left: 0, waiting: 0 }, /uploads.*45 minutes/],
  [{ objects_left: 2, waiting: 2 }, /2 objects.*\[gc\] delay/],
  [{ objects_left: 2, waiting: 2, full_nodes: [3] }, /room on node 3/],
  [{ objects_left: 3, waiting: 2, eta_s: 9 }, /^3 objects left, 9 s$/],
])('a removal at %j says what it waits for', (rebalance, text) => {
  const list = { nodes: [{ id: 1, membership: 'removing' }], repair: { rebalance } };
  expect(removalState(1, list as never).text).toMatch(text);
});
