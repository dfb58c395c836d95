import { z } from 'zod';
import { applied } from '../../control/apply/shapes.ts';
import { anyObject, type Routes } from '../http/route.ts';

export type { Applied, Change, ChangedField } from '../../control/apply/shapes.ts';

export const apply = {
  'POST /apply': {
    id: 'applyDeclaration',
    summary: 'Makes buckets, users, groups, roles, policies and keys as a declaration says.',
    body: z.strictObject({
      declaration: anyObject().describe(
        'The content of a file of s3d admin apply, with documents and secrets in place of files and variables.',
      ),
      dry_run: z.boolean().default(false),
      prune: z.boolean().default(false).describe('Removes the leftovers.'),
    }),
    maxBodyBytes: 4 * 1024 * 1024,
    answer: applied,
    meaning: 'The changes. If failure is present, only those with done were made.',
  },
} satisfies Routes;
