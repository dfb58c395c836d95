import { z } from 'zod';
import { isKeyAction, unknownAction } from '../../auth/actions.ts';
import { isExampleKey } from '../../auth/example_keys.ts';
import { accountId, keyId, keySecret } from '../../control/schema.ts';
import { fromPathParameter } from '../../iam/store/path_names.ts';
import { named, outcome, text, type Json, type Routes } from '../http/route.ts';
import { importLimits } from './import_limits.ts';

const action = text
  .min(1)
  .max(128, { abort: true })
  .superRefine((name, context) => {
    if (!isKeyAction(name))
      context.addIssue({ code: 'custom', params: { explain: () => unknownAction(name) } });
  });
const grant = z
  .strictObject({
    bucket: text.min(1).max(255).describe('May contain the wildcards * and ?.'),
    actions: z.array(action).min(1).max(100),
  })
  .meta({ id: 'PolicyGrant' });
const policy = z
  .array(grant, {
    error: ({ input }) =>
      isDocument(input)
        ? "expected a list of grants; an IAM document goes into 'document', as text"
        : undefined,
  })
  .max(100);
const document = text.min(1).describe('An IAM policy document, as text.');
export type Policy = Json<typeof policy>;

function isDocument(input: unknown): boolean {
  return typeof input === 'object' && input !== null && 'Statement' in input;
}

const oneForm = [
  (body: { policy?: unknown; document?: unknown }) => !body.policy || !body.document,
  'expected policy or document, not both',
] as const;

/** A handler gets it in milliseconds since 1970. */
const time = z.iso
  .datetime({ offset: true, error: 'expected a time such as 2030-01-31T12:00:00Z' })
  .transform((written) => Date.parse(written));
const description = text.min(1).max(256);
const terms = {
  expires: time.optional(),
  description: description.optional(),
  policy: policy.optional().describe("Narrows the user's rights. A key that has it is no administrator."),
  document: document.optional().describe('An IAM policy document in place of policy.'),
};
const identity = {
  name: text.regex(/^[\w.@+=,-]{1,64}$/, 'expected 1 to 64 letters, digits and _.@+=,-'),
  account_id: accountId,
};

const tags = z.array(named('IdentityTag', { key: text, value: text })).optional();
const entity = { name: text, account_id: identity.account_id, path: text.optional() };
const policyHolder = {
  path: entity.path,
  inline_policies: z.array(named('InlinePolicy', { name: text, document })).optional(),
  attached_policies: z.array(text).optional().describe('ARNs of managed policies.'),
};
const boundary = text.nullish().describe('ARN of the permissions boundary.');
/** A user has these fields only if they aren't empty. */
const iamFields = {
  ...policyHolder,
  disabled: z.boolean().optional(),
  groups: z.array(text).optional(),
  boundary,
  tags,
  iam_user: z.boolean().optional().describe('Whether CreateUser made it, so that aws:userid is its own ID.'),
};

const accessKey = named('AccessKey', { access_key_id: text, disabled: z.boolean(), created: time, ...terms });
export type AccessKey = Json<typeof accessKey>;

const userKey = named('UserKey', {
  ...accessKey.shape,
  user: text,
  account_id: text.optional(),
  expired: z.boolean(),
});
export type UserKey = Json<typeof userKey>;

const user = named('User', {
  ...identity,
  email: text.nullable(),
  admin: z.boolean(),
  policy,
  keys: z.array(accessKey),
  ...iamFields,
  provider: text.optional().describe('Provider through which the person signs in.'),
  display_name: text.optional(),
});
export type User = Json<typeof user>;

const userList = named('UserList', { users: z.array(user) });
export type UserList = Json<typeof userList>;

const portableKey = z
  .strictObject({
    access_key_id: keyId,
    secret_access_key: keySecret.optional(),
    disabled: z.boolean().optional(),
    created: time.optional(),
    expires: time.nullish(),
    description: description.nullish(),
    policy: policy.nullish(),
    document: document.nullish(),
  })
  .refine(...oneForm)
  .refine(
    ({ access_key_id: accessKeyId, secret_access_key: secretAccessKey }) =>
      secretAccessKey === undefined || !isExampleKey({ accessKeyId, secretAccessKey }),
    'the secret is a default or an example that everybody knows',
  )
  .meta({ id: 'PortableKey' });
export type ExportedKey = Json<typeof portableKey>;

const portableUser = z
  .strictObject({
    ...identity,
    email: z.email().nullish(),
    admin: z.boolean().default(false),
    // It has no default here: a line that is missing in a file must not give a user all rights.
    policy,
    keys: z.array(portableKey).default([]),
    ...iamFields,
  })
  .meta({ id: 'PortableUser' });
export type ParsedUser = z.output<typeof portableUser>;

const userExport = named('UserExport', {
  version: z
    .int('expected 1 or 2')
    .min(1)
    .max(2)
    .describe('2 if there is more than grants and keys. Its user names are unique only in their account.'),
  users: z.array(portableUser).max(importLimits.entities),
  groups: others('PortableGroup', {
    ...policyHolder,
    disabled: z.boolean().optional().describe('Whether its members are denied everything.'),
  }),
  roles: others('PortableRole', {
    ...policyHolder,
    trust_policy: document,
    description: text.nullish(),
    max_session_seconds: z.int().optional(),
    boundary,
    tags,
  }),
  policies: others('PortablePolicy', { document, description: text.nullish(), tags }),
  providers: others('PortableProvider', {
    url: text,
    client_ids: z.array(text),
    thumbprints: z.array(text).optional(),
    tags,
  }),
  instance_profiles: others('PortableInstanceProfile', { role: text.nullish(), tags }),
});
export type UserExport = Json<typeof userExport>;
export type ParsedExport = z.output<typeof userExport>;

