import { z } from 'zod';
import type { Content } from '../http/model.ts';
import { named, outcome, text, time, wholeNumber, type Json, type Routes } from '../http/route.ts';

const nextMarker = text.nullable().describe('Marker of the next page; null on the last one.');

const bucket = named('Bucket', {
  name: text,
  created: time,
  owner: text.describe('ID of the account.'),
  owner_name: text,
});
export type Bucket = Json<typeof bucket>;

const objectSummary = named('ObjectSummary', {
  key: text,
  size: z.int(),
  etag: text,
  modified: time,
  storage_class: text,
});

const objectPage = named('ObjectPage', {
  objects: z.array(objectSummary),
  prefixes: z.array(text),
  next_marker: nextMarker,
});
export type ObjectPage = Json<typeof objectPage>;

const storedObject = named('StoredObject', { etag: text, size: z.int() });
export type StoredObject = Json<typeof storedObject>;

const marker = text
  .optional()
  .describe('Name after which the page starts: next_marker of the previous page.');
const limit = z.int().min(0).optional();
const conditions = { 'If-Match': text.optional(), 'If-None-Match': text.optional() };
const readHeaders = z.object({
  Range: text.optional().describe('One range, such as bytes=0-99, bytes=100- or bytes=-100.'),
  'If-Range': text.optional().describe('ETag or date. If the object has changed, the range is ignored.'),
  ...conditions,
  'If-Modified-Since': text.optional(),
  'If-Unmodified-Since': text.optional(),
});

const bytes: Content = { '*/*': { schema: { type: 'string', format: 'binary' } } };
const header = { schema: { type: 'string' } } as const;
const validators = { ETag: header, 'Last-Modified': header };
const whole = {
  description: 'The whole object.',
  headers: { ...validators, 'Content-Length': { schema: { type: 'integer' } } },
} as const;
const part = { description: 'The range.', headers: { ...whole.headers, 'Content-Range': header } };
const unchanged = { description: 'The object has not changed.', headers: validators };

const countUploads = z.boolean().describe('Whether the parts of unfinished uploads count for max_bytes.');
/** Fields for the parts of unfinished uploads, which no other figure includes. */
export const uploadFields = {
  upload_bytes: z.int().describe('Bytes in the parts of unfinished uploads.'),
  upload_parts: z.int(),
};
export const limitFields = {
  max_bytes: z.int().nullable(),
  max_objects: z.int().nullable(),
  count_uploads: countUploads,
};

/** Buckets, their quotas and their objects. */
export const objects = {
  'GET /buckets': {
    id: 'listBuckets',
    summary: 'Lists the buckets of all accounts, or of one.',
    grants: ['s3:ListAllMyBuckets'],
    query: z.object({
      owner: text.min(1, 'expected the ID of an account').optional().describe('ID of an account.'),
      prefix: text.optional(),
      marker,
      max_buckets: wholeNumber(1, 10_000).default(10_000),
    }),
    answer: named('BucketPage', { buckets: z.array(bucket), next_marker: nextMarker }),
  },
  'POST /buckets': {
    id: 'createBucket',
    summary: 'Creates a bucket.',
    query: z.object({
      name: text,
      owner: text.optional().describe("ID or email address of an account. Default: the caller's."),
    }),
    refusal: 'expected ?name=BUCKET',
    status: 201,
    answer: bucket,
  },
  'GET /buckets/{bucket}/quota': {
    id: 'getQuota',
    summary: 'Returns the limits of a bucket and how much it stores.',
    answer: named('Quota', {
      bucket: text,
      ...limitFields,
      used_bytes: z.int(),
      used_objects: z.int(),
      ...uploadFields,
    }),
  },
  'PUT /buckets/{bucket}/quota': {
    id: 'setQuota',
    summary: 'Replaces the limits of a bucket. At least one is needed.',
    body: z
      .strictObject({ max_bytes: limit, max_objects: limit, count_uploads: countUploads.optional() })
      .refine(
        (body) => (body.max_bytes ?? body.max_objects) !== undefined,
        'expected max_bytes, max_objects or both',
      )
      .refine(
        (body) => body.count_uploads !== true || body.max_bytes !== undefined,
        'count_uploads needs max_bytes',
      ),
    answer: outcome,
  },
  'DELETE /buckets/{bucket}/quota': {
    id: 'deleteQuota',
    summary: 'Removes the limits of a bucket.',
    answer: outcome,
  },
  'POST /buckets/{bucket}/tag-index/reset': {
    id: 'resetTagIndex',
    summary: "Makes the next listing by tag rebuild the bucket's tag index.",
    answer: outcome,
  },
  'GET /objects/{bucket}': {
    id: 'listObjects',
    summary: 'Lists one page of objects in a bucket.',
    query: z.strictObject({
      prefix: text.optional(),
      delimiter: text.optional().describe('Groups the keys that contain it after the prefix.'),
      marker,
      max_keys: wholeNumber(1, 1000).optional(),
      tag: text
        .optional()
        .describe('Only objects with this tag, as KEY=VALUE. Put a backslash before an = in the key.'),
    }),
    answer: objectPage,
  },
  'POST /objects/{bucket}/{key}': {
    id: 'putObject',
    summary: 'Stores an object.',
    query: z.object({ tag: z.array(text).optional().describe('Up to ten tags, each as KEY=VALUE.') }),
    headers: z.object({ ...conditions, 'Content-MD5': text.optional() }),
    upload: bytes,
    status: 201,
    answer: storedObject,
  },
  'GET /objects/{bucket}/{key}': {
    id: 'getObject',
    summary: 'Reads an object or a range of it.',
    headers: readHeaders,
    otherAnswers: { 200: { ...whole, content: bytes }, 206: { ...part, content: bytes }, 304: unchanged },
  },
  'HEAD /objects/{bucket}/{key}': {
    id: 'headObject',
    summary: 'Returns the headers of an object.',
    headers: readHeaders,
    otherAnswers: { 200: whole, 206: part, 304: unchanged },
  },
  'DELETE /objects/{bucket}/{key}': {
    id: 'deleteObject',
    summary: 'Deletes an object, or adds a delete marker in a bucket with versioning.',
    headers: z.object({ 'If-Match': text.optional() }),
    otherAnswers: { 204: { description: 'The object is deleted or did not exist.' } },
  },
} satisfies Routes;

