import { z } from 'zod';
import { erasureCode } from '../code/api.ts';
import { anyObject, named, outcome, text, time, wholeNumber, type Json, type Routes } from '../http/route.ts';
import { dialectName } from '../../control/dialect/shapes.ts';

export const databaseReplica = named('DatabaseReplica', {
  id: z.int(),
  role: z.enum(['leader', 'follower', 'candidate', 'learner', 'unknown']),
  up: z.boolean(),
  read_replica: z.boolean().optional(),
  write_obstacle: text.optional(),
});

export const shardNode = named('ShardNode', {
  id: z.int(),
  state: z.enum(['up', 'suspect', 'down', 'removed']),
  used_bytes: z.int().nullable(),
  free_bytes: z.int().nullable(),
  shards: z.int().nullable(),
  host: text,
  port: z.int(),
  weight: z.number(),
  membership: z.enum(['active', 'draining', 'drained', 'removing', 'removed']),
  set: z.int().optional(),
  zone: text.optional(),
  rack: text.optional(),
  protocol: text
    .optional()
    .describe(
      "Protocol of the answering gateway's connection to the node: `http3`, `tls`, `http2`, `webtransport/http3` or `webtransport/http2`.",
    ),
});
export type ShardNode = Json<typeof shardNode>;

const failedDisk = named('FailedDisk', {
  role: z.enum(['node', 'db']),
  id: z.int().describe('ID of the shard node or database replica that is out of service.'),
  host: text,
  path: text,
  state: z.enum(['missing', 'read-only', 'hanging', 'failing', 'opening']),
  reason: text,
});
export type FailedDisk = Json<typeof failedDisk>;

export const mayFail = named('MayFail', {
  nodes: z.int().describe('A lower bound, like the alternatives below. -1 if too much may have failed.'),
  hosts: z.int(),
  racks: z.int().optional(),
  zones: z.int().optional(),
  databases: z.int().optional().describe('Absent with PostgreSQL.'),
});
export type MayFailAnswer = Json<typeof mayFail>;

export const protection = named('Protection', {
  may_fail: mayFail.describe('What may fail now with all objects readable.'),
  may_fail_for_writes: mayFail.describe('What may fail now with writes going on.'),
  at_best: mayFail.describe('may_fail once everything is up and in place.'),
  less_protected_objects: z.int().describe('Objects that lack shards, or have too many in one domain.'),
  weaker_code: named('WeakerCode', {
    codes: z.array(erasureCode),
    objects: z.int().describe('Each part of a multipart object counts as one.'),
    bytes: z.int(),
    estimated: z.boolean().describe('True if the figures come from a sample, which can miss a few objects.'),
  })
    .optional()
    .describe(
      'What is stored with former codes that protect less. Absent once a recode has found none left.',
    ),
  nodes_with_losses: z.array(z.int()).describe('Nodes that lost shards, and count as failed until compared.'),
  unverified: z.array(text).describe('Checks that have not finished, one line each.'),
});
export type Protection = Json<typeof protection>;

export const rebalance = named('Rebalance', {
  active: z.boolean(),
  counting: z.boolean().optional(),
  stopped: z.boolean().optional().describe('True while an administrator has stopped it.'),
  objects_left: z.number(),
  bytes_left: z.number(),
  eta_s: z.number(),
  objects_moved: z.int(),
  bytes_moved: z.number(),
  waiting: z.int(),
  crowded: z.int().optional().describe('Objects with too many shards in one host, rack or zone.'),
  unchecked: z.boolean().optional().describe('True until all placements have been checked.'),
  full_nodes: z.array(z.int()).optional().describe('Full nodes for which repairs or moves wait.'),
});
export type Rebalance = Json<typeof rebalance>;

const nodeOrphans = named('NodeOrphans', { node: z.int(), orphans: z.int(), shards: z.int() });

const audit = named('Audit', {
  halted: z.boolean(),
  reason: text.optional(),
  finished: time.nullable(),
  orphans: z.int(),
  deleted: z.int(),
  asking: z.array(nodeOrphans).describe('Nodes whose orphans are deleted only after approval.'),
});

