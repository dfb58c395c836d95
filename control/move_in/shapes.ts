import { z } from 'zod';
import { named, text, type Json } from '../schema.ts';

/** Settings that keep a bucket from moving if they can't be carried over, unless they are left out on request. */
export const optionalSettings = ['policy', 'encryption', 'public-access-block'] as const;

export const notes = z
  .array(text)
  .describe('Settings that are not carried over as they were, with the reason.');

export const plan = named('MigrationPlan', {
  bucket: text,
  outcome: z
    .enum(['ready', 'started', 'unchanged', 'refused'])
    .describe('ready: it would start. unchanged: it was started from this remote before.'),
  settings: z.array(text).describe('Names of the settings that are carried over.'),
  notes,
  obstacles: z.array(text).describe('Why it is refused.'),
});
export type MigrationPlan = Json<typeof plan>;

export const minioDisks = named('MinioDisks', {
  buckets: z.array(
    named('MinioDisksBucket', {
      bucket: text,
      stage: z.enum(['waiting', 'started', 'freeing', 'freed']).describe('waiting: it could not move in.'),
    }),
  ),
  frees_as_copied: z
    .boolean()
    .optional()
    .describe("Whether MinIO's files of each key are deleted once it is copied."),
  freed_bytes: z.int().optional().describe('Size of the versions that were freed in that way.'),
  warnings: z.array(text),
  steps: z
    .array(
      named('MinioDisksStep', {
        problem: text,
        remedy: text,
        before_freeing: z
          .boolean()
          .optional()
          .describe("Whether it should come before any of MinIO's files is deleted."),
      }),
    )
    .describe('What is left to do.'),
  notes: z.array(text).describe('Users, groups, policies and keys that are not carried over as they were.'),
});
export type MinioDisksView = Json<typeof minioDisks>;
