/** Users, groups, roles, policies, providers and instance profiles. Each schema is also the stored form; see ../FORMAT.md. */
import { z } from 'zod';

/** Readers refuse fields that they don't know, because a field of a later version may take rights away. */
const record = z.strictObject;
const list = <T extends z.ZodType>(item: T): z.ZodReadonly<z.ZodArray<T>> => z.array(item).readonly();

export const grants = list(record({ bucket: z.string(), actions: list(z.string()) }));
const tags = list(record({ key: z.string(), value: z.string() }));

const entity = {
  accountId: z.string(),
  name: z.string(),
  /** Stays when the entity is renamed, and differs for a new entity of the same name. */
  id: z.string(),
  path: z.string(),
  createdMs: z.number(),
};

const policyHolder = {
  ...entity,
  inlinePolicies: list(record({ name: z.string(), document: z.string() })),
  /** ARNs of managed policies. */
  attachedPolicies: list(z.string()),
};

export const keyTerms = record({
  expiresMs: z.number().optional(),
  description: z.string().optional(),
  /** Narrows the user's rights: grants, or an IAM document. */
  policy: z.union([grants, z.string()]).optional(),
});

export const accessKey = record({
  accessKeyId: z.string(),
  /** Encrypted, in base64. */
  sealedSecret: z.string(),
  disabled: z.boolean(),
  createdMs: z.number(),
  /** Present for a service-account key. */
  terms: keyTerms.optional(),
});

/** A person as a provider described them at a login, with the rights that the config gave them. */
export const externalIdentity = record({
  /** Name of the provider in the config. */
  provider: z.string(),
  subject: z.string(),
  displayName: z.string(),
  admin: z.boolean(),
  /** Names of managed policies and of groups. While one doesn't exist, everything is denied. */
  policies: list(z.string()),
  groups: list(z.string()),
  /** Values of condition keys, such as `jwt:email` and `ldap:username`. */
  context: z.record(z.string(), list(z.string())).readonly(),
  /** Only in tokens: the row with the rest of `context`. `DirectoryView.wholeIdentity` reads it. */
  storedContext: z.string().optional(),
});

const user = record({
  ...policyHolder,
  email: z.string().optional(),
  admin: z.boolean(),
  disabled: z.boolean(),
  grants,
  keys: list(accessKey),
  /** Names of groups. */
  groups: list(z.string()),
  /** ARN of the managed policy that is the permissions boundary. */
  boundary: z.string().optional(),
  tags,
  loginProfile: record({ hash: z.string(), mustChange: z.boolean(), createdMs: z.number() }).optional(),
  /** Whether `aws:userid` is `id`, as for users of CreateUser. For all others it is the ID of the key in use. */
  hasAwsId: z.boolean(),
  /** Present if the user holds the lasting keys of a person who signs in through a provider. */
  external: externalIdentity.optional(),
});

/** Name of the inline policy of a user whose keys work only while the config has an administrator's key with its name as ID. */
export const ofConfigKeyPolicyName = 'minio-root-of-config';

/** Name of the inline policy that a paired site gives to an identity while its new rights wait. It removes it afterwards. */
export const waitingPolicyName = 's3d-awaits-paired-site';

export function isOfConfigKey({ inlinePolicies }: Pick<User, 'inlinePolicies'>): boolean {
  return inlinePolicies.some(({ name }) => name === ofConfigKeyPolicyName);
}

const group = record({
  ...policyHolder,
  /** Denies the members everything. An enabled group lacks the field, so that versions before format 8 can read it. */
  disabled: z.boolean().optional(),
});

const role = record({
  ...policyHolder,
  trustPolicy: z.string(),
  description: z.string().optional(),
  maxSessionS: z.number(),
  boundary: z.string().optional(),
  tags,
});

const policy = record({
  ...entity,
  description: z.string().optional(),
  tags,
  /** Numbers of versions aren't used twice, so this is at least the highest of them. */
  lastVersion: z.number(),
  defaultVersion: z.number(),
  versions: list(record({ number: z.number(), document: z.string(), createdMs: z.number() })),
});

/** An OIDC provider that roles can trust. Its name is its URL without the scheme. */
const provider = record({
  ...entity,
  url: z.string(),
  clientIds: list(z.string()),
  thumbprints: list(z.string()),
  tags,
});

const instanceProfile = record({
  ...entity,
  /** The role may have been deleted since, so read it with `roleOf`. */
  role: record({ name: z.string(), id: z.string() }).optional(),
  tags,
});

export const entitySchemas = { user, group, role, policy, provider, 'instance-profile': instanceProfile };

export type Entities = {
  readonly [K in keyof typeof entitySchemas]: Readonly<z.output<(typeof entitySchemas)[K]>>;
};
export type Kind = keyof Entities;
export type User = Entities['user'];
export type Group = Entities['group'];
export type Role = Entities['role'];
export type ManagedPolicy = Entities['policy'];
export type OidcProvider = Entities['provider'];
export type InstanceProfile = Entities['instance-profile'];
export type AccessKey = z.output<typeof accessKey>;
export type KeyTerms = z.output<typeof keyTerms>;
export type ExternalIdentity = z.output<typeof externalIdentity>;

/** Names an entity. */
export interface EntityName<K extends Kind = Kind> {
  readonly kind: K;
  readonly accountId: string;
  readonly name: string;
}

export function nameOf<K extends Kind>(kind: K, { accountId, name }: Entities[K]): EntityName<K> {
  return { kind, accountId, name };
}
