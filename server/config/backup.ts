import { z } from 'zod';
import { durationFrom } from './units.ts';

const name = z.string().min(1);

/** Schema of `[backup]`. */
export const backupSchema = z
  .strictObject({
    path: name
      .refine((path) => !path.includes('://'), 'expected a folder; for another store, give remote and bucket')
      .optional()
      .describe('Folder for the backups, which must exist'),
    remote: name.optional().describe('Remote for the backups, instead of `path`'),
    bucket: name.optional().describe('Bucket at that remote'),
    prefix: z.string().max(200).default('').describe('Start of the keys in that bucket'),
    interval: durationFrom('1m', '30d').default(86_400_000).describe('Time between two backups'),
    keep: z.int().min(1).max(400).default(7).describe('Number of verified backups that are kept'),
  })
  .refine(
    ({ path, remote }) => (path === undefined) !== (remote === undefined),
    'expected either path or remote',
  )
  .refine(
    ({ remote, bucket }) => (remote === undefined) === (bucket === undefined),
    'expected both remote and bucket',
  )
  .refine(({ remote, prefix }) => remote !== undefined || prefix === '', 'prefix needs a remote')
  .optional();
