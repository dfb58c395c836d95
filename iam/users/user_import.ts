import { isDeepStrictEqual } from 'node:util';
import { given } from '../../base/given.ts';
import { limits } from '../store/checks.ts';
import type { DirectoryChange } from '../store/directory.ts';
import type { AccessKey, Entities, KeyTerms, Kind, User } from '../store/entities.ts';
import { withVersion } from '../store/policy_versions.ts';
import { listProblems, UserRefusedError } from '../store/user_refusals.ts';
import { widenedAccess } from './widened_access.ts';

/** Fields that keep their stored value if they are undefined, and lose it if they are null. */
type Changes<T> = { readonly [Name in keyof T]?: T[Name] | null | undefined };

/** An entity of an import. What it omits stays as it is stored, so that an omission never lifts a limit. */
type Imported<K extends Kind> = Pick<Entities[K], 'name' | 'accountId'> &
  Changes<Omit<Entities[K], 'name' | 'accountId' | 'keys' | 'grants'>>;

export type ImportedUser = Imported<'user'> & {
  readonly policy: User['grants'];
  readonly keys: readonly ImportedKey[];
};

export interface ImportedKey {
  readonly accessKeyId: string;
  readonly secretAccessKey?: string | undefined;
  readonly createdMs?: number | undefined;
  readonly disabled?: boolean | undefined;
  readonly terms?: Changes<KeyTerms> | undefined;
}

export interface OtherEntities {
  readonly groups?: readonly Imported<'group'>[];
  readonly roles?: readonly Imported<'role'>[];
  /** `document` is the default version. */
  readonly policies?: readonly (Imported<'policy'> & { readonly document: string })[];
  readonly providers?: readonly Imported<'provider'>[];
  /** `role` is a name, because IDs differ between stores. */
  readonly profiles?: readonly (Omit<Imported<'instance-profile'>, 'role'> & Changes<{ role: string }>)[];
}

export interface ImportOptions {
  readonly overwrite: boolean;
  /** Whether a name stands for a user only together with its account. Otherwise the import can move a user. */
  readonly hasNamesPerAccount?: boolean;
}

/** Names of the users of an import, grouped by its effect on them. */
export interface ImportOutcome {
  readonly created: string[];
  readonly replaced: string[];
  readonly unchanged: string[];
  /** Groups, roles, policies, providers and instance profiles that are created or replaced. */
  readonly others: { readonly kind: Kind; readonly name: string; readonly effect: 'created' | 'replaced' }[];
  /** IDs of the keys that are left out, because neither the import nor the store has their secret. */
  readonly skippedKeys: string[];
  /** A line for each way in which an entity or key that exists gets more access. */
  readonly widened: string[];
}

/**
 * Creates or changes the entities, each after those that it can refer to. It removes no entity and no key.
 * @throws UserRefusedError
 */
