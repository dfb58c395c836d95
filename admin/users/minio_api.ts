import { z } from 'zod';
import { accountId } from '../../control/schema.ts';
import { named, text, type Routes } from '../http/route.ts';

const maxZipBytes = 4 * 1024 * 1024;

const effects = { created: z.array(text), replaced: z.array(text), unchanged: z.array(text) };
const namesByEffect = named('ImportedNames', effects);

export const minioUsers = {
  'POST /users/import/minio': {
    id: 'importMinioUsers',
    summary:
      "Creates the users, keys, groups and policies of MinIO's export, or none if one is refused. Those that exist and differ need overwrite.",
    body: z.strictObject({
      zip: text
        .max(4 * Math.ceil(maxZipBytes / 3))
        .describe("The file of 'mc admin cluster iam export' in base64, up to 4 MiB."),
      account_id: accountId.optional().describe('Default: the account of the caller.'),
      root_user: text
        .max(128)
        .optional()
        .describe("Name of MinIO's root user. Without it, its service accounts are left out."),
      overwrite: z.boolean().default(false),
      dry_run: z.boolean().default(false),
    }),
    maxBodyBytes: 1.5 * maxZipBytes,
    answer: named('MinioImport', {
      ...effects,
      account_id: text,
      groups: namesByEffect,
      policies: namesByEffect,
      skipped_keys: z.array(text).describe('Keys that are left out. The reasons are in differences.'),
      differences: z
        .array(
          named('MinioDifference', {
            kind: z.enum(['policy', 'group', 'user', 'key']),
            name: text,
            reason: text,
          }),
        )
        .describe("Everything that isn't carried over as it was, by its name in MinIO."),
      dry_run: z.boolean(),
      widened: z.array(text).describe('Each change that can give more access to something that exists.'),
      kept: z.array(text).describe('Each revocation that stays, although MinIO lacks it.'),
      warnings: z.array(text),
    }),
  },
} satisfies Routes;
