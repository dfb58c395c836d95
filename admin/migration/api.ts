import { z } from 'zod';
import { minioDisks, notes, optionalSettings, plan } from '../../control/move_in/shapes.ts';
import { lifecyclePreview } from '../account/lifecycle_api.ts';
import { named, oneOf, outcome, text, time, type Json, type Routes } from '../http/route.ts';

export type { MigrationPlan, MinioDisksView } from '../../control/move_in/shapes.ts';

export type OptionalSetting = (typeof optionalSettings)[number];

const migration = named('Migration', {
  bucket: text,
  remote: text,
  state: z
    .enum(['copying', 'copied', 'verifying', 'verified', 'different', 'finished'])
    .describe('copied: verify it next. verified: it can be finished. different: see the report.'),
  paused: z.boolean(),
  started: time,
  versions: z.int().describe('Versions and delete markers that have arrived.'),
  bytes: z.int(),
  total_versions: z.int().nullable().describe('Null, like total_bytes, until the source has been counted.'),
  total_bytes: z.int().nullable(),
  seconds_left: z
    .int()
    .nullable()
    .describe(
      'Estimate for the copying of this bucket alone. Buckets take turns, so their times add up. Null if it is not known.',
    ),
  bytes_per_second: z
    .int()
    .nullable()
    .describe(
      "Recent rate of the copying during this bucket's turns, so rates don't add up. Null if it is not known.",
    ),
  checked: z.int().describe('Versions that the last verification has compared.'),
  problems: z.int().describe('Number of entries in the report.'),
  error: text.nullable().describe('Why it does not advance. It keeps trying.'),
  has_lifecycle: z.boolean().describe('Whether lifecycle rules of the source wait for the finish.'),
  notes,
});
export type Migration = Json<typeof migration>;

const marker = text.max(4096).optional().describe('next_marker of the previous answer.');
/** Whoever may create a bucket may steer its migration. */
const grants = ['s3:CreateBucket'];

/** Moving buckets in from another store. */
export const migrations = {
  'POST /migrations': {
    id: 'startMigrations',
    summary:
      'Creates buckets of a remote here, with their settings, and starts to copy them. It can be repeated.',
    grants,
    body: z.strictObject({
      remote: text,
      buckets: z.array(text).min(1).max(1000).optional().describe('Default: all that the remote lists.'),
      account_id: text.optional().describe("Owner of the buckets. Default: the caller's account."),
      without: z.array(oneOf(optionalSettings)).optional().describe('Settings to leave out.'),
      continues: z
        .boolean()
        .optional()
        .describe(
          'Continues a cancelled or finished migration into a bucket that is not empty. Deleted objects can return.',
        ),
      dry_run: z.boolean().optional().describe('Only shows what would happen.'),
    }),
    answer: named('MigrationStart', { account_id: text, buckets: z.array(plan) }),
  },
  'GET /migrations': {
    id: 'listMigrations',
    summary: 'Lists the migrations, also the finished ones.',
    grants: ['s3:ListAllMyBuckets'],
    answer: named('MigrationList', {
      migrations: z.array(migration),
      minio_disks: minioDisks
        .optional()
        .describe("Present from a move in from MinIO's disks until they are freed."),
    }),
  },
  'POST /migrations/free': {
    id: 'freeMinioDisks',
    summary:
      "Deletes a bucket's files on MinIO's disks, after it has checked the copies. Repeat it until it is done.",
    grants: ['s3:DeleteBucket'],
    body: z.strictObject({
      bucket: text.nullable().describe("Null for MinIO's system folder, which goes after the last bucket."),
      accept_losses: z
        .boolean()
        .optional()
        .describe(
          'Deletes the system folder even with users, keys, groups or policies that were not imported.',
        ),
    }),
    answer: named('MinioDisksFreeing', {
      done: z.boolean(),
      progress: text.nullable().describe('What is being done.'),
    }),
  },
  'POST /migrations/free-as-copied': {
    id: 'freeMinioDisksAsCopied',
    summary:
      "Has MinIO's files of each key deleted once its copy is checked, and the rest after the finish. It can't be taken back.",
    grants: ['s3:DeleteBucket'],
    body: z.strictObject({
      accept_losses: z
        .boolean()
        .optional()
        .describe('After a restore of older metadata, does without the keys that were freed since.'),
    }),
    answer: outcome,
  },
  'GET /migrations/{bucket}/report': {
    id: 'getMigrationReport',
    summary: 'Lists a page of the versions that could not be carried over, or that differ.',
    grants: ['s3:ListBucket'],
    query: z.strictObject({ marker }),
    answer: named('MigrationReport', {
      problems: z.array(named('MigrationProblem', { key: text, version_id: text.nullable(), message: text })),
      next_marker: text.nullable(),
    }),
  },
  'GET /migrations/{bucket}/compare': {
    id: 'compareMigration',
    summary: 'Compares a page of the versions that have arrived with the source, also after the finish.',
    grants: ['s3:ListBucket'],
    query: z.strictObject({ marker }),
    answer: named('MigrationComparison', {
      compared: z.int(),
      differences: z.array(
        named('MigrationDifference', {
          key: text,
          version_id: text,
          kind: z.enum(['different', 'unknown']).describe('unknown: the source does not return the version.'),
          message: text,
        }),
      ),
      next_marker: text.nullable(),
    }),
  },
  'POST /migrations/{bucket}/pause': {
    id: 'pauseMigration',
    summary: 'Pauses the copying. Clients still reach all objects.',
    grants,
    answer: migration,
  },
  'POST /migrations/{bucket}/resume': {
    id: 'resumeMigration',
    summary: 'Ends the pause.',
    grants,
    answer: migration,
  },
  'POST /migrations/{bucket}/verify': {
    id: 'verifyMigration',
    summary: 'Starts to compare the bucket with its source.',
    grants,
    answer: migration,
  },
  'GET /migrations/{bucket}/lifecycle-preview': {
    id: 'previewMigrationLifecycle',
    summary: 'Takes one step of previewLifecycle with the rules that wait for the finish.',
    grants: ['s3:ListBucket'],
    query: z.strictObject({ marker }),
    answer: lifecyclePreview['POST /account/buckets/{bucket}/lifecycle-preview'].answer,
  },
  'POST /migrations/{bucket}/finish': {
    id: 'finishMigration',
    summary: 'Stops using the source. It is refused until a verification is clean.',
    grants,
    body: z.strictObject({
      lifecycle: oneOf(['start', 'drop'])
        .optional()
        .describe('What becomes of the lifecycle rules of the source. Required if there are any.'),
      accept_losses: z
        .boolean()
        .optional()
        .describe('Does without the versions that the last verification has reported.'),
    }),
    answer: migration,
  },
  'DELETE /migrations/{bucket}': {
    id: 'cancelMigration',
    summary: 'Gives up a migration. The bucket keeps what has arrived and what clients wrote.',
    grants: ['s3:DeleteBucket'],
    answer: outcome,
  },
} satisfies Routes;
