/** Checks of an entity that need no other entity. Only changed fields are checked, so that older users stay valid. */
import { isDeepStrictEqual } from 'node:util';
import { PolicyError } from '../../auth/errors.ts';
import { checkDocument } from '../../auth/policy/access.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';
import {
  waitingPolicyName,
  type Entities,
  type Kind,
  type ManagedPolicy,
  type OidcProvider,
  type User,
} from './entities.ts';
import { importableKeyId, isDotSegment } from './path_names.ts';
import { UserRefusedError } from './user_refusals.ts';

/** Limits of the directory; docs/reference/limits.md lists them. */
export const limits = {
  /** Maximum number of entities in an account. Users that have only grants (*plain* in ../FORMAT.md) aren't counted. */
  perAccount: { user: 5000, group: 1000, role: 1000, policy: 5000, provider: 100, 'instance-profile': 1000 },
  nameLength: { user: 64, group: 128, role: 64, policy: 128, provider: 255, 'instance-profile': 128 },
  /** Maximum number of keys of one user, because all of them are stored in the user's row. */
  keys: { plain: 4, service: 100 },
  groupsPerUser: 20,
  attachedPolicies: 20,
  /** Characters of all inline policies of one entity, without white space. */
  inlineCharacters: 20_480,
  policyVersions: 5,
  tags: 50,
  clientIds: 100,
  thumbprints: 5,
  /** Maximum size of a stored entity, because a gateway reads the whole user to look up one of its keys. */
  entityBytes: 1024 * 1024,
} as const;

export const namePattern = /^[\w+=,.@-]+$/;
/** The rules for the two texts of a tag, also of a session's. */
export const tagRule = {
  keyLength: 128,
  valueLength: 256,
  pattern: /^[\p{L}\p{Z}\p{N}_.:/=+\-@]*$/u,
} as const;

type AnyEntity = Partial<Omit<User, 'disabled'> & Entities['role'] & ManagedPolicy & OidcProvider>;

/** @throws UserRefusedError InvalidArgument, MalformedPolicy, LimitExceeded, TooManyKeys */
export function checkEntity(
  kind: Kind,
  change: { before: Entities[Kind] | undefined; after: Entities[Kind]; dialect?: Dialect | undefined },
): void {
  const before: AnyEntity = change.before ?? {};
  const after: AnyEntity = change.after;
  const changed = <F extends keyof AnyEntity>(field: F): AnyEntity[F] | undefined =>
    isDeepStrictEqual(before[field], after[field]) ? undefined : after[field];
  const subject = `${kind} '${change.after.name}'`;

  const name = changed('name');
  if (name !== undefined) checkName(kind, name);
  const path = changed('path') ?? '/';
  if (path.length > 512 || !/^\/(?:[!-~]+\/)?$/.test(path))
    invalid('a path begins and ends with /, and has at most 512 ASCII characters without blanks');
  if ((changed('description') ?? '').length > 1000) invalid('a description has at most 1000 characters');
  const sessionS = changed('maxSessionS') ?? 3600;
  if (!Number.isInteger(sessionS) || sessionS < 3600 || sessionS > 43_200)
    invalid('the longest session of a role must be from 3600 to 43200 seconds');
  for (const [field, max, noun] of [
    ['groups', limits.groupsPerUser, 'groups'],
    ['attachedPolicies', limits.attachedPolicies, 'attached policies'],
    ['versions', limits.policyVersions, 'versions'],
    ['tags', limits.tags, 'tags'],
    ['clientIds', limits.clientIds, 'client IDs'],
    ['thumbprints', limits.thumbprints, 'thumbprints'],
  ] as const) {
    if ((changed(field)?.length ?? 0) > max) exceeded(`${subject} can have at most ${max} ${noun}`);
  }
  checkTags(changed('tags') ?? []);
  if (
    [...(changed('clientIds') ?? []), ...(changed('thumbprints') ?? [])].some((id) => !/^.{1,255}$/.test(id))
  )
    invalid('a client ID or thumbprint has 1 to 255 characters');
  checkInlinePolicies(changed('inlinePolicies') ?? [], { subject, before: before.inlinePolicies });
  if ('keys' in change.after) checkExternal(change.after, before);
  if ('versions' in change.after) checkVersions(change.after);
  if ('keys' in change.after && changed('keys') !== undefined) checkKeys(change.after, before);

  const checked = new Set(identityDocuments(before).map(({ document }) => document));
  for (const { document, place } of identityDocuments(after))
    if (!checked.has(document))
      checkPolicy(document, { type: 'identity', place: `${place} of ${subject}`, dialect: change.dialect });
  const trust = changed('trustPolicy');
  if (trust !== undefined) checkPolicy(trust, { type: 'trust', place: `trust policy of ${subject}` });
}

function identityDocuments({ inlinePolicies = [], versions = [], keys = [] }: AnyEntity) {
  return [
    ...inlinePolicies.map(({ name, document }) => ({ document, place: `policy '${name}'` })),
    ...versions.map(({ document }) => ({ document, place: 'document' })),
    ...keys.flatMap(({ terms }) =>
      typeof terms?.policy === 'string' ? [{ document: terms.policy, place: 'policy of a key' }] : [],
    ),
  ];
}

