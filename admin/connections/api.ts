import { z } from 'zod';
import { anyObject, named, oneOf, outcome, text, type Json, type Routes } from '../http/route.ts';

const kind = oneOf(['notifications', 'oidc', 'ldap']).describe('Name of the table in a config file.');
const path = z.object({ kind, name: text.describe('For LDAP always `ldap`.') });
const table = anyObject<Readonly<Record<string, unknown>>>();

const connection = named('Connection', {
  kind,
  name: text,
  source: z.enum(['file', 'runtime']),
  table: table.describe('Its keys, as in a config file. Secrets are replaced by `[withheld]`.'),
  problem: text.nullable().describe('Reason why this gateway ignores it.'),
  warnings: z
    .array(text)
    .optional()
    .describe("Policies and groups that its rules name, but that don't exist."),
});

export type Connection = Json<typeof connection>;
export type ConnectionName = Pick<Connection, 'kind' | 'name'>;

/** Other services that the gateways contact: destinations of events, and providers of logins. */
export const connections = {
  'GET /connections': {
    id: 'listConnections',
    summary:
      "Lists the event destinations and login providers of this gateway's file, and those added at run time.",
    answer: named('ConnectionList', { connections: z.array(connection) }),
  },
  'PUT /connections/{kind}/{name}': {
    id: 'setConnection',
    summary: 'Adds or replaces an event destination or a login provider for all gateways.',
    path,
    query: z.object({
      strict: z
        .boolean()
        .default(false)
        .describe('Refuses a provider that has warnings, with `CheckFailed`.'),
    }),
    body: table.describe(
      'Keys as in a config file. `[withheld]` keeps a secret, unless the address changes.',
    ),
    answer: named('ConnectionOutcome', {
      ...outcome.shape,
      warnings: z.array(text).describe("Reasons why people can't sign in through this provider."),
    }),
  },
  'DELETE /connections/{kind}/{name}': {
    id: 'deleteConnection',
    summary: 'Removes an event destination or a login provider that was added at run time.',
    path,
    answer: outcome,
  },
} satisfies Routes;