export async function importEntities(
  change: DirectoryChange,
  input: ImportOptions & OtherEntities & { readonly users: readonly ImportedUser[] },
): Promise<ImportOutcome> {
  const { overwrite, hasNamesPerAccount = false } = input;
  const outcome: ImportOutcome = {
    created: [],
    replaced: [],
    unchanged: [],
    others: [],
    skippedKeys: [],
    widened: [],
  };
  const problems: string[] = [];

  async function store<K extends Kind>(
    kind: K,
    { before, wanted }: { before: Entities[K] | undefined; wanted: Pick<User, 'name' | 'accountId'> },
  ): Promise<void> {
    const { accountId, name } = wanted;
    const entries = Object.entries<unknown>(wanted).filter(([, value]) => value !== undefined);
    const fields = Object.fromEntries(
      entries.map(([field, value]) => [field, value ?? undefined]),
    ) as Partial<Entities[K]>;
    const rules = {
      mayExceedLimit: true,
      hasOlderRules: !('hasAwsId' in wanted && wanted.hasAwsId === true),
    };
    const after = await (before === undefined
      ? change.create({ kind, accountId, name }, fields, rules)
      : change.update({ kind, accountId: before.accountId, name }, () => fields, rules));
    const effect =
      before === undefined ? 'created' : isDeepStrictEqual(before, after) ? 'unchanged' : 'replaced';
    if (kind === 'user') outcome[effect].push(name);
    else if (effect !== 'unchanged') outcome.others.push({ kind, name, effect });
    if (before === undefined || effect === 'unchanged') return;
    if (!overwrite) problems.push(`${kind} '${name}' exists and differs; overwrite it or leave it out`);
    outcome.widened.push(...widenedAccess(kind, { before, after }));
  }

  for (const { document, ...policy } of input.policies ?? []) {
    const before = await change.find({ kind: 'policy', accountId: policy.accountId, name: policy.name });
    await store('policy', {
      before,
      wanted: { ...policy, ...withVersion(before, { document, createdMs: change.nowMs }) },
    });
  }
  for (const [kind, entities = []] of [
    ['provider', input.providers],
    ['group', input.groups],
    ['role', input.roles],
  ] as const) {
    for (const wanted of entities)
      await store(kind, { before: await change.find({ ...wanted, kind }), wanted });
  }
  for (const { role: name, ...profile } of input.profiles ?? []) {
    const kind = 'instance-profile';
    const role =
      typeof name === 'string'
        ? await change.get({ kind: 'role', accountId: profile.accountId, name })
        : name;
    const wanted = { ...profile, role: role && { name: role.name, id: role.id } };
    await store(kind, { before: await change.find({ ...profile, kind }), wanted });
  }

  const usersByName = new Map<string, User[]>();
  for await (const user of change.allUsers())
    usersByName.set(user.name, [...(usersByName.get(user.name) ?? []), user]);
  const matched = input.users.map(({ policy, ...user }) => {
    const namesakes = usersByName.get(user.name) ?? [];
    const before =
      namesakes.find(({ accountId }) => accountId === user.accountId) ??
      namesakes.find(({ hasAwsId }) => !hasAwsId && !hasNamesPerAccount);
    return { policy, user, before };
  });
  // New users come last, where a large import can be committed in parts.
  matched.sort((a, b) => Number(a.before === undefined) - Number(b.before === undefined));
  for (const { policy, user, before } of matched) {
    const taken = await takenKeys(change, { keys: user.keys, before });
    problems.push(...taken);
    if (taken.length > 0) continue;
    const keys = mergedKeys(change, { user, before, skipped: outcome.skippedKeys });
    const wanted = { ...user, grants: policy, keys };
    await store('user', { before, wanted });
  }
  if (problems.length > 0) throw new UserRefusedError('AlreadyExists', listProblems(problems));
  return outcome;
}

async function takenKeys(
  change: DirectoryChange,
  { keys, before }: { readonly keys: readonly ImportedKey[]; readonly before: User | undefined },
): Promise<string[]> {
  const problems = [];
  for (const { accessKeyId } of keys) {
    if (before?.keys.some((key) => key.accessKeyId === accessKeyId) === true) continue;
    const holder = (await change.keyHolder(accessKeyId))?.user;
    if (holder !== undefined) problems.push(`key '${accessKeyId}' belongs to user '${holder.name}' here`);
  }
  return problems;
}

/** Returns the user's keys after the import. Stored keys that the import doesn't name stay as they are. */
function mergedKeys(
  change: DirectoryChange,
  {
    user,
    before,
    skipped,
  }: { user: Pick<ImportedUser, 'name' | 'keys'>; before: User | undefined; skipped: string[] },
): AccessKey[] {
  const keys = new Map(before?.keys.map((key) => [key.accessKeyId, key]));
  for (const key of user.keys) {
    const { accessKeyId, secretAccessKey } = key;
    const old = keys.get(accessKeyId);
    const keepsSecret =
      secretAccessKey === undefined || (old !== undefined && change.hasSecret(old, secretAccessKey));
    const sealed = keepsSecret ? old : change.makeKey({ accessKeyId, secretAccessKey }).key;
    if (sealed === undefined) {
      skipped.push(accessKeyId);
      continue;
    }
    keys.set(accessKeyId, {
      ...sealed,
      disabled: key.disabled ?? old?.disabled ?? false,
      createdMs: old?.createdMs ?? key.createdMs ?? change.nowMs,
      terms: changedTerms(old?.terms, key.terms),
    });
  }
  const plain = [...keys.values()].filter(({ terms }) => terms === undefined).length;
  if (plain > limits.keys.plain || keys.size - plain > limits.keys.service) {
    throw new UserRefusedError(
      'TooManyKeys',
      `user '${user.name}' would have more than ${limits.keys.plain} plain keys or ${limits.keys.service} ` +
        'service-account keys, which are those with a description, an expiry or a policy',
    );
  }
  return [...keys.values()];
}

/** Returns the terms of a key after the changes. Undefined if none are left, which makes it a plain key. */
function changedTerms(
  before: KeyTerms | undefined,
  changes: Changes<KeyTerms> | undefined,
): KeyTerms | undefined {
  const terms = given({
    expiresMs: changed(before?.expiresMs, changes?.expiresMs),
    description: changed(before?.description, changes?.description),
    policy: changed(before?.policy, changes?.policy),
  });
  return Object.keys(terms).length === 0 ? undefined : terms;
}

function changed<T>(before: T | undefined, change: T | null | undefined): T | undefined {
  return change === null ? undefined : (change ?? before);
}