export const storedAmount = named('StoredAmount', { bytes: z.int(), versions: z.int() });
export type StoredAmount = Json<typeof storedAmount>;

const bucketUsage = named('BucketUsage', {
  bucket: text,
  bytes: z.int(),
  versions: z.int(),
  ...uploadFields,
});

const bucketDetails = named('BucketDetails', {
  ...bucket.shape,
  owner: text,
  region: text,
  public: z.boolean().describe('Whether the config makes it public.'),
  versioning: text.nullable(),
  settings: z.array(text).describe('Names of the settings that it has.'),
  ...limitFields,
  serves_directory: z.boolean(),
  usage: storedAmount.nullable(),
  ...uploadFields,
});
export type BucketDetails = Json<typeof bucketDetails>;

const folderUsage = named('FolderUsage', {
  prefix: text.describe('A folder below the prefix, or the prefix itself for what is in no folder.'),
  objects: z.int(),
  bytes: z.int(),
  old_versions: z.int(),
  old_bytes: z.int(),
  delete_markers: z.int(),
});
/** Not read-only, because both sides add to it. */
export type FolderCounts = z.input<typeof folderUsage>;

const unfinishedUpload = named('UnfinishedUpload', {
  key: text,
  upload_id: text,
  initiator: text,
  started: time,
  last_active: time,
  idle_s: z.int(),
  parts: z.int(),
  bytes: z.int(),
});
export type UnfinishedUpload = Json<typeof unfinishedUpload>;

const uploadPage = named('UploadPage', { uploads: z.array(unfinishedUpload), next_marker: nextMarker });
export type UploadPage = Json<typeof uploadPage>;

const page = {
  prefix: text.default(''),
  marker: text.optional().describe('next_marker of the previous page.'),
};

/**
 * What buckets hold. Routes that show object keys set a subject, which puts them into the audit log. They are bound by
 * the policy of the caller's key, but not by that of a bucket: its owner can't lock the operator out.
 */
export const usage = {
  'GET /usage': {
    id: 'listUsage',
    summary: 'Returns about how much each bucket holds.',
    answer: named('UsageList', {
      buckets: z.array(bucketUsage),
      served_directories: z
        .array(text)
        .describe('Buckets that serve a directory. Their usage is not counted.'),
    }),
  },
  'GET /buckets/{bucket}': {
    id: 'getBucket',
    summary: 'Returns the owner, settings and usage of a bucket.',
    answer: bucketDetails,
  },
  'GET /buckets/{bucket}/usage': {
    id: 'countFolders',
    summary: 'Counts one page of versions by folder. A folder can be on several pages; add them up.',
    grants: ['s3:ListBucket'],
    query: z.strictObject({ ...page, max_versions: wholeNumber(1, 10_000).default(10_000) }),
    answer: named('FolderPage', { folders: z.array(folderUsage), next_marker: nextMarker }),
  },
  'GET /buckets/{bucket}/uploads': {
    id: 'listUploads',
    summary: 'Lists up to 100 unfinished multipart uploads.',
    grants: ['s3:ListBucketMultipartUploads'],
    query: z.strictObject(page),
    answer: uploadPage,
  },
  'POST /buckets/{bucket}/uploads/clean': {
    id: 'cleanUploads',
    summary: 'Looks at up to 100 uploads, and aborts those that have been idle for long enough.',
    grants: ['s3:ListBucketMultipartUploads', 's3:AbortMultipartUpload'],
    body: z.strictObject({
      older_than_s: z.number().min(1),
      prefix: text.optional(),
      marker: page.marker,
      dry_run: z.boolean().default(false),
    }),
    answer: uploadPage,
    meaning: 'The uploads that were aborted, or would be.',
  },
} satisfies Routes;