export const repair = named('Repair', {
  objects: z.int().describe('Number of objects with shards that are missing, or on nodes that are down.'),
  estimated: z.boolean().optional().describe('True if the figures come from a sample.'),
  bytes: z.number(),
  eta_s: z.number(),
  by_spare: z.array(z.int()).describe('Entry i counts those objects that can lose i more shards.'),
  reasons: z.array(text),
  comparing: z
    .array(text)
    .optional()
    .describe('Reasons why more objects may be affected than are known yet.'),
  rebalance: rebalance,
  audit: audit,
});
export type Repair = Json<typeof repair>;

const partition = named('Partition', {
  set: z.int().nullable(),
  share: z.number(),
  holders: z.array(z.int()),
});

const leavingNode = named('LeavingNode', { node: z.int(), why: text });

const transfer = named('Transfer', { from: z.int().nullable(), to: z.int(), shards: z.int() });

const moving = named('Moving', {
  position: z.number(),
  leaving: z.array(leavingNode),
  transfers: z.array(transfer),
});

const ring = named('Ring', {
  placement: z.enum(['ring', 'sets']),
  set_size: z.int().nullable(),
  members_version: z.int(),
  virtual_nodes: z.int(),
  exact: z.boolean().describe('False if the partitions are estimated from a sample.'),
  partition_count: z.int(),
  partitions: z.array(partition).describe('The largest partitions.'),
  moving: moving.nullable(),
});
export type Ring = Json<typeof ring>;

const erasureSet = named('ErasureSet', {
  id: z.int(),
  membership: z.enum(['active', 'incomplete', 'draining', 'drained']),
  health: z.enum(['ok', 'degraded', 'read_only', 'unavailable']),
  nodes: z.array(z.int()),
  up: z.int(),
  weight: z.number(),
  virtual_nodes: z.int(),
});

/** Fields that only a cluster has, and not in earlier versions. */
export const risks = z.object({
  failed_disks: z.array(failedDisk).optional(),
  protection: protection.nullish().describe('Null while the database does not answer.'),
  notes: z.array(text).optional().describe('Weaknesses of the layout, and harmless mistakes in policies.'),
});
export type Risks = Json<typeof risks>;

/** Fields that earlier versions lack. */
const judgement = {
  verdict: z
    .enum(['good', 'bad', 'unknown'])
    .optional()
    .describe('unknown: nothing is known to be wrong, but not everything could be checked.'),
  summary: text.optional().describe('One line: the disks that are online, what works, and what may fail.'),
};

const nodeList = named('NodeList', {
  nodes: z.array(shardNode),
  repair: repair.nullable().describe('Null while the database does not answer.'),
  sets: z.array(erasureSet).optional(),
  ...risks.shape,
  summary: judgement.summary,
});
export type NodeList = Json<typeof nodeList>;

const clusterState = named('Cluster', {
  cluster_id: text,
  db: z.array(databaseReplica),
  ...nodeList.omit({ summary: true }).shape,
  ring: ring.optional(),
});
export type Cluster = Json<typeof clusterState>;

const finding = named('Finding', {
  severity: z
    .enum(['error', 'warning', 'note'])
    .describe('error: requests fail. warning: they work, but the operator is needed. note: good to know.'),
  unknown: z.boolean().optional().describe('True for a warning that something could not be checked.'),
  problem: text,
  effect: text.optional().describe('What the problem means for the objects.'),
  remedy: text.optional().describe('Absent if problem says what to do.'),
  commands: z.array(text).describe('Arguments of s3d for the next step. They only show things.'),
  failed_disk: failedDisk.optional(),
});
export type Finding = Json<typeof finding>;

const suggestion = named('Suggestion', { problem: text, remedy: text });
export type Suggestion = Json<typeof suggestion>;

const metadataArchive = named('MetadataArchive', {
  kind: z.enum(['disks', 'external']),
  state: z
    .enum(['waiting', 'starting', 'current', 'behind', 'failing', 'yielded'])
    .describe(
      'waiting: it may not begin yet. starting: its first copy is under way. yielded: space is scarce.',
    ),
  lag_s: z
    .number()
    .nullable()
    .describe('Changes of this many seconds may be missing. Null if it has none yet.'),
  reason: text.optional().describe('Why it waits, or what keeps failing.'),
  bytes: z.int().optional().describe('Its size on the disks, without parity.'),
  spare: z.int().optional().describe('Number of disks that its weakest file can still lose.'),
});
export type MetadataArchive = Json<typeof metadataArchive>;

