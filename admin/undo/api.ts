import { z } from 'zod';
import { named, outcome, text, time, wholeNumber, type Json, type Routes } from '../http/route.ts';

const counts = named('UndoCounts', {
  restored: z.int().describe('Deleted objects that come back.'),
  reverted: z.int().describe('Overwritten objects that get their former content.'),
  retagged: z.int().describe('Objects that get their former tags.'),
  removed: z.int().describe('Objects that an earlier undo has brought back, and that go again.'),
  versions: z.int().describe('Versions and delete markers that come back in a versioned bucket.'),
  failed: z.int().describe("Objects that can't come back."),
});

const job = named('UndoJob', {
  bucket: text,
  prefix: text,
  exact: z.boolean(),
  to: time,
  target: text.describe('The bucket that is changed.'),
  started: time,
  state: z
    .enum(['running', 'done', 'incomplete', 'cancelled'])
    .describe('incomplete: it has ended, but some objects could not come back.'),
  counts,
  problems: z.array(text).describe('The first failures.'),
  waiting: text.nullable().describe("Why a running job doesn't advance."),
});

const window = named('UndoWindow', {
  bucket: text,
  id: text.describe('Tells apart the buckets that have had this name.'),
  deleted: time.nullable().describe('When the bucket itself was deleted.'),
  window_s: z.number().describe('0 if the bucket keeps nothing.'),
  default: z.boolean().describe('Whether the window is `[gc] delay`, and yields when disks are full.'),
  back_to: time.nullable().describe('The earliest moment to which the bucket can go back now.'),
  kept_versions: z.int(),
  kept_bytes: z.int().describe('Their size. Content that several share counts for each.'),
  estimated: z.boolean().describe('Whether these two are from an earlier count, or from a part.'),
  job: job.nullable().describe('The last undo.'),
});

const keptVersion = named('KeptVersion', {
  key: text,
  version_id: text,
  size: z.int(),
  last_modified: time,
  ended: time.describe('An undo to a millisecond before this time brings it back.'),
  overwritten: z.boolean(),
});

const moment = {
  prefix: text.optional(),
  exact: z.boolean().optional().describe('Whether the prefix is one key.'),
  to: time.optional().describe('The moment. Give this or `ago_s`.'),
  ago_s: z
    .number()
    .min(0)
    .max(1e9)
    .optional()
    .describe("The moment in seconds before the gateway's present time."),
  take_back: z
    .boolean()
    .optional()
    .describe('Also delete the objects that an undo has brought back since the moment.'),
  into: text.optional().describe('A new or empty bucket that gets a copy of the moment.'),
};

const preview = named('UndoPreview', {
  to: time,
  counts,
  creates_bucket: z.boolean(),
  examples: z.array(named('UndoChange', { key: text, change: text })),
  problems: z.array(text),
  notes: z.array(text),
  younger: time
    .nullable()
    .describe(
      'When the newest object was written that came after the moment, and has been deleted or overwritten too.',
    ),
  next: text.nullable().describe('The value of `after` for the rest. The counts of all pages add up.'),
});

export type UndoCounts = Json<typeof counts>;
export type DescribedUndoJob = Json<typeof job>;
export type DescribedWindow = Json<typeof window>;
export type DescribedKeptVersion = Json<typeof keptVersion>;
export type DescribedPreview = Json<typeof preview>;

export type Moment = z.infer<z.ZodObject<typeof moment>>;

/** The deleted and overwritten objects, in the buckets of all accounts. */
export const undo = {
  'GET /undo': {
    id: 'getUndoStatus',
    summary: 'Lists the undo windows of up to 1,000 buckets, also of deleted ones.',
    query: z.strictObject({ bucket: text.optional() }),
    answer: named('UndoStatus', {
      enabled: z.boolean(),
      default_window_s: z.number(),
      buckets: z.array(window),
      truncated: z.boolean(),
    }),
  },
  'POST /undo/enable': {
    id: 'enableUndo',
    summary:
      "Turns on undo, renames and copies without bytes in a store that was made before release 0.23. Earlier releases can't run it afterwards.",
    answer: outcome,
  },
  'PUT /undo/buckets/{bucket}/window': {
    id: 'setUndoWindow',
    summary: 'Sets how long a bucket keeps what is deleted or overwritten. What is older is gone for good.',
    body: z.strictObject({
      window_s: z.number().nullable().describe('0 keeps nothing; null is the default.'),
      deleted: z
        .boolean()
        .optional()
        .describe('Set it for the deleted buckets with this name, instead of the present one.'),
    }),
    answer: outcome,
  },
  'GET /undo/buckets/{bucket}/kept': {
    id: 'listKeptVersions',
    summary: 'Lists deleted and overwritten objects by key. A page can be empty without being the last.',
    query: z.strictObject({
      id: text.optional(),
      prefix: text.default(''),
      after: text.optional(),
      limit: wholeNumber(1, 1000).default(1000),
    }),
    answer: named('KeptVersionList', { versions: z.array(keptVersion), next: text.nullable() }),
  },
  'POST /undo/buckets/{bucket}/preview': {
    id: 'previewUndo',
    summary: 'Says what an undo would change.',
    body: z.strictObject({ ...moment, after: text.optional() }),
    answer: preview,
  },
  'POST /undo/buckets/{bucket}/job': {
    id: 'startUndo',
    summary:
      'Begins to bring back what has been deleted or overwritten since a moment, and the bucket itself.',
    body: z.strictObject(moment),
    status: 202,
    answer: job,
  },
  'GET /undo/buckets/{bucket}/job': {
    id: 'getUndoJob',
    summary: "Returns the bucket's last undo.",
    answer: named('LastUndo', { job: job.nullable() }),
  },
  'DELETE /undo/buckets/{bucket}/job': {
    id: 'cancelUndo',
    summary: 'Stops a running undo. What it has changed stays.',
    answer: outcome,
  },
  'POST /undo/buckets/{bucket}/erase': {
    id: 'eraseKey',
    summary: 'Deletes all versions of a key for good, also those that are kept. A lock refuses it.',
    body: z.strictObject({ key: text }),
    answer: named('ErasedKey', {
      versions: z.int().describe('Versions that were in the bucket.'),
      kept_versions: z.int(),
      copies: z
        .array(named('RemainingCopy', { bucket: text, key: text }))
        .describe('Objects, present or kept, that share bytes with it.'),
      more_copies: z.boolean().describe('Whether there may be copies that are not listed.'),
      replicated: z.boolean().describe('Whether other stores may have it.'),
    }),
  },
} satisfies Routes;
