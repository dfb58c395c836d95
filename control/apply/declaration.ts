/** The format of a declaration. Bucket settings and policies are left to the code that checks them for every other caller. */
import { z } from 'zod';
import { isKeyAction, unknownAction } from '../../auth/actions.ts';
import { PolicyError } from '../../auth/errors.ts';
import { isExampleKey } from '../../auth/example_keys.ts';
import { checkDocument } from '../../auth/policy/access.ts';
import { prefixPolicy } from '../../auth/policy/prefix_policy.ts';
import { isBucketName } from '../../backend/engine/buckets/bucket_names.ts';
import { parseBytes } from '../../base/text/byte_sizes.ts';
import { whereJsonFails } from '../../base/text/json_mistake.ts';
import { expectedIfMissing } from '../../base/text/missing_field.ts';
import { pastedCharacter } from '../../base/text/pasted_characters.ts';
import { settingsInOrder } from '../../s3/settings/table.ts';
import {
  below,
  DeclarationError,
  isTable,
  unknownKey,
  type Problem,
  type Table,
} from '../../base/text/declaration_problems.ts';
import { checkShape } from '../../base/parsing/check_shape.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { accountId, byteRate, keyId, keySecret, oneOf, requestRate, text } from '../schema.ts';

const maxEntries = { buckets: 200, identities: 5000 } as const;

/** A strict object whose issue about unknown keys has the known ones as its message. */
function table<Shape extends z.ZodRawShape>(shape: Shape): z.ZodObject<Shape, z.core.$strict> {
  return z.strictObject(shape, {
    error: (issue) =>
      issue.code === 'unrecognized_keys' ? Object.keys(shape).join(' ') : 'expected a table',
  });
}

function byName<Entry extends z.ZodType>(
  name: z.ZodString,
  entry: Entry,
  max: number = maxEntries.identities,
) {
  return z
    .record(name, entry, {
      error: (issue) =>
        issue.code === 'invalid_key' ? issue.issues[0]?.message : 'expected a table of names',
    })
    .refine((entries) => Object.keys(entries).length <= max, `expected at most ${max} in one file`)
    .optional();
}

const shortForm = table({ bucket: text, prefix: text.default(''), access: oneOf(['read', 'write']) });

/** Gives the JSON text of a policy that is written as a table, as JSON text, or in the short form. */
function policy(kind: 'identity' | 'session' | 'trust' | 'bucket') {
  return z.unknown().transform((value, context) => {
    const fail = (message: string, path: PropertyKey[] = []): never => {
      context.addIssue({ code: 'custom', message, path });
      return z.NEVER;
    };
    try {
      let document = typeof value === 'string' ? value : JSON.stringify(value);
      if (isTable(value) && 'file' in value) return fail(namesFile);
      if (Array.isArray(value) || (isTable(value) && 'bucket' in value)) {
        if (kind === 'trust' || kind === 'bucket') return fail('expected a document with Statement');
        const { data, issues = [] } = checkShape(
          Array.isArray(value) ? z.array(shortForm).min(1).max(100) : shortForm,
          value,
        );
        // A declaration can have 100,000 policies, and all their problems would fill the memory.
        for (const issue of issues.slice(0, 2)) context.addIssue({ ...issue });
        if (data === undefined) return z.NEVER;
        document = joined([data].flat().map((one) => prefixPolicy(one)));
      } else if (typeof value !== 'string' && !isTable(value)) return fail('expected a policy');
      parseJson(document);
      if (kind !== 'bucket') checkDocument(document, kind);
      return document;
    } catch (error) {
      if (error instanceof SyntaxError) return fail(notJson(String(value)));
      if (error instanceof PolicyError) return fail(error.message);
      throw error;
    }
  });
}

function notJson(written: string): string {
  const advice = written.includes('{') ? whereJsonFails(written) : '; for a file, write { file = "PATH" }';
  return `the text is not JSON${advice}`;
}

const namesFile =
  'expected only { file = "PATH" }, which the command reads; a gateway reads no files for its callers';

function joined(documents: readonly string[]): string {
  const statements = documents.flatMap((one) => (parseJson(one) as { Statement: object[] }).Statement);
  // Each short form has the same names for its statements, and a document may have a name only once.
  return JSON.stringify({
    Version: '2012-10-17',
    Statement: statements.map((one) => ({ ...one, Sid: undefined })),
  });
}

