import { expect, test } from 'vitest';
import { planCluster, planMachine } from './store_plan.ts';

const code = { data: 1, parity: 2 };

// `s3d server` plans its store again at each start, so existing stores depend on these IDs, ports and paths.
test('the members of a machine follow the order of its disks and its port', () => {
  expect(planMachine({ nodes: ['/a', '/b'], db: ['/b', '/c'] }, { code, port: 9000 })).toMatchObject({
    nodes: [
      { id: 0, port: 10_547, path: '/a/shards', require_mark: true },
      { id: 1, port: 10_548, path: '/b/shards', require_mark: true },
    ],
    db: [
      { id: 1, port: 9019, raft_port: 10_019, path: '/b/db', require_mark: true },
      { id: 2, port: 9038, raft_port: 10_038, path: '/c/db', require_mark: true },
    ],
  });
});

test('the members of a cluster are numbered host by host', () => {
  const disks = ['/x', '/y'];
  const { nodes, db } = planCluster({ hosts: ['a', 'b', 'c', 'd'], disks, code, voters: 3 }, () => ({
    ports: { db: 1, raft: 2, node: 10 },
    nodePaths: disks,
  }));
  expect([nodes.length, db.length]).toEqual([8, 3]);
  expect(nodes[3]).toEqual({ id: 3, host: 'b', port: 11, path: '/y' });
  expect(db[2]).toEqual({ id: 3, host: 'c', port: 1, raft_port: 2, path: 'db/node-3/' });
});
