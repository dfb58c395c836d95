/** Splits users, groups, roles and policies into facts, puts them together again, and decides their conflicts. */
import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { AccessKey, Entities, KeyTerms, Kind, ManagedPolicy, User } from '../../iam/store/entities.ts';
import { asValues, type Conflict, type Values } from './entries.ts';
import { commonPolicy, inBoth, narrowerPolicy, type Narrowing } from '../../auth/policy/narrower.ts';

/** A key with its plain secret, because each site encrypts secrets with a key of its own. */
export type SharedKey = Omit<AccessKey, 'sealedSecret'> & { readonly secret: string };

type KeyPolicy = NonNullable<KeyTerms['policy']>;
type Fields = Readonly<Record<string, unknown>>;
export type Versions = Pick<ManagedPolicy, 'lastVersion' | 'defaultVersion' | 'versions'>;

/** Each item of these lists is a fact, named `LIST/ITEM`. An item that is an object is named by this field. */
const lists: Readonly<Record<string, string | undefined>> = {
  keys: 'accessKeyId',
  inlinePolicies: 'name',
  tags: 'key',
  attachedPolicies: undefined,
  groups: undefined,
  clientIds: undefined,
  thumbprints: undefined,
};
const holderLists = ['inlinePolicies', 'attachedPolicies'];
const listsOf: Readonly<Record<Kind, readonly string[]>> = {
  user: [...holderLists, 'keys', 'groups', 'tags'],
  group: holderLists,
  role: [...holderLists, 'tags'],
  policy: ['tags'],
  provider: ['clientIds', 'thumbprints', 'tags'],
  'instance-profile': ['tags'],
};

/**
 * Returns the name of an entity's entry. By its ID, a revocation still finds a user who was renamed meanwhile. The user
 * of a person who signs in through a provider is made by whichever site sees the person, and is known by its name.
 */
export function entryName(kind: Kind, entity: Entities[Kind]): string {
  return `${kind}/${'external' in entity ? entity.name : entity.id}`;
}

export function kindOf(entryName: string): Kind {
  return entryName.slice(0, entryName.indexOf('/')) as Kind;
}

/** @param entity has `SharedKey`s as its keys, and the IDs of its groups and policies */
export function factsOf(kind: Kind, entity: Fields): Values {
  const { lastVersion, defaultVersion, versions, ...fields } = entity;
  const facts: Record<string, unknown> = {
    versions: kind === 'policy' ? { lastVersion, defaultVersion, versions } : undefined,
  };
  for (const [field, value] of Object.entries(fields)) {
    if (!listsOf[kind].includes(field)) facts[field] = value;
    else for (const item of value as unknown[]) facts[`${field}/${nameOfItem(field, item)}`] = item;
  }
  return asValues(facts);
}

/** Reverses `factsOf`. Items keep their order in `before`. Undefined if the entity was deleted. */
export function fieldsOf(kind: Kind, values: Values, before: Values): Fields | undefined {
  // A deletion wins against facts that the other site has added meanwhile.
  if (values['id'] === undefined || values['name'] === undefined) return undefined;
  const items = new Map(listsOf[kind].map((list): [string, unknown[]] => [list, []]));
  const fields: Record<string, unknown> = { ...(values['versions'] as Versions | undefined) };
  for (const fact of Object.keys({ ...before, ...values })) {
    const [field = ''] = fact.split('/', 1);
    if (values[fact] === undefined || fact === 'versions') continue;
    if (items.has(field)) items.get(field)?.push(values[fact]);
    else fields[fact] = values[fact];
  }
  return { ...fields, ...Object.fromEntries(items) };
}

function nameOfItem(list: string, item: unknown): string {
  const field = lists[list];
  // Names that differ only in case mean the same policy or tag.
  if (field === 'name' || field === 'key') return String((item as Fields)[field]).toLowerCase();
  return String(field === undefined ? item : (item as Fields)[field]);
}

/** Lets the revocation win. Where neither change is one, the later one wins. */
export function resolveIdentity(
  { fact, earlier, later }: Conflict,
  living?: Values,
  narrower: Narrowing = narrowerPolicy,
): unknown {
  // Both sites have deleted the entity. A Deny that won again and again would keep them exchanging for ever.
  if (living !== undefined && living['id'] === undefined) return undefined;
  const [field = ''] = fact.split('/', 1);
  // These restrict, so their removal is no revocation.
  if (field === 'disabled') return earlier === true || later;
  if (field === 'boundary') return later ?? earlier;
  if (field === 'inlinePolicies') {
    const [old, recent] = [earlier, later] as (User['inlinePolicies'][number] | undefined)[];
    const document = narrower(old?.document, recent?.document);
    return document === undefined ? undefined : { ...old, ...recent, document };
  }
  if (earlier === undefined || later === undefined) return undefined;
  if (field === 'admin') return false;
  if (field === 'keys') return narrowerKey(earlier as SharedKey, later as SharedKey);
  if (field === 'grants') return narrowerGrants(earlier as User['grants'], later as User['grants']);
  if (field === 'trustPolicy') return narrower(earlier as string, later as string);
  if (field === 'maxSessionS') return Math.min(earlier as number, later as number);
  if (field === 'versions') return narrowerVersions(earlier as Versions, later as Versions, narrower);
  return later;
}

