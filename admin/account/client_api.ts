import { z } from 'zod';
import { named, oneOf, text, type Json, type Routes } from '../http/route.ts';
import { users } from '../users/api.ts';

const clientTrust = named('ClientTrust', {
  authority: text.optional().describe("The CA's certificate as PEM. Absent without TLS, or for a public CA."),
  names_host: z.boolean().describe("False if the S3 listener's certificate isn't valid for this host."),
});
export type ClientTrust = Json<typeof clientTrust>;

const heldPolicy = named('HeldPolicy', {
  source: text,
  policy: users['POST /users/{name}/policy'].body.shape.policy,
  document: text.optional().describe('An IAM policy document in place of policy.'),
});
export type HeldPolicy = Json<typeof heldPolicy>;

const ownRights = named('OwnRights', {
  policies: z.array(heldPolicy).optional().describe('Absent for a key or a token with a policy of its own.'),
  limits: z
    .array(
      named('RightsLimit', { kind: z.enum(['key', 'boundary', 'session']), policies: z.array(heldPolicy) }),
    )
    .describe('Each limit must allow a request too.'),
});
export type OwnRights = Json<typeof ownRights>;

/** Routes that help to set up a client. They tell only about the caller and about public facts, so they need no right. */
export const clients = {
  'GET /account/prefix-policy': {
    id: 'getPrefixPolicy',
    summary: 'Returns the policy that gives access to one bucket or one of its folders. It changes nothing.',
    query: z.strictObject({
      bucket: text,
      prefix: text.max(1024).optional(),
      access: oneOf(['read', 'write', 'upload']).describe(
        'write includes read and delete; upload has neither.',
      ),
    }),
    answer: named('PrefixPolicy', { document: text }),
  },
  'GET /account/trust': {
    id: 'getClientTrust',
    summary: 'Says what a client must trust when it connects to the S3 listener by a name or an address.',
    query: z.strictObject({ host: text.regex(/^[\w.:-]{1,255}$/, 'expected a name or an IP address') }),
    answer: clientTrust,
  },
  'GET /account/rights': {
    id: 'getOwnRights',
    summary: "Returns the caller's own policies and limits.",
    answer: ownRights,
  },
} satisfies Routes;