function others<Shape extends z.ZodRawShape>(id: string, shape: Shape) {
  return z
    .array(z.strictObject({ ...entity, ...shape }).meta({ id }))
    .max(importLimits.entities)
    .optional();
}

const warnings = z
  .array(text)
  .optional()
  .describe('Warnings about input that was accepted, but is probably a mistake.');
const userImport = named('UserImport', {
  created: z.array(text),
  replaced: z.array(text),
  unchanged: z.array(text),
  others: z
    .array(named('ImportedEntity', { kind: text, name: text, effect: z.enum(['created', 'replaced']) }))
    .optional()
    .describe('Groups, roles, policies, providers and instance profiles that change.'),
  skipped_keys: z.array(text).describe('Keys whose secret is neither in the request nor in the store.'),
  dry_run: z.boolean(),
  widened: z.array(text).optional().describe('Each way in which a user or key that exists gets more access.'),
  warnings,
});
export type UserImport = Json<typeof userImport>;

const newKey = named('NewKey', { access_key_id: text, secret_access_key: text, warnings });
export type NewKeyAnswer = Json<typeof newKey>;

const segment = text.transform(fromPathParameter);
const ofUser = z.object({
  name: segment.describe(
    'NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here.',
  ),
});
const ofKey = z.object({ id: segment });
const makesKey = {
  status: 201,
  answer: newKey,
  meaning: 'The new key. Its secret is shown only this once.',
} as const;

/** Users and access keys that are created at run time. A secret is shown with its new key, and in an export on request. */
export const users = {
  'GET /users': {
    id: 'listUsers',
    summary: 'Lists the users that were created at run time.',
    answer: userList,
  },
  'POST /users': {
    id: 'createUser',
    summary: 'Creates a user with one access key.',
    body: z
      .strictObject({
        ...identity,
        email: z.email().optional(),
        admin: z.boolean().default(false),
        policy: policy.optional().describe('Default: all actions on the buckets of the account.'),
        document: terms.document,
      })
      .refine(...oneForm),
    ...makesKey,
  },
  // This isn't a GET, so that the caller's key is read afresh and the audit log has the request.
  'POST /users/export': {
    id: 'exportUsers',
    summary: 'Returns the users with their policies and keys, and on request with the secrets.',
    body: z.strictObject({ secrets: z.boolean().default(false) }).prefault({}),
    answer: userExport,
  },
  'POST /users/import': {
    id: 'importUsers',
    summary:
      'Creates users and keys, or none if one is refused. Users that exist and differ need overwrite. Limits of keys stay if they are omitted; null removes them.',
    body: z.strictObject({
      ...userExport.shape,
      overwrite: z.boolean().default(false),
      dry_run: z.boolean().default(false),
    }),
    maxBodyBytes: importLimits.bodyMiB * 1024 * 1024,
    answer: userImport,
  },
  'DELETE /users/{name}': {
    id: 'deleteUser',
    summary: 'Deletes a user and their keys.',
    path: ofUser,
    answer: outcome,
  },
  'POST /users/{name}/policy': {
    id: 'setUserPolicy',
    summary: 'Replaces the policy of a user.',
    path: ofUser,
    body: z
      .strictObject({ policy: policy.optional(), document: terms.document })
      .refine(...oneForm)
      .refine((body) => (body.policy ?? body.document) !== undefined, {
        path: ['policy'],
        error: 'the field is missing; expected policy or document',
      }),
    answer: named('PolicyOutcome', {
      status: z.enum(['done']),
      warnings,
      other_policies: z.array(text).optional().describe('Policies that still apply beside this one.'),
    }),
  },
  'POST /users/{name}/disable': {
    id: 'disableUser',
    summary: 'Refuses all keys, tokens and logins of a user.',
    path: ofUser,
    answer: outcome,
  },
  'POST /users/{name}/enable': {
    id: 'enableUser',
    summary: 'Enables a disabled user.',
    path: ofUser,
    answer: outcome,
  },
  'POST /users/{name}/admin': {
    id: 'setUserAdmin',
    summary: 'Makes a user an administrator, or an ordinary user.',
    path: ofUser,
    body: z.strictObject({ admin: z.boolean() }),
    answer: outcome,
  },
  'POST /users/{name}/keys': {
    id: 'createKey',
    summary: 'Gives a user another key.',
    path: ofUser,
    ...makesKey,
  },
  // Earlier versions ignore the body of the route above: they would answer it with a key that has no limits.
  'POST /users/{name}/service-keys': {
    id: 'createServiceKey',
    summary: 'Gives a user a service-account key. At least one field is needed.',
    path: ofUser,
    body: z
      .strictObject(terms)
      .refine(...oneForm)
      .refine((body) => Object.keys(body).length > 0, 'expected expires, description or policy'),
    ...makesKey,
  },
  'GET /keys': {
    id: 'listKeys',
    summary: 'Lists the keys that were created at run time.',
    answer: named('KeyList', { keys: z.array(userKey) }),
  },
  'POST /keys/{id}/rotate': {
    id: 'rotateKey',
    summary: 'Creates a new key for the same user and disables this one.',
    path: ofKey,
    ...makesKey,
  },
  'POST /keys/{id}/disable': { id: 'disableKey', summary: 'Disables a key.', path: ofKey, answer: outcome },
  'POST /keys/{id}/enable': {
    id: 'enableKey',
    summary: 'Enables a disabled key.',
    path: ofKey,
    answer: outcome,
  },
  'DELETE /keys/{id}': { id: 'deleteKey', summary: 'Deletes a key.', path: ofKey, answer: outcome },
} satisfies Routes;