const document = z.custom<Record<string, unknown>>(isTable, 'expected a table as in the JSON of aws s3api');
const tags = z.record(text, text, 'expected a table such as { team = "web" }').optional();
const count = z.int('expected a whole number').min(0);
const size = z.preprocess(
  (value) => (typeof value === 'string' ? (parseBytes(value) ?? value) : value),
  z.int('expected a size such as "10GiB"').min(0),
);
const rateLimit = table({
  requests_per_second: requestRate.optional(),
  bytes_per_second: size.pipe(byteRate).optional(),
}).optional();
/** Accepts a short value in place of a document. */
const orShort = (expand: (value: unknown) => object | undefined, expected: string) =>
  z
    .preprocess((value) => expand(value) ?? value, z.custom<Record<string, unknown>>(isTable, expected))
    .optional();

/** Settings of a bucket that can be written otherwise than as their document. */
const ownForms = {
  versioning: orShort(
    (value) => (value === 'Enabled' || value === 'Suspended' ? { Status: value } : undefined),
    'expected "Enabled" or "Suspended"',
  ),
  object_lock: orShort(
    (value) => (value === true ? { ObjectLockEnabled: 'Enabled' } : undefined),
    'expected true, or a table as in the JSON of aws s3api',
  ),
  ownership: orShort(
    (value) => (typeof value === 'string' ? { Rules: [{ ObjectOwnership: value }] } : undefined),
    'expected a name such as "BucketOwnerEnforced"',
  ),
  policy: policy('bucket').optional(),
  tags,
  quota: table({
    max_bytes: size.optional(),
    max_objects: count.optional(),
    count_uploads: z.boolean().optional(),
  })
    .refine(
      (quota) => quota.count_uploads !== true || quota.max_bytes !== undefined,
      'count_uploads needs max_bytes',
    )
    .optional(),
};

/** In the order in which messages list them. */
const bucketKeys = settingsInOrder(
  [
    'versioning',
    'object-lock',
    'ownership',
    'public-access-block',
    'encryption',
    'lifecycle',
    'replication',
    'cors',
    'notification',
    'website',
  ],
  ['policy', 'tagging', 'quota'],
).flatMap(({ apply }) => ('skipped' in apply ? [] : [apply.key]));

const bucket = table({
  ...Object.fromEntries(bucketKeys.map((one) => [one, document.optional()])),
  ...ownForms,
  rate_limit: rateLimit,
});

const name = (max: number): z.ZodString =>
  text.regex(
    new RegExp(`^[\\w.@+=,-]{1,${max}}$`),
    `expected a name of 1 to ${max} letters, digits and _.@+=,-`,
  );
const names = z.array(text.max(2048)).max(100).default([]);

const holder = {
  path: text.optional(),
  policies: names,
  policy: policy('identity').optional(),
  inline_policies: byName(name(128), policy('identity')),
};

const key = table({
  access_key_id: keyId,
  secret_access_key: keySecret.superRefine((secret, context) => {
    const pasted = pastedCharacter(secret);
    if (pasted !== undefined) context.addIssue({ code: 'custom', message: `the secret has ${pasted}` });
  }),
  disabled: z.boolean().optional(),
  expires: z
    .union(
      [z.iso.datetime({ offset: true }), z.iso.date()],
      'expected a date, or a time such as 2030-01-31T12:00:00Z',
    )
    .transform((written) => Date.parse(written))
    .optional(),
  description: text.min(1).max(256).optional(),
  policy: policy('session').optional(),
}).refine(
  (one) => !isExampleKey({ accessKeyId: one.access_key_id, secretAccessKey: one.secret_access_key }),
  'the secret is a default or an example that everybody knows',
);
export type DeclaredKey = z.output<typeof key>;

const action = text
  .max(128, { abort: true })
  .refine(isKeyAction, { error: ({ input }) => unknownAction(String(input)) });
const grant = table({ bucket: text.min(1).max(255), actions: z.array(action).min(1).max(100) });

