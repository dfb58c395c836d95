import {
  answer,
  anything,
  between,
  boolean,
  described,
  integer,
  json,
  list,
  map,
  nullable,
  number,
  object,
  oneOf,
  ref,
  text,
  time,
  type Subject,
} from '../http/notation.ts';

const nodeId = between(0, 65_535);
const setId = between(0, 65_535);
const address = { host: text, port: between(1, 65_535) };
const accepted = { 202: answer('Outcome', 'The change is stored. GET /nodes shows its progress.') };
const nodeChange = { path: { id: nodeId }, answers: accepted };
const setChange = { path: { id: setId }, answers: accepted };
/** Fields that only a cluster has. */
export const risks = {
  'failed_disks?': list(ref('FailedDisk')),
  'protection?': described(nullable(ref('Protection')), 'Null while the database does not answer.'),
  'notes?': described(list(text), 'Weaknesses of the layout.'),
};
const nodes = {
  nodes: list(ref('ShardNode')),
  repair: described(nullable(ref('Repair')), 'Null while the database does not answer.'),
  'sets?': list(ref('ErasureSet')),
  ...risks,
};

/** Databases, shard nodes, placement and repair. The filesystem backend has no routes that change nodes. */
export const cluster: Subject = {
  schemas: {
    Cluster: object({ cluster_id: text, db: list(ref('DatabaseReplica')), ...nodes, 'ring?': ref('Ring') }),
    NodeList: object(nodes),
    DatabaseReplica: object({
      id: integer,
      role: oneOf('leader', 'follower', 'candidate', 'learner', 'unknown'),
      up: boolean,
      'read_replica?': boolean,
      'write_obstacle?': text,
    }),
    ShardNode: object({
      id: integer,
      state: oneOf('up', 'suspect', 'down', 'removed'),
      used_bytes: nullable(integer),
      free_bytes: nullable(integer),
      shards: nullable(integer),
      host: text,
      port: integer,
      weight: number,
      membership: oneOf('active', 'draining', 'drained', 'removing', 'removed'),
      'set?': integer,
      'zone?': text,
      'rack?': text,
    }),
    FailedDisk: object({
      role: oneOf('node', 'db'),
      id: described(integer, 'ID of the shard node or database replica that is out of service.'),
      host: text,
      path: text,
      state: oneOf('missing', 'read-only', 'hanging', 'failing', 'opening'),
      reason: text,
    }),
    Protection: object({
      may_fail: described(ref('MayFail'), 'What may fail now with all objects readable.'),
      may_fail_for_writes: described(ref('MayFail'), 'What may fail now with writes going on.'),
      at_best: described(ref('MayFail'), 'may_fail once everything is up and in place.'),
      less_protected_objects: described(integer, 'Objects that lack shards, or have too many in one domain.'),
      nodes_with_losses: described(
        list(integer),
        'Nodes that lost shards, and count as failed until compared.',
      ),
      unverified: described(list(text), 'Checks that have not finished, one line each.'),
    }),
    MayFail: object({
      nodes: described(
        integer,
        'A lower bound, like the alternatives below. -1 if too much may have failed.',
      ),
      hosts: integer,
      'racks?': integer,
      'zones?': integer,
      'databases?': described(integer, 'Absent with PostgreSQL.'),
    }),
    Repair: object({
      objects: described(integer, 'Number of objects with missing shards.'),
      bytes: number,
      eta_s: number,
      by_spare: described(list(integer), 'Entry i counts those objects that can lose i more shards.'),
      reasons: list(text),
      'comparing?': described(list(text), 'Reasons why more objects may be affected than are known yet.'),
      rebalance: ref('Rebalance'),
      audit: ref('Audit'),
    }),
    Rebalance: object({
      active: boolean,
      'counting?': boolean,
      'stopped?': described(boolean, 'True while an administrator has stopped it.'),
      objects_left: number,
      bytes_left: number,
      eta_s: number,
      objects_moved: integer,
      bytes_moved: number,
      waiting: integer,
      'crowded?': described(integer, 'Objects with too many shards in one host, rack or zone.'),
      'unchecked?': described(boolean, 'True until all placements have been checked.'),
      'full_nodes?': described(list(integer), 'Full nodes for which repairs or moves wait.'),
    }),
    Audit: object({
      halted: boolean,
      'reason?': text,
      finished: nullable(time),
      orphans: integer,
      deleted: integer,
      asking: described(list(ref('NodeOrphans')), 'Nodes whose orphans are deleted only after approval.'),
    }),
    NodeOrphans: object({ node: integer, orphans: integer, shards: integer }),
    Ring: object({
      placement: oneOf('ring', 'sets'),
      set_size: nullable(integer),
      members_version: integer,
      virtual_nodes: integer,
      exact: described(boolean, 'False if the partitions are estimated from a sample.'),
      partition_count: integer,
      partitions: described(list(ref('Partition')), 'The largest partitions.'),
      moving: nullable(ref('Moving')),
    }),
    Partition: object({ set: nullable(integer), share: number, holders: list(integer) }),
    Moving: object({ position: number, leaving: list(ref('LeavingNode')), transfers: list(ref('Transfer')) }),
    LeavingNode: object({ node: integer, why: text }),
    Transfer: object({ from: nullable(integer), to: integer, shards: integer }),
    ErasureSet: object({
      id: integer,
      membership: oneOf('active', 'incomplete', 'draining', 'drained'),
      health: oneOf('ok', 'degraded', 'read_only', 'unavailable'),
      nodes: list(integer),
      up: integer,
      weight: number,
      virtual_nodes: integer,
    }),
    JoinConfig: object({ config: map(anything) }),
  },
  routes: {
    'GET /cluster': {
      id: 'getCluster',
      summary: 'Returns the state of databases, shard nodes, ring and repair.',
      answers: { 200: answer('Cluster') },
    },
    'GET /nodes': {
      id: 'listNodes',
      summary: 'Returns the state of shard nodes and repair.',
      answers: { 200: answer('NodeList') },
    },
    'POST /nodes': {
      id: 'addNode',
      summary: 'Adds a shard node.',
      body: json(
        object({ id: nodeId, ...address, 'weight?': number, 'set?': setId, 'zone?': text, 'rack?': text }),
      ),
      answers: accepted,
    },
    'POST /nodes/{id}/drain': { id: 'drainNode', summary: 'Moves all shards off a node.', ...nodeChange },
    'POST /nodes/{id}/activate': {
      id: 'activateNode',
      summary: 'Lets a drained node take shards again.',
      ...nodeChange,
    },
    'POST /nodes/{id}/replace': {
      id: 'replaceNode',
      summary: 'Gives a node another address.',
      body: json(object(address)),
      ...nodeChange,
    },
    'POST /nodes/{id}/weight': {
      id: 'setNodeWeight',
      summary: "Changes a node's share of the shards.",
      body: json(object({ weight: number })),
      ...nodeChange,
    },
    'POST /nodes/{id}/locate': {
      id: 'locateNode',
      summary: "Sets the zone or rack of a node's host. An empty name removes it.",
      body: json(object({ 'zone?': text, 'rack?': text })),
      ...nodeChange,
    },
    'POST /nodes/balance': {
      id: 'balanceNodes',
      summary: 'Switches to balanced placement, and lets nodes of weight 1 weigh by capacity.',
      answers: accepted,
    },
    'DELETE /nodes/{id}': { id: 'removeNode', summary: 'Removes a node for good.', ...nodeChange },
    'POST /sets/{id}/drain': {
      id: 'drainSet',
      summary: 'Moves all objects off an erasure set.',
      ...setChange,
    },
    'POST /sets/{id}/activate': {
      id: 'activateSet',
      summary: 'Lets a drained erasure set take objects again.',
      ...setChange,
    },
    'DELETE /sets/{id}': { id: 'removeSet', summary: 'Removes all nodes of an erasure set.', ...setChange },
    'POST /audit/resume': {
      id: 'resumeAudit',
      summary: 'Lets a halted audit delete orphans again.',
      answers: accepted,
    },
    'POST /audit/approve': {
      id: 'approveAudit',
      summary: 'Approves the deletion of the orphans that the audit has reported.',
      answers: accepted,
    },
    'GET /join': {
      id: 'join',
      summary: "Gives the cluster's config to a host that joins. Only over TLS.",
      security: [{ clusterSecret: [] }],
      answers: { 200: answer('JoinConfig') },
    },
  },
};
