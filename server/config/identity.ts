/** Keys of the config for sign-in through OIDC and LDAP. docs/use/sign-in.md explains them. */
import { z } from 'zod';
import { isLoopback } from './network.ts';

const text = z.string().min(1);
const texts = z.array(text).max(100);

function isUrlOf(protocols: RegExp): (value: string) => boolean {
  return (value) => {
    const url = URL.parse(value);
    return (
      url !== null && protocols.test(url.protocol) && url.host !== '' && url.username + url.password === ''
    );
  };
}

const httpUrl = z.string().refine(isUrlOf(/^https?:$/), 'expected an https URL without user and password');
const accountId = text.describe('Account in which these people work');
const caFile = text
  .optional()
  .describe('CA of the server, or a folder `CAs` that adds to the default: those of Node.js');

const rights = {
  policies: texts.default([]).describe('Names of managed policies'),
  groups: texts.default([]).describe('Names of IAM groups'),
  admin: z.boolean().default(false).describe('Make them administrators of the whole store'),
};

function givesRights(rule: { policies: string[]; groups: string[]; admin: boolean }): boolean {
  return rule.admin || rule.policies.length + rule.groups.length > 0;
}
const noRights = 'expected policies, groups or admin = true';

/** Schema of `[[oidc]]`. */
export const oidcSchema = z
  .array(
    z.strictObject({
      name: z
        .string()
        .regex(/^(?!ldap$)[a-z0-9_-]{1,32}$/, 'expected up to 32 of a-z, 0-9, - and _, but not "ldap"')
        .describe('Name in logs and in the identities of its people'),
      label: text.optional().describe('Name on the login page. Default: `name`'),
      issuer: httpUrl.describe('Exact value of `iss` in its tokens'),
      account_id: accountId,
      client_id: text.optional().describe('Client for the console, and an accepted audience'),
      client_secret: text.optional().describe('Its secret. A public client has none'),
      client_secret_file: text.optional().describe('File with the secret'),
      client_secret_env: text.optional().describe('Environment variable with the secret'),
      scopes: texts
        .default(['profile', 'email'])
        .describe('Scopes that the console asks for, beside `openid`'),
      audiences: texts.default([]).describe('Further accepted values of `aud`'),
      name_claim: text.optional().describe('Readable name. Default: `preferred_username`, `email` or `sub`'),
      policy_claim: text.optional().describe('Claim with names of managed policies'),
      groups_claim: text.optional().describe('Claim with names of IAM groups'),
      context_claims: texts
        .default(['preferred_username', 'email', 'groups'])
        .describe('Claims that policies see as `jwt:NAME`, beside `sub`, `iss` and `aud`'),
      ca_file: caFile,
      token_file: text.optional().describe('Bearer token for `issuer` and `jwks_url`'),
      jwks_url: httpUrl.optional().describe('Address of the keys. Default: by discovery'),
      jwks_file: text.optional().describe('File with the keys'),
      allow_http: z.boolean().default(false).describe('Accept plain HTTP to other hosts than loopback'),
      minio: z
        .boolean()
        .optional()
        .describe(
          '[Act as MinIO](minio-services.md#openid). `issuer` is then the address of the discovery document',
        ),
      role_policies: texts
        .min(1)
        .optional()
        .describe("With `minio`: policies of all who name MinIO's ARN of this client's role"),
      userinfo: z.boolean().optional().describe('With `minio`: also use the claims of the userinfo endpoint'),
      redirect_uri: httpUrl
        .optional()
        .describe('With `minio`: where browsers come back. Default: `/oauth_callback` of the console'),
      rules: z
        .array(
          z
            .strictObject({
              claim: text
                .default('groups')
                .describe('Name of a claim, or a path such as `realm_access.roles`'),
              value: text.describe('One of its values. A `*` at the end matches any rest'),
              ...rights,
            })
            .refine(givesRights, noRights),
        )
        .max(1000)
        .default([]),
    }),
  )
  .max(32)
  .default([]);