const disksMayFail = named('DisksMayFail', {
  without_stop: z.int().describe('With all objects readable.'),
  without_write_stop: z.int().describe('With writes going on too. -1 if they fail now.'),
  without_loss: z.int().describe('With all but the changes of the last seconds left for `s3d recover`.'),
  text: text.describe('The same in a line.'),
});
export type DisksMayFail = Json<typeof disksMayFail>;
const diskFailures = {
  disks_may_fail: disksMayFail
    .optional()
    .describe('Further disks that may fail at once. Absent unless it is known.'),
};

const findingList = named('FindingList', {
  ...judgement,
  ...diskFailures,
  findings: z.array(finding).describe('The gravest first. The store is healthy if all are notes.'),
  whole: z
    .boolean()
    .describe('Whether all disks, nodes and replicas serve, and all shards are verified to exist.'),
  may_fail: z
    .array(text)
    .describe(
      'Failures that are tolerated now, one line each. The first counts disks, that is file systems, if all are known.',
    ),
  archives: z
    .array(text)
    .optional()
    .describe('How far each archive of the metadata is behind, one line each.'),
});
export type FindingList = Json<typeof findingList>;

const dataDirectory = named('DataDirectory', {
  role: z.enum(['node', 'db', 'content', 'metadata', 'bucket']),
  id: z.int().optional().describe('ID of the shard node or database replica.'),
  bucket: text.optional().describe('Bucket that serves the directory.'),
  host: text,
  path: text,
  size_bytes: z.int().nullable().describe('Size of its file system.'),
  free_bytes: z.int().nullable(),
  version: text.optional().describe('Version of the process that last recorded the directory.'),
  started: time.optional().describe('Start of that process.'),
});
export type DataDirectory = Json<typeof dataDirectory>;

const capacity = named('Capacity', {
  raw_bytes: z.int().describe('Size of the file systems that hold content. A shared one counts once.'),
  raw_free_bytes: z.int().describe('Without the space of nodes that take no new shards.'),
  usable_bytes: z.int().describe('raw_bytes without the share of parity.'),
  usable_free_bytes: z.int().describe('Upper bound for new objects of the class STANDARD.'),
  uncounted: z.int().describe('Number of disks that are left out, because they do not answer.'),
});
export type Capacity = Json<typeof capacity>;

const diskList = named('DiskList', {
  directories: z
    .array(dataDirectory)
    .describe(
      'Lacks those of earlier versions, of processes that run only a database, and, without the metadata, of other processes.',
    ),
  capacity: capacity,
});
export type DiskList = Json<typeof diskList>;

const diskReplacement = named('DiskReplacement', {
  path: text.describe('Path of the disk, as the command disk replace takes it.'),
  marked: z.array(text).describe('Directories that got a mark. They are used within seconds.'),
  unchanged: z.array(text).describe('Directories that have a mark already.'),
  warnings: z.array(text),
});
export type DiskReplacement = Json<typeof diskReplacement>;

const diskChange = named('DiskChange', {
  host: text,
  path: text,
  node: z.int().optional().describe("ID of the disk's shard node. Absent if it has only a database replica."),
  port: z.int().optional().describe('Port of an added node, if other processes must reach it.'),
  warnings: z.array(text),
});
export type DiskChange = Json<typeof diskChange>;

const diskChangeList = named('DiskChangeList', {
  offers: z
    .array(named('DiskOffer', { node: z.int(), host: text, path: text }))
    .describe('Unused paths of [disks] offered, each with a node of the process that may add it.'),
  removals: z
    .array(named('DiskRemoval', { host: text, path: text, obstacle: text.optional() }))
    .describe('Disks that are being emptied, and are still open.'),
});
export type DiskChangeList = Json<typeof diskChangeList>;

const joinConfig = named('JoinConfig', { config: anyObject() });
export type JoinConfig = Json<typeof joinConfig>;

const id = z.int().min(0).max(65_535);
const address = { host: text.min(1).max(253), port: z.int().min(1).max(65_535) };
const domainName = text.max(253);
const accepted = {
  status: 202,
  answer: outcome,
  meaning: 'The change is stored. GET /nodes shows its progress.',
} as const;
const diskOfProcess = {
  node: id.describe("ID of any shard node of the disk's process."),
  path: text.min(2).max(900).describe('Absolute path at which the disk is mounted.'),
};
const changeById = { path: z.object({ id: wholeNumber(0, 65_535) }), ...accepted };