const user = table({
  ...holder,
  groups: names,
  grants: z.array(grant).max(100).optional(),
  boundary: text.optional(),
  admin: z.boolean().optional(),
  email: z.email().optional(),
  tags,
  keys: z.array(key).max(104).default([]),
  rate_limit: rateLimit,
});
export type DeclaredUser = z.output<typeof user>;

const group = table(holder);
export type DeclaredGroup = z.output<typeof group>;

const role = table({
  ...holder,
  trust_policy: policy('trust'),
  description: text.optional(),
  max_session_seconds: count.optional(),
  boundary: text.optional(),
  tags,
});
export type DeclaredRole = z.output<typeof role>;

const managedPolicy = table({ document: policy('identity'), description: text.optional(), tags });
export type DeclaredPolicy = z.output<typeof managedPolicy>;

const bucketName = text.refine(
  isBucketName,
  'expected a name of 3 to 63 lower-case letters, digits, dots and hyphens',
);

const schema = table({
  account_id: accountId.optional(),
  buckets: byName(bucketName, bucket, maxEntries.buckets),
  policies: byName(name(128), managedPolicy),
  groups: byName(name(128), group),
  roles: byName(name(64), role),
  users: byName(name(64), user),
  rate_limit: rateLimit,
});
export type Declaration = z.output<typeof schema> & { readonly warnings: readonly string[] };

/** Name of the inline policy that the key `policy` stands for. */
export const ownPolicyName = 'declared';

/** @throws DeclarationError, which quotes no secret */
export function parseDeclaration(content: object): Declaration {
  const { data, issues } = checkShape(schema, content);
  const problems =
    data === undefined ? issues.flatMap((issue) => problemsOf(issue, content)) : [...repetitions(data)];
  if (data === undefined || problems.length > 0) throw new DeclarationError(problems);
  const { policies, groups, roles, users } = content as Table;
  return { ...data, warnings: emptyPrefixes({ policies, groups, roles, users }, '') };
}

/** An unset variable of a template leaves an empty prefix. Refusing it would end the start of a store that has such a file. */
function emptyPrefixes(value: unknown, place: string): string[] {
  if (Array.isArray(value)) return value.flatMap((item, at) => emptyPrefixes(item, below(place, at)));
  if (!isTable(value)) return [];
  if ('access' in value && value['prefix'] === '')
    return [
      `${place}.prefix: it is empty, which opens the whole bucket; name a folder, or leave it out if you mean that`,
    ];
  return Object.entries(value).flatMap(([field, inner]) => emptyPrefixes(inner, below(place, field)));
}

function problemsOf(issue: z.core.$ZodIssue, input: object): Problem[] {
  const place = below('', ...issue.path);
  if (issue.code === 'unrecognized_keys')
    return issue.keys.map((one) => ({
      place: below(place, one),
      message: unknownKey(one, issue.message.split(' ')),
    }));
  const expected = expectedIfMissing(issue, { input, anObject: 'a table' });
  const message = issue.message.replace(/^Invalid input: /, '');
  return [{ place, message: expected === undefined ? message : `the key is missing; ${expected}` }];
}

/** Finds entries that would be the same thing in the store, where each run would undo the other's change. */
function* repetitions(declaration: z.output<typeof schema>): Generator<Problem> {
  const places = new Map<string, string>();
  function* note(identity: string, place: string): Generator<Problem> {
    const first = places.get(identity);
    if (first === undefined) places.set(identity, place);
    else yield { place, message: `this is the same as ${first}` };
  }
  for (const kind of ['policies', 'groups', 'roles', 'users'] as const) {
    for (const [entity, entry] of Object.entries<DeclaredGroup | DeclaredPolicy>(declaration[kind] ?? {})) {
      const place = below(kind, entity);
      yield* note(place.toLowerCase(), place);
      if ('document' in entry) continue;
      if (entry.policy !== undefined) yield* note(`${place} ${ownPolicyName}`, below(place, 'policy'));
      for (const inline of Object.keys(entry.inline_policies ?? {}))
        yield* note(`${place} ${inline.toLowerCase()}`, below(place, 'inline_policies', inline));
    }
  }
  for (const [owner, { keys }] of Object.entries(declaration.users ?? {})) {
    for (const [at, one] of keys.entries())
      yield* note(`key ${one.access_key_id}`, below('users', owner, 'keys', at, 'access_key_id'));
  }
}
