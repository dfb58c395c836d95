import { z } from 'zod';
import { limitFields, uploadFields } from '../buckets/api.ts';
import { named, oneOf, text, time, wholeNumber, type Json, type Routes } from '../http/route.ts';

const place = named('BucketPlace', {
  prefix: text.describe('Empty for the whole bucket.'),
  list: z.boolean(),
  read: z.boolean(),
  write: z.boolean(),
  delete: z.boolean().describe('Whether objects or their versions may be deleted.'),
});

const bucket = named('AccountBucket', {
  name: text,
  created: time,
  shared: z.boolean().describe('Whether another account owns the bucket.'),
  places: z.array(place).describe('Prefixes below which the caller may list, read or write objects.'),
  may_delete: z.boolean(),
  versioning: oneOf(['Off', 'Enabled', 'Suspended'])
    .nullable()
    .describe('Null with excluded prefixes, and like the next two fields without rights in the bucket.'),
  object_lock: z.boolean().nullable(),
  public: z
    .boolean()
    .nullable()
    .describe(
      "Whether the bucket's policy, its ACL or the config lets everybody in, and nothing blocks that.",
    ),
  public_prefixes: z
    .array(text)
    .describe('Prefixes below which anybody may read objects. More than these may be public.'),
  replicated: z.boolean().optional().describe('Present if the bucket has replication rules.'),
  migrating: z
    .boolean()
    .optional()
    .describe('Present while the bucket moves in. Its usage lacks what has not arrived.'),
  serves_directory: z.boolean(),
  usage: named('AccountBucketUsage', {
    bytes: z.int(),
    versions: z.int().describe('Objects and their old versions, without delete markers.'),
    ...uploadFields,
    ...limitFields,
  })
    .nullable()
    .describe('Null unless the caller may list the whole bucket, and for a served directory.'),
});

const page = named('AccountBucketPage', {
  buckets: z.array(bucket),
  may_create: z.boolean().describe("Whether the caller's policies allow s3:CreateBucket for some name."),
  next_marker: text.nullable().describe('A page may be short or empty and still have a next one.'),
});

export type BucketPlace = Json<typeof place>;
export type AccountBucket = Json<typeof bucket>;
export type AccountBucketPage = Json<typeof page>;

export const accountBuckets = {
  'GET /account/buckets': {
    id: 'listAccountBuckets',
    summary:
      'Lists the buckets that the caller can reach, with their usage and the prefixes that are open to it.',
    query: z.strictObject({
      marker: text.max(512).optional().describe('next_marker of the previous page.'),
      max_buckets: wholeNumber(1, 1000).default(1000),
    }),
    answer: page,
  },
  'GET /account/buckets/{bucket}': {
    id: 'getAccountBucket',
    summary: 'Describes one bucket that the caller can reach.',
    answer: bucket,
  },
} satisfies Routes;