/** Databases, shard nodes, placement and repair. The filesystem backend has no routes that change nodes. */
export const cluster = {
  'GET /cluster': {
    id: 'getCluster',
    summary: 'Returns the state of databases, shard nodes, ring and repair.',
    answer: clusterState,
  },
  'GET /nodes': {
    id: 'listNodes',
    summary: 'Returns the state of shard nodes and repair.',
    answer: nodeList,
  },
  'GET /findings': {
    id: 'listFindings',
    summary: 'Returns what is wrong in the view of this gateway, and what to do about it.',
    answer: findingList,
  },
  'GET /disks': {
    id: 'listDisks',
    summary: 'Returns the directories that hold data, and the capacity of the store.',
    answer: diskList,
  },
  'POST /disks/replace': {
    id: 'replaceDisk',
    summary:
      'Puts the empty disk into service that was mounted in the place of a failed one. Deletes nothing.',
    body: z.strictObject({
      role: z.enum(['node', 'db']),
      id: id.describe('ID of a shard node or database replica on the failed disk.'),
      system_disk: z
        .boolean()
        .optional()
        .describe("Accepts a path on the system disk, although the host's other nodes have their own disks."),
    }),
    answer: diskReplacement,
  },
  'GET /disks/changes': {
    id: 'listDiskChanges',
    summary: 'Returns the disks that may be added, and those that are being removed.',
    answer: diskChangeList,
  },
  'POST /disks/add': {
    id: 'addDisk',
    summary: 'Adds a disk to a running process. Its path must have been offered on its host.',
    body: z.strictObject({
      ...diskOfProcess,
      system_disk: z
        .boolean()
        .optional()
        .describe('Accepts a path on the system disk, or on the disk of another node.'),
      port: address.port.optional(),
      weight: z.number().optional(),
      set: id.optional(),
      more: z
        .boolean()
        .optional()
        .describe('Another disk follows, for which the choice of the code waits a minute.'),
    }),
    answer: diskChange,
  },
  'POST /disks/remove': {
    id: 'removeDisk',
    summary: 'Moves the shards and the database replica off a disk, and then closes it.',
    body: z.strictObject(diskOfProcess),
    status: 202,
    answer: diskChange,
    meaning: 'The removal has begun. GET /disks/changes lists it until it has ended.',
  },
  'POST /nodes': {
    id: 'addNode',
    summary: 'Adds a shard node.',
    body: z.strictObject({
      id,
      ...address,
      weight: z.number().optional(),
      set: id.optional(),
      zone: domainName.min(1).optional(),
      rack: domainName.min(1).optional(),
    }),
    ...accepted,
  },
  'POST /nodes/{id}/drain': { id: 'drainNode', summary: 'Moves all shards off a node.', ...changeById },
  'POST /nodes/{id}/activate': {
    id: 'activateNode',
    summary: 'Lets a drained node take shards again.',
    ...changeById,
  },
  'POST /nodes/{id}/replace': {
    id: 'replaceNode',
    summary: 'Gives a node another address.',
    body: z.strictObject(address),
    ...changeById,
  },
  'POST /nodes/{id}/weight': {
    id: 'setNodeWeight',
    summary: "Changes a node's share of the shards.",
    body: z.strictObject({ weight: z.number() }),
    ...changeById,
  },
  'POST /nodes/{id}/locate': {
    id: 'locateNode',
    summary: "Sets the zone or rack of a node's host. An empty name removes it.",
    body: z
      .strictObject({ zone: domainName.optional(), rack: domainName.optional() })
      .refine(({ zone, rack }) => (zone ?? rack) !== undefined, {
        path: ['zone'],
        error: 'a zone or a rack expected',
      }),
    ...changeById,
  },
  'POST /nodes/balance': {
    id: 'balanceNodes',
    summary: 'Switches to balanced placement, and lets nodes of weight 1 weigh by capacity.',
    ...accepted,
  },
  'DELETE /nodes/{id}': { id: 'removeNode', summary: 'Removes a node for good.', ...changeById },
  'POST /sets/{id}/drain': {
    id: 'drainSet',
    summary: 'Moves all objects off an erasure set.',
    ...changeById,
  },
  'POST /sets/{id}/activate': {
    id: 'activateSet',
    summary: 'Lets a drained erasure set take objects again.',
    ...changeById,
  },
  'DELETE /sets/{id}': { id: 'removeSet', summary: 'Removes all nodes of an erasure set.', ...changeById },
  'POST /audit/resume': {
    id: 'resumeAudit',
    summary: 'Lets a halted audit delete orphans again.',
    ...accepted,
  },
  'POST /audit/approve': {
    id: 'approveAudit',
    summary: 'Approves the deletion of the orphans that the audit has reported.',
    ...accepted,
  },
  'POST /metadata/accept-older': {
    id: 'acceptOlderMetadata',
    summary: 'Serves metadata that is known to be outdated, and gives up the newer changes.',
    ...accepted,
  },
  'POST /metadata/accept-missing': {
    id: 'acceptMissingDisks',
    summary: 'Allows writes without the disks that were missing at the start.',
    ...accepted,
  },
  'GET /join': {
    id: 'join',
    summary: "Gives the cluster's config to a host that joins. Only over TLS.",
    security: [{ clusterSecret: [] }],
    answer: joinConfig,
  },
} satisfies Routes;