/** Schema of `[ldap]`. */
export const ldapSchema = z
  .strictObject({
    url: z
      .string()
      .refine(isUrlOf(/^ldaps?:$/), 'expected a URL such as "ldaps://ldap.example.com"')
      .describe('`ldaps://HOST[:PORT]`, or `ldap://HOST[:PORT]` for StartTLS'),
    label: text.default('LDAP').describe('Name on the login page'),
    account_id: accountId,
    ca_file: caFile,
    start_tls: z.boolean().default(true).describe('With `false`, `ldap://` sends passwords unencrypted'),
    tls_skip_verify: z
      .boolean()
      .optional()
      .describe('Accept any certificate, so that anybody on the way can read passwords'),
    minio: z
      .boolean()
      .optional()
      .describe('[Act as MinIO](minio-services.md#ldap), with the policies that mc attaches to DNs'),
    bind_dn: text.optional().describe('Entry that looks people up. Default: anonymous'),
    bind_password: text.optional().describe('Its password'),
    bind_password_file: text.optional().describe('File with the password'),
    bind_password_env: text.optional().describe('Environment variable with the password'),
    user_base: text.describe('DN below which people are'),
    user_filter: z
      .string()
      .regex(/^\(.*\)$/, 'expected a filter in parentheses')
      .includes('{username}', 'expected a filter with {username}')
      .default('(uid={username})')
      .describe('Finds the one entry of `{username}`'),
    name_attribute: text.default('uid').describe('Attribute with the user name'),
    group_base: text.optional().describe('DN below which groups are. Default: no groups'),
    group_filter: z
      .string()
      .regex(/^\(.*\)$/, 'expected a filter in parentheses')
      .regex(/\{(?:dn|username)\}/, 'expected a filter with {dn} or {username}')
      .default('(member={dn})')
      .describe('Finds the groups of `{dn}` or `{username}`'),
    rules: z
      .array(
        z
          .strictObject({
            dn: text.describe('DN of a group or a person, or `*` for all people'),
            ...rights,
          })
          .refine(givesRights, noRights),
      )
      .max(1000)
      .default([]),
  })
  .optional();

/** Reports the settings of providers that don't fit together. */
export function checkProviders(
  { oidc, ldap }: { readonly oidc: z.output<typeof oidcSchema>; readonly ldap?: z.output<typeof ldapSchema> },
  report: (key: string, text: string) => void,
): void {
  for (const [at, table] of oidc.entries()) {
    const key = `oidc[${at}]`;
    if (oidc.findIndex(({ name }) => name === table.name) < at)
      report('oidc', `name '${table.name}' is given twice`);
    const secrets = countGiven(table.client_secret, table.client_secret_file, table.client_secret_env);
    if (secrets > 1) report(key, 'keep one of client_secret, client_secret_file and client_secret_env');
    if (secrets > 0 && table.client_id === undefined) report(key, 'a client secret needs client_id');
    if (countGiven(table.jwks_url, table.jwks_file) > 1) report(key, 'keep one of jwks_url and jwks_file');
    if (table.minio !== true && (table.role_policies ?? table.userinfo ?? table.redirect_uri) !== undefined)
      report(key, 'role_policies, userinfo and redirect_uri need minio = true');
    if (
      table.minio === true &&
      (table.client_id === undefined || table.rules.length + countGiven(table.groups_claim) > 0)
    )
      report(key, 'minio = true needs client_id, and goes with neither rules nor groups_claim');
    const hasMapping = table.rules.length + countGiven(table.policy_claim, table.groups_claim) > 0;
    if (hasMapping && table.client_id === undefined && table.audiences.length === 0)
      report(key, 'no token would be accepted; give client_id or audiences');
    for (const name of ['issuer', 'jwks_url'] as const) {
      const url = URL.parse(table[name] ?? '');
      if (url?.protocol === 'http:' && !table.allow_http && !isLoopback(url.hostname.replace(/^\[|\]$/g, '')))
        report(
          `${key}.${name}`,
          'anybody on the way could forge logins; use https, or set allow_http = true',
        );
    }
  }
  if (ldap === undefined) return;
  const passwords = countGiven(ldap.bind_password, ldap.bind_password_file, ldap.bind_password_env);
  if (passwords !== countGiven(ldap.bind_dn))
    report('ldap', 'bind_dn goes with one of bind_password, bind_password_file and bind_password_env');
}

function countGiven(...values: readonly (string | undefined)[]): number {
  return values.filter((value) => value !== undefined).length;
}
