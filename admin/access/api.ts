import { z } from 'zod';
import { named, oneOf, text, type Json, type Routes } from '../http/route.ts';

const decider = named('AccessDecider', {
  kind: oneOf(['statement', 'grant', 'limit', 'rule']).describe(
    'limit: a limit of the caller leaves the request out.',
  ),
  source: text.describe('The policy, or a few words about the rule.'),
  statement: z.int().nullable().describe('The first statement of a policy has the number 1.'),
  sid: text.nullable(),
  line: z.int().nullable(),
});

const explanation = named('AccessExplanation', {
  decision: oneOf(['allowed', 'explicitDeny', 'implicitDeny']),
  reason: text,
  decided_by: decider.nullable(),
  principal: text.describe('ARN of the caller.'),
  resource: text.describe('ARN of the resource.'),
  missing_keys: z.array(text).describe('Condition keys that the decision has read and that had no value.'),
  notes: z.array(text),
});
export type Explanation = Json<typeof explanation>;

/** Reasons for access decisions. */
export const access = {
  'POST /access/explain': {
    id: 'explainAccess',
    summary: 'Decides a request without making it, and tells which statement of which policy decides.',
    body: z.strictObject({
      caller: text
        .min(1)
        .max(2048)
        .describe('Name of a user, role/NAME, the ARN of either, or the ID of an access key.'),
      account_id: text
        .min(1)
        .max(256)
        .optional()
        .describe('Account of the user or role. Default for a role: your own.'),
      action: text.regex(/^[\w-]+:\w+$/, 'expected one action, such as s3:GetObject').max(128),
      resource: text
        .min(1)
        .max(2048)
        .describe('An ARN, `*`, BUCKET or BUCKET/KEY. For a listing, KEY is the prefix.'),
      context: z.record(text, z.array(text)).optional().describe('Values of condition keys.'),
      draft: z
        .strictObject({
          kind: oneOf(['identity', 'bucket']),
          document: text.min(1),
          replaces: text
            .optional()
            .describe("The `source` of the caller's policy that an identity policy replaces."),
        })
        .meta({ id: 'AccessDraft' })
        .optional()
        .describe("A policy that isn't stored. It joins the caller's policies, or replaces the bucket's."),
    }),
    answer: explanation,
  },
  'POST /access/check': {
    id: 'checkMovedPolicies',
    summary:
      'Looks at up to 100 buckets for policies from MinIO that mc has edited wrongly. The first page also lists all kinds of policies with parts that never apply.',
    grants: ['s3:ListAllMyBuckets', 's3:GetBucketPolicy'],
    body: z.strictObject({
      mend: z.boolean().default(false).describe('Removes the statements. Needs s3:PutBucketPolicy.'),
      marker: text
        .regex(/^[\w.-]{1,255}$/, 'expected the name of a bucket')
        .optional()
        .describe('next_marker of the previous page.'),
    }),
    answer: named('MovedPolicyPage', {
      buckets: z.array(
        named('MovedPolicy', { bucket: text, statements: z.array(text).describe('Each as JSON.') }),
      ),
      next_marker: text.nullable(),
      idle_policies: z
        .array(
          named('IdlePolicy', {
            policy: text.describe('Names the policy and what it belongs to.'),
            opens_access: z.boolean().describe('Whether it denies less, or allows more, than it says.'),
            warnings: z.array(text),
          }),
        )
        .optional()
        .describe('Up to 200 that open access, and then up to 200 others.'),
      unlisted_policies: z.int().optional().describe('Number of further such policies.'),
    }),
  },
} satisfies Routes;

export type Draft = NonNullable<Json<(typeof access)['POST /access/explain']['body']>['draft']>;
