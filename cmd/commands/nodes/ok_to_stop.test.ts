import { expect, test } from 'vitest';
import type { Repair, ShardNode } from '../../../admin/cluster/api.ts';
import { databaseReasons, nodeReasons } from './ok_to_stop.ts';

const up = { state: 'up', membership: 'active' };
const healed = { objects: 0, rebalance: {} };

test.each([
  [{}, {}, {}, []],
  [{}, { state: 'suspect' }, {}, ['node 1 is suspect']],
  [{}, { state: 'down', membership: 'drained' }, {}, []],
  [{}, {}, { objects: 2 }, ['2 objects are short of shards']],
  [{}, {}, { comparing: ['node 1 was away'] }, ['still being checked']],
  [{}, {}, { rebalance: { crowded: 1 } }, ['or moved']],
  [{}, {}, null, ['unknown']],
  [{}, { shards: null }, {}, ['node 1 did not report']],
  [{ state: 'down' }, {}, null, ['unknown']],
  [{ state: 'down' }, {}, { objects: 2 }, []],
  [{ membership: 'removed' }, { state: 'down' }, {}, []],
])('the node %j, beside %j and with the repair %j, is held by %j', (own, other, repair, reasons) => {
  const nodes = [own, other].map((node, id) => ({ id, ...up, ...node }) as ShardNode);
  expect(nodeReasons(0, { nodes, repair: repair && ({ ...healed, ...repair } as Repair) })).toEqual(
    reasons.map((reason) => expect.stringContaining(reason) as string),
  );
});

const follower = { role: 'follower', leader_id: 3, commit_index: 5000, last_index: 5000 } as const;

test.each([
  [{}, { last_index: 4990 }, []],
  [{}, 'refused', ['db 2 does not answer']],
  [{}, { role: 'learner' }, ['db 2 is learner']],
  [{}, { leader_id: null }, ['db 2 has no leader']],
  [{}, { commit_index: 10, last_index: 10 }, ['db 2 is 4990 entries behind']],
  [{ read_replicas: [2] }, 'refused', []],
  [{ role: 'failed' }, 'refused', []],
] as const)('the database %j, beside %j, is held by %j', (own, other, reasons) => {
  const replicas = [own, other, { role: 'leader' } as const].map(
    (one, index) => [index + 1, typeof one === 'string' ? one : { ...follower, ...one }] as const,
  );
  expect(databaseReasons(1, new Map(replicas))).toEqual(reasons);
});

test('there is no verdict on what is unknown or silent', () => {
  expect(() => nodeReasons(7, { nodes: [], repair: null })).toThrow('there is no node 7');
  expect(() => databaseReasons(7, new Map())).toThrow('there is no db 7');
  expect(() => databaseReasons(1, new Map([[1, 'refused']]))).toThrow('db 1 does not answer');
});