/**
 * Returns the values of an entity with only those parts of a change that take rights away.
 * @param holds decides about a group, policy or boundary that the change gives or takes
 */
export function withRevocations(
  { before, after }: { readonly before: Values; readonly after: Values },
  holds: (change: { readonly id: string; readonly isGiven: boolean }) => boolean,
): Values {
  const values = { ...before };
  for (const fact of Object.keys({ ...before, ...after })) {
    const [[field = ''], earlier, later] = [fact.split('/', 1), before[fact], after[fact]];
    if (isDeepStrictEqual(earlier, later)) continue;
    if (field === 'groups' || field === 'attachedPolicies') {
      const id = (later ?? earlier) as string;
      values[fact] = holds({ id, isGiven: later !== undefined }) ? id : undefined;
    } else if (field === 'boundary') {
      if (later !== undefined && holds({ id: later as string, isGiven: true })) values[fact] = later;
    } else if (field === 'keys' && earlier !== undefined && later !== undefined) {
      values[fact] = narrowerKey(
        { ...(earlier as SharedKey), secret: (later as SharedKey).secret },
        later as SharedKey,
      );
    } else if (!['id', 'accountId', 'name', 'path'].includes(field)) {
      values[fact] = resolveIdentity({ fact, earlier, later });
    }
  }
  return asValues(values);
}

/** Returns a key that allows only what both do. It isn't disabled for that, or an administrator's own disabling would change nothing. */
export function keyBetween(earlier: SharedKey, later: SharedKey): SharedKey {
  const [old, recent] = [earlier.terms?.policy, later.terms?.policy];
  const { terms, disabled } = narrowerKey(
    { ...later, terms: { ...earlier.terms, policy: recent }, disabled: earlier.disabled },
    later,
  );
  const policy = old === undefined || recent === undefined ? (old ?? recent) : commonTerms(old, recent);
  return {
    ...later,
    secret: earlier.secret === later.secret ? later.secret : unknownSecret([later.secret]),
    disabled,
    terms: policy === undefined ? terms : { ...terms, policy },
  };
}

function commonTerms(earlier: KeyPolicy, later: KeyPolicy): KeyPolicy {
  if (typeof earlier === 'string') return typeof later === 'string' ? commonPolicy(earlier, later) : [];
  return typeof later === 'string' ? [] : narrowerGrants(earlier, later);
}

function unknownSecret(secrets: readonly string[]): string {
  return hash('sha256', JSON.stringify(secrets), 'base64url').slice(0, 40);
}

function narrowerKey(earlier: SharedKey, later: SharedKey): SharedKey {
  // Either secret may be the one that was replaced, so neither may work again when somebody enables the key.
  const secret =
    earlier.secret === later.secret ? later.secret : unknownSecret([earlier.secret, later.secret]);
  // Neither policy need lie within the other.
  const isDisputed =
    secret !== later.secret || !isDeepStrictEqual(earlier.terms?.policy, later.terms?.policy);
  const expiresMs = Math.min(earlier.terms?.expiresMs ?? Infinity, later.terms?.expiresMs ?? Infinity);
  return {
    ...later,
    secret,
    disabled: earlier.disabled || later.disabled || isDisputed,
    terms: expiresMs === Infinity ? later.terms : { ...later.terms, expiresMs },
  };
}

function narrowerGrants(earlier: User['grants'], later: User['grants']): User['grants'] {
  return later
    .map(({ bucket, actions }) => {
      const before = earlier.filter((grant) => grant.bucket === bucket).flatMap((grant) => grant.actions);
      return { bucket, actions: inBoth(before, actions) };
    })
    .filter(({ actions }) => actions.length > 0);
}

function narrowerVersions(earlier: Versions, later: Versions, narrower: Narrowing): Versions {
  const [old = '', recent = ''] = [earlier, later].map(
    ({ versions, defaultVersion }) => versions.find(({ number }) => number === defaultVersion)?.document,
  );
  const document = narrower(old, recent);
  const lastVersion = Math.max(earlier.lastVersion, later.lastVersion);
  if (document === recent || document === old)
    return { ...(document === recent ? later : earlier), lastVersion };
  const number = lastVersion + 1;
  const createdMs = Math.max(...later.versions.map((version) => version.createdMs));
  return {
    lastVersion: number,
    defaultVersion: number,
    versions: [...later.versions.slice(-4), { number, document, createdMs }],
  };
}
