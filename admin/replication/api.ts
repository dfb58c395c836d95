import { z } from 'zod';
import { named, outcome, text, type Json, type Routes } from '../http/route.ts';

const time = z.iso.datetime();

const kind = z
  .enum([
    'pending',
    'failed',
    'missing',
    'attributes',
    'content',
    'hidden',
    'extra',
    'newer',
    'unfit',
    'incoming',
    'deleted',
    'undeleted',
    'ambiguous',
  ])
  .describe(
    '`pending`, `failed`: in the queue. `missing`: only here. `attributes`: other tags or lock. `content`: other or unreadable bytes. ' +
      '`hidden`: current here, but not there. `extra`: only there. `newer`: current here, but a later version is only there. ' +
      '`unfit`: the destination hides or changes this key. `incoming`: in the queue of the other s3d. ' +
      '`deleted`: a client has deleted it on one side, and the other one only keeps its bytes. `undeleted`: the other side still has it in its place. ' +
      '`ambiguous`: paired sites have different current versions, and no record says which is right.',
  );

const result = named('ComparisonResult', {
  began_at: time,
  ended_at: time,
  compared: z.int().describe("Number of this store's versions."),
  sampled: z.int().describe('Number of those whose bytes were compared.'),
  differences: z.int(),
  waiting: z.int().describe('Versions and changes that were on their way. They are no differences.'),
  deleted: z.int().describe('Versions of the kind `deleted`. They are no differences.'),
  examples: z
    .array(named('ComparisonExample', { key: text, version_id: text, kind }))
    .describe('Up to ten of the differences.'),
});

const schedule = named('ScheduledComparison', {
  interval_seconds: z.number(),
  sample_share: z.number().describe('Share of the versions, from 0 to 1, whose bytes are compared.'),
  verdict: z
    .enum(['unknown', 'equal', 'different'])
    .describe(
      'The result of the last complete comparison. It is `unknown` until one with this destination has ended.',
    ),
  last: result.nullable(),
  is_running: z.boolean(),
  is_overdue: z.boolean().describe('Whether none has ended for two intervals.'),
  is_failing: z.boolean().describe('Whether the job has failed several times in a row.'),
  last_error: text.nullable(),
  last_error_at: time.nullable(),
});

const route = named('ReplicationRoute', {
  bucket: text,
  remote: text,
  destination: text.describe('Bucket at the remote.'),
  backlog: z.int().describe('Versions that wait, including the failed ones.'),
  backlog_bytes: z.int(),
  failed: z.int().describe('Versions that were refused. They are tried again slowly.'),
  oldest_age_seconds: z.int().describe('For how long the oldest entry has waited, or 0.'),
  is_estimate: z.boolean().describe('Whether the numbers come from a sample, because the queue is long.'),
  is_backfilling: z
    .boolean()
    .describe('Whether existing objects are still being queued, or looked for at the destination.'),
  is_unconfirmed: z.boolean().describe('Whether the destination may lack versions that count as sent.'),
  failures: z
    .array(named('ReplicationFailure', { key: text, version_id: text, error: text }))
    .describe('Up to ten of the failed versions.'),
  last_error: text.nullable().describe('Null if nothing waits, and the destination is confirmed.'),
  last_error_at: time.nullable(),
  last_success_at: time.nullable(),
  comparison: schedule.optional().describe('Only a paired bucket has scheduled comparisons.'),
});

const difference = named('ReplicationDifference', {
  destination: text,
  key: text,
  version_id: text,
  kind,
  is_queued: z.boolean().describe('Whether this call queued the version.'),
});

export type ReplicationRoute = Json<typeof route>;

/** Progress of bucket replication. The rules are set through S3. */
export const replication = {
  'GET /replication': {
    id: 'getReplicationStatus',
    summary: 'Returns what waits for each destination of each bucket with enabled replication rules.',
    query: z.strictObject({ bucket: text.min(1).max(255).optional().describe('Only this bucket.') }),
    answer: named('ReplicationStatus', { routes: z.array(route) }),
  },
  'POST /replication/{bucket}/retry': {
    id: 'retryReplication',
    summary: "Tries a bucket's waiting and failed versions again now.",
    answer: outcome,
  },
  'POST /replication/{bucket}/compare': {
    id: 'compareReplication',
    summary: "Compares one page of a bucket's versions with its destinations. It never deletes.",
    body: z.strictObject({
      mend: z.boolean().optional().describe('Queues what a destination lacks.'),
      force: z
        .boolean()
        .optional()
        .describe('Lets `mend` hide newer versions in a store that is no s3d, and send what is `deleted`.'),
      sample_share: z
        .number()
        .min(0)
        .max(1)
        .optional()
        .describe('Share of the versions whose bytes are compared. Default: 0.'),
      cursor: text.optional().describe('`next` of the previous page.'),
    }),
    maxBodyBytes: 64 * 1024,
    answer: named('ReplicationComparison', {
      compared: z.int().describe("Number of this store's versions on the page."),
      sampled: z
        .int()
        .optional()
        .describe('Number of those whose bytes were compared. Absent before release 0.16.'),
      differences: z.array(difference),
      next: text.nullable().describe('Null on the last page.'),
    }),
  },
} satisfies Routes;
