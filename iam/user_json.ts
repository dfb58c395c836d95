/** Users and keys as the admin listener reads and writes them. docs/use/access.md describes the form of an export. */
import { z } from 'zod';
import { isExampleKey } from '../auth/example_keys.ts';
import { given } from '../base/given.ts';
import { isKeyAction, unknownAction } from '../auth/actions.ts';
import { importableKeyId } from './key_pair.ts';
import type { KeyTerms } from './key_rows.ts';
import type { ImportedKey, ImportedUser, PortableKey, PortableUser } from './user_import.ts';

const action = z
  .string()
  .min(1)
  .max(128, { abort: true })
  .superRefine((name, context) => {
    if (!isKeyAction(name)) context.addIssue({ code: 'custom', params: { action: name } });
  });
const policy = z
  .array(z.strictObject({ bucket: z.string().min(1).max(255), actions: z.array(action).min(1).max(100) }))
  .max(100);
const time = z.iso
  .datetime({ offset: true, error: 'expected a time such as 2030-01-31T12:00:00Z' })
  .transform((text) => Date.parse(text));
const userFields = {
  name: z.string().regex(/^[\w.@+=,-]{1,64}$/, 'expected 1 to 64 letters, digits and _.@+=,-'),
  account_id: z.string().regex(/^[^:/*?\s]{1,128}$/, 'expected text without blanks and :/*?'),
  admin: z.boolean().default(false),
};
const description = z.string().min(1).max(256);
const termFields = z.strictObject({
  expires: time.optional(),
  description: description.optional(),
  policy: policy.optional(),
});

export const newUser = z.strictObject({
  ...userFields,
  email: z.email().optional(),
  policy: policy.optional(),
});

export const policyChange = z.strictObject({ policy });

export const newServiceKey = termFields
  .transform(termsOf)
  .refine((terms) => terms !== undefined, 'expected expires, description or policy');

export const exportRequest = z.strictObject({ secrets: z.boolean().default(false) });

const importedKey = z
  .strictObject({
    access_key_id: z.string().regex(importableKeyId, 'expected 3 to 128 letters, digits and _.@+-'),
    secret_access_key: z
      .string()
      .regex(/^[^\p{Cc}\p{Cs}]{8,256}$/u, 'expected 8 to 256 characters, and no control characters')
      .optional(),
    disabled: z.boolean().optional(),
    created: time.optional(),
    expires: time.nullish(),
    description: description.nullish(),
    policy: policy.nullish(),
  })
  .transform((key): ImportedKey => ({
    accessKeyId: key.access_key_id,
    secretAccessKey: key.secret_access_key,
    disabled: key.disabled,
    createdMs: key.created,
    terms: { expiresMs: key.expires, description: key.description, policy: key.policy },
  }))
  .refine(
    ({ accessKeyId, secretAccessKey }) =>
      secretAccessKey === undefined || !isExampleKey({ accessKeyId, secretAccessKey }),
    'the secret is a default or an example that everybody knows',
  );

// The policy has no default here: a line that is missing in a file must not give a user all rights.
const importedUser = z
  .strictObject({ ...userFields, email: z.email().nullish(), policy, keys: z.array(importedKey).default([]) })
  .transform(({ account_id: accountId, ...rest }): ImportedUser => ({ ...rest, accountId }));

export const importRequest = z.strictObject({
  version: z.literal(1),
  users: z.array(importedUser).max(2000),
  overwrite: z.boolean().default(false),
  dry_run: z.boolean().default(false),
});

/** Describes what is wrong with a request. Finding a similar action is slow, so it is left to the problems that are shown. */
export function describeIssue(issue: z.core.$ZodIssue): string {
  const action: unknown = issue.code === 'custom' ? issue.params?.['action'] : undefined;
  const message = (typeof action === 'string' ? unknownAction(action) : undefined) ?? issue.message;
  return `${issue.path.join('.') || 'body'}: ${message}`;
}

/** Returns a line for each user name and access key ID that an import has more than once. */
export function repetitions(users: readonly ImportedUser[]): string[] {
  const seen = new Set<string>();
  return users
    .flatMap(({ name, keys }) => [`user '${name}'`, ...keys.map((key) => `key '${key.accessKeyId}'`)])
    .filter((name) => seen.size === seen.add(name).size)
    .map((name) => `${name} is there twice`);
}

function termsOf(fields: z.output<typeof termFields>): KeyTerms | undefined {
  const terms = given({ expiresMs: fields.expires, description: fields.description, policy: fields.policy });
  return Object.keys(terms).length === 0 ? undefined : terms;
}

/** Returns a user as JSON, in the form that an import accepts. */
export function describeUser(user: PortableUser): object {
  return {
    name: user.name,
    account_id: user.accountId,
    email: user.email ?? null,
    admin: user.admin,
    policy: user.policy,
    keys: user.keys.map(describeKey),
  };
}

export function describeKey({
  accessKeyId,
  secretAccessKey,
  disabled,
  createdMs,
  terms,
}: PortableKey): object {
  return given({
    access_key_id: accessKeyId,
    secret_access_key: secretAccessKey,
    disabled,
    created: timeText(createdMs),
    expires: timeText(terms?.expiresMs),
    description: terms?.description,
    policy: terms?.policy,
  });
}

function timeText(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : new Date(ms).toISOString();
}