const readiness = named('Readiness', {
  status: z.enum(['ok', 'unavailable']),
  obstacles: z.array(text).optional(),
  warnings: z.array(text).optional(),
});
export type Readiness = Json<typeof readiness>;

export const disk = named('Disk', {
  name: text,
  free_bytes: z.int().nullable(),
  full: z.boolean(),
  size_bytes: z.int().optional().describe('Size of its file system, if that is known.'),
});
export type Disk = Json<typeof disk>;

const replicaLag = named('ReplicaLag', {
  id: z.int(),
  role: text,
  up: z.boolean(),
  lag_entries: z.int().nullable(),
});

/** Only administrators get the fields after those of `readiness`. */
const healthDetails = named('Health', {
  ...readiness.shape,
  writable: z.boolean().optional(),
  dialect: dialectName.optional().describe('Absent until this gateway has read it.'),
  write_obstacles: z.array(text).optional(),
  disks: z.array(disk).optional(),
  replication: z.array(replicaLag).optional(),
  nodes: z.array(shardNode).optional(),
  repair: repair.nullish(),
  ...risks.shape,
  recovery_files: z
    .enum(['none', 'incomplete', 'complete', 'unknown'])
    .optional()
    .describe("Whether the disks have a sealed copy of the config and the store's secret."),
  ...diskFailures,
  sleeping_disks: z
    .array(named('SleepingDisk', { name: text, path: text, checked_at: time }))
    .optional()
    .describe(
      'Only while the disks sleep: when each last took a synced write. A later failure shows when they wake.',
    ),
  archives: z.array(metadataArchive).optional(),
  suggestions: z
    .array(suggestion)
    .optional()
    .describe('What would make the store safer. They never change the verdict.'),
  unknown: z
    .array(text)
    .optional()
    .describe('What could not be read, one line each. Its fields are empty or null.'),
  ...judgement,
});
export type Health = Json<typeof healthDetails>;

const probe = {
  security: [],
  answer: readiness,
  otherAnswers: { 503: { description: 'Not ready.', content: readiness } },
};

/** Routes for load balancers and monitoring. */
export const health = {
  'GET /health': {
    id: 'getHealth',
    summary: 'Returns the readiness for reads, with details for administrators.',
    security: [{}, { basic: [] }, { sigv4: [] }],
    answer: healthDetails,
    otherAnswers: { 503: { description: 'Not ready.', content: healthDetails } },
  },
  'GET /health/live': {
    id: 'checkLive',
    summary: 'Succeeds if the process answers.',
    security: [],
    answer: readiness,
  },
  'GET /health/ready': { id: 'checkReady', summary: 'Succeeds if objects can be read.', ...probe },
  'GET /health/write': {
    id: 'checkWritable',
    summary:
      'Succeeds if objects can be stored. At a paired site, it also fails while clients should use the other one.',
    ...probe,
  },
  // The parameter isn't declared, because it would become the first argument of the generated `getMetrics(options)`.
  'GET /metrics': {
    id: 'getMetrics',
    summary:
      "Returns the metrics in Prometheus's text format. With ?deprecated=false, old names are left out.",
    security: [{ basic: [] }, { sigv4: [] }, { metricsToken: [] }],
    otherAnswers: {
      200: { description: 'Success.', content: { 'text/plain': { schema: { type: 'string' } } } },
    },
  },
} satisfies Routes;
