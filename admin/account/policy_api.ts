import { z } from 'zod';
import { named, oneOf, text, type Json, type Routes } from '../http/route.ts';

const finding = named('PolicyFinding', {
  severity: oneOf(['error', 'warning']).describe('A policy with an error would be refused.'),
  line: z.int().describe('The first line has the number 1.'),
  message: text,
});
export type PolicyFinding = Json<typeof finding>;

const policyDraft = z
  .strictObject({
    kind: oneOf(['identity', 'session', 'trust', 'bucket']),
    document: text.describe('The policy, as text.'),
    bucket: text.min(1).max(255).optional().describe("The policy's bucket, which need not exist."),
  })
  .refine(({ kind, bucket }) => kind !== 'bucket' || bucket !== undefined, {
    path: ['bucket'],
    error: 'a bucket policy needs the name of its bucket',
  });
export type PolicyDraft = Json<typeof policyDraft>;

const policyCheck = named('PolicyCheck', {
  findings: z.array(finding).describe('At most one error for each statement, and 50 findings in all.'),
});
export type PolicyCheck = Json<typeof policyCheck>;

export const policies = {
  'POST /account/policies/check': {
    id: 'checkPolicy',
    summary: 'Finds the mistakes in a policy, with their lines. It stores nothing, and needs no rights.',
    body: policyDraft,
    answer: policyCheck,
  },
} satisfies Routes;
