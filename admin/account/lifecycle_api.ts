import { z } from 'zod';
import { named, text, type Json, type Routes } from '../http/route.ts';

const effect = named('LifecycleEffect', {
  count: z.int(),
  bytes: z.int(),
  examples: z.array(text).describe('Up to five object keys.'),
});

const preview = named('LifecyclePreview', {
  examined: z.int().describe('Number of versions and uploads that this step has read.'),
  deleted: effect,
  hidden: effect,
  markers: effect,
  uploads: effect,
  locked: effect,
  moved: effect.optional(),
  next_marker: text.nullable().describe('Null after the last step.'),
});
export type LifecyclePreview = Json<typeof preview>;

export const lifecyclePreview = {
  'POST /account/buckets/{bucket}/lifecycle-preview': {
    id: 'previewLifecycle',
    summary: 'Takes one step of counting what lifecycle rules would delete now, and changes nothing.',
    meaning:
      'The effects in this step; add up those of all steps. deleted: versions that are deleted permanently. hidden: current ' +
      'versions that get a delete marker. markers: delete markers that are removed. uploads: unfinished uploads that are ' +
      'aborted, without their bytes. locked: versions that are due, but that object lock keeps. ' +
      'moved: versions that get another storage class.',
    body: z.strictObject({
      configuration: text
        .max(1024 * 1024)
        .describe(
          'XML as for PutBucketLifecycleConfiguration. For its prefixes you need s3:ListBucketVersions, ' +
            's3:ListBucketMultipartUploads if a rule aborts uploads, and the right to read tags if a rule has tags.',
        ),
      marker: text.max(4096).optional().describe('next_marker of the previous step.'),
    }),
    maxBodyBytes: 2 * 1024 * 1024,
    answer: preview,
  },
} satisfies Routes;