function checkPolicy(
  text: string,
  { type, place, dialect }: { type: 'identity' | 'trust'; place: string; dialect?: Dialect | undefined },
): void {
  try {
    checkDocument(text, type, dialect);
  } catch (error) {
    if (!(error instanceof PolicyError)) throw error;
    throw new UserRefusedError('MalformedPolicy', `${place}: ${error.message}`);
  }
}

export function isValidName(kind: Exclude<Kind, 'provider'>, name: string): boolean {
  return name.length <= limits.nameLength[kind] && namePattern.test(name);
}

/** Compares the names of entities or inline policies, or the keys of tags. */
export function isSameName(one: string, other: string): boolean {
  return one.toLowerCase() === other.toLowerCase();
}

function checkName(kind: Kind, name: string): void {
  const max = limits.nameLength[kind];
  if (kind === 'provider') {
    if (name.length > max || !/^[!-~]+$/.test(name))
      invalid(`the URL of a provider has at most ${max} ASCII characters without blanks`);
  } else if (!isValidName(kind, name)) {
    invalid(`the name of a ${kind} has 1 to ${max} letters, digits and _+=,.@-`);
  }
  // Earlier versions accepted these names, so stored users may have them.
  if (kind === 'user' && isDotSegment(name)) invalid(`a user can't be named '${name}'; choose another name`);
}

function checkTags(tags: User['tags']): void {
  const { keyLength, valueLength, pattern } = tagRule;
  for (const { key, value } of tags) {
    if (key === '' || key.length > keyLength || value.length > valueLength || !pattern.test(key + value))
      invalid('a tag has a key of 1 to 128 and a value of up to 256 letters, digits, blanks and _.:/=+-@');
    if (/^aws:/i.test(key)) invalid("the key of a tag can't begin with aws:");
  }
  if (hasRepetition(tags.map(({ key }) => key.toLowerCase())))
    invalid('the keys of tags must differ in more than case');
}

function checkInlinePolicies(
  all: User['inlinePolicies'],
  { subject, before = [] }: { readonly subject: string; readonly before: User['inlinePolicies'] | undefined },
): void {
  const policies = all.filter(
    (one) => one.name !== waitingPolicyName || !before.some((old) => isDeepStrictEqual(old, one)),
  );
  for (const { name } of policies) checkName('policy', name);
  if (policies.some(({ name }) => isSameName(name, waitingPolicyName)))
    invalid(`the name ${waitingPolicyName} is kept for a paired site`);
  if (hasRepetition(policies.map(({ name }) => name.toLowerCase())))
    invalid(`the names of the inline policies of ${subject} must differ in more than case`);
  const size = policies.reduce((sum, { document }) => sum + document.replaceAll(/\s/g, '').length, 0);
  if (size > limits.inlineCharacters)
    exceeded(`the inline policies of ${subject} can have at most ${limits.inlineCharacters} characters`);
}

function checkVersions({ name, versions, defaultVersion, lastVersion }: ManagedPolicy): void {
  const numbers = versions.map(({ number }) => number);
  if (!numbers.includes(defaultVersion)) invalid(`policy '${name}' needs a default version`);
  if (hasRepetition(numbers) || Math.max(...numbers) > lastVersion)
    invalid(`policy '${name}' can't use the number of a version twice`);
}

/** A user with `external` holds the keys of a person whom a provider may remove unnoticed, so nothing of it may last. */
function checkExternal({ name, external, loginProfile, keys }: User, before: AnyEntity): void {
  if (external === undefined) return;
  const isRenamed = before.name !== undefined && before.name !== name;
  if (isRenamed || loginProfile !== undefined || keys.some(({ terms }) => terms?.expiresMs === undefined))
    invalid(
      `user '${name}' signs in through a provider, so it can't get another name, a password, or a key without expiry`,
    );
}

function checkKeys({ name, keys }: User, before: AnyEntity): void {
  const ids = keys.map(({ accessKeyId }) => accessKeyId);
  if (!ids.every((id) => importableKeyId.test(id)))
    invalid('an access key ID has 3 to 128 letters, digits and _.@+-');
  if (hasRepetition(ids)) throw new UserRefusedError('AlreadyExists', `user '${name}' has that key already`);
  for (const [max, noun, isService] of [
    [limits.keys.plain, 'keys', false],
    [limits.keys.service, 'service-account keys', true],
  ] as const) {
    const count = (all: User['keys'] = []): number =>
      all.filter(({ terms }) => (terms !== undefined) === isService).length;
    if (count(keys) <= Math.max(max, count(before.keys))) continue;
    throw new UserRefusedError('TooManyKeys', `user '${name}' already has ${max} ${noun}; remove one first`);
  }
}

function hasRepetition(values: readonly unknown[]): boolean {
  return new Set(values).size < values.length;
}

export function invalid(message: string): never {
  throw new UserRefusedError('InvalidArgument', message);
}

export function exceeded(message: string): never {
  throw new UserRefusedError('LimitExceeded', message);
}
