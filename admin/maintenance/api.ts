import { z } from 'zod';
import { erasureCode } from '../code/api.ts';
import { storedAmount } from '../buckets/api.ts';
import {
  databaseReplica,
  disk,
  mayFail,
  protection,
  rebalance,
  repair,
  risks,
  shardNode,
} from '../cluster/api.ts';
import { named, outcome, text, time, wholeNumber, type Json, type Routes } from '../http/route.ts';
import { dialectName } from '../../control/dialect/shapes.ts';

const storeDisk = named('StoreDisk', disk.shape);

const storeInfo = named('StoreInfo', {
  version: text.describe('Version of the gateway that answers, like uptime_s.'),
  uptime_s: z.int(),
  backend: z.enum(['filesystem', 'distributed']),
  cluster_id: text,
  dialect: dialectName.optional().describe('Absent until this gateway has read it.'),
  region: text,
  erasure_code: erasureCode.nullable(),
  nodes: z.array(shardNode),
  db: z.array(databaseReplica),
  postgres: z
    .boolean()
    .optional()
    .describe('True if the metadata is in PostgreSQL, for which db then stands.'),
  disks: z.array(storeDisk),
  usage: storedAmount.nullable(),
  repair: repair.nullable(),
  problems: z.array(text),
  ...risks.shape,
});
export type StoreInfo = Json<typeof storeInfo>;

const heal = named('Heal', {
  active: z.boolean(),
  comparison_left: z
    .number()
    .nullable()
    .describe('Share of the objects that are still to be compared with the nodes.'),
  last_comparison: time.nullable(),
  repair: repair,
  protection: protection.nullish(),
});
export type Heal = Json<typeof heal>;

const nodeScrub = named('NodeScrub', {
  id: z.int(),
  state: z.enum(['running', 'paused', 'idle', 'unreachable', 'unsupported']),
  started: time.nullable(),
  finished: time.nullable(),
  checked_bytes: z.int().nullable(),
  total_bytes: z.int().nullable(),
  damaged_ranges: z.int().nullable().describe('Damaged places that the current or last scrub found.'),
  damaged_shards: z.int().nullable().describe('Damaged shards that have not been rebuilt yet.'),
});

const scrub = named('Scrub', {
  paused: z.boolean(),
  bytes_per_s: z.number().describe('With an automatic rate: that of the fullest node while it has clients.'),
  automatic: z.boolean().optional().describe('Whether the rate follows the load of each disk.'),
  interval_s: z.number(),
  files: z
    .boolean()
    .optional()
    .describe(
      'True on the filesystem backend. Its folder is node 0, whose damaged shards are the listed files.',
    ),
  nodes: z.array(nodeScrub),
});
export type Scrub = Json<typeof scrub>;

const shardPlace = named('ShardPlace', {
  index: z.int(),
  node: z.int().nullable(),
  state: z.enum(['ok', 'present', 'missing', 'damaged', 'unreachable']),
  reason: text.optional(),
  host: text.optional(),
  zone: text.optional(),
  rack: text.optional(),
});

const partLayout = named('PartLayout', {
  number: z.int(),
  content_id: text,
  size: z.int(),
  stored_bytes: z.int(),
  encrypted: z.boolean(),
  compressed: z.boolean(),
  storage: z.enum(['shards', 'inline', 'file', 'remote']),
  remote: named('RemoteObject', { name: text, bucket: text, key: text }).optional(),
  state: z.enum(['ok', 'unchecked', 'degraded', 'unreadable', 'missing', 'damaged']),
  erasure_code: erasureCode.optional(),
  may_lose: z.int().optional().describe('Further shards that may be lost. Negative if too few are left.'),
  shards: z.array(shardPlace).optional(),
  may_fail: mayFail.optional(),
  crowded: z
    .boolean()
    .optional()
    .describe('Whether a host, rack or zone has more of the shards than is necessary.'),
});
export type PartLayout = Json<typeof partLayout>;

const objectLayout = named('ObjectLayout', {
  bucket: text,
  key: text,
  version_id: text,
  size: z.int(),
  modified: time,
  storage_class: text,
  part_count: z.int(),
  parts: z.array(partLayout),
  next_part: z.int().nullable().describe('from_part of the next page; null on the last one.'),
});
export type ObjectLayout = Json<typeof objectLayout>;

const scrubbing = {
  status: 202,
  answer: scrub,
  meaning: 'The order is stored, and the nodes that answer have it.',
} as const;
const rebalancing = { status: 202, answer: outcome, meaning: 'The order is stored.' } as const;

/** Overview, background work and the place of objects. The filesystem backend answers 501 for repair and rebalancing. */
export const maintenance = {
  'GET /info': { id: 'getInfo', summary: 'Returns an overview of the store.', answer: storeInfo },
  'GET /heal': { id: 'getHeal', summary: 'Returns the state of repair.', answer: heal },
  'POST /heal/start': {
    id: 'startHeal',
    summary: 'Compares all objects with the nodes, and rebuilds the shards that are missing.',
    status: 202,
    answer: named('HealStart', {
      skipped_nodes: z
        .array(z.int())
        .describe('Nodes that are not up. They are compared when they are back.'),
    }),
  },
  'GET /scrub': { id: 'getScrub', summary: 'Returns the state of the scrub on each node.', answer: scrub },
  'POST /scrub/start': {
    id: 'startScrub',
    summary: 'Ends a pause, and starts a scrub on the nodes that have none under way.',
    ...scrubbing,
  },
  'POST /scrub/pause': { id: 'pauseScrub', summary: 'Pauses scrubbing on all nodes.', ...scrubbing },
  'POST /scrub/resume': { id: 'resumeScrub', summary: 'Ends a pause of scrubbing.', ...scrubbing },
  'GET /rebalance': { id: 'getRebalance', summary: 'Returns the state of rebalancing.', answer: rebalance },
  'POST /rebalance/start': { id: 'startRebalance', summary: 'Lets rebalancing go on.', ...rebalancing },
  'POST /rebalance/stop': {
    id: 'stopRebalance',
    summary: 'Stops rebalancing. Repair goes on.',
    ...rebalancing,
  },
  'GET /buckets/{bucket}/inspect': {
    id: 'inspectObject',
    summary: 'Returns where up to 100 parts of an object are stored, and reads them to find damage.',
    grants: ['s3:ListBucket'],
    query: z.strictObject({
      key: z.string('expected the key of an object'),
      version_id: text.optional(),
      from_part: wholeNumber(1, 10_000).default(1),
      quick: z
        .enum(['true', 'false'], 'expected true or false')
        .default('false')
        .describe('With true, nothing is read.'),
    }),
    answer: objectLayout,
  },
} satisfies Routes;
