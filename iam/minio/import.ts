/** Imports the users of MinIO. */
import { isDeepStrictEqual } from 'node:util';
import type { SignInFacts } from '../../auth/policy/warnings.ts';
import { given } from '../../base/given.ts';
import { arnOf } from '../store/arns.ts';
import type { Actor, Directory, DirectoryChange } from '../store/directory.ts';
import { importedDocumentWarnings } from '../store/documents.ts';
import type { AccessKey, Entities, ManagedPolicy, User } from '../store/entities.ts';
import { defaultDocument, withVersion } from '../store/policy_versions.ts';
import { listProblems, UserRefusedError } from '../store/user_refusals.ts';
import { readExport, type MinioExport } from './archive.ts';
import { withDirectoryGroups } from './directory_groups.ts';
import { ownKeysPolicyName } from './own_keys.ts';
import { planImport, type Difference, type Plan, type PlannedKey, type PlannedUser } from './plan.ts';
import { losesDeny, Revocations } from './revocations.ts';

const maxWarnings = 100;

export interface MinioImportOptions {
  readonly directory: Directory;
  readonly actor: Actor;
  readonly accountId: string;
  /** Name of MinIO's root user, whose service accounts are left out without it. */
  readonly rootUser?: string | undefined;
  /** Whether that name is the ID of a key of the config. */
  readonly isRootOfConfig?: boolean | undefined;
  readonly signIn?: SignInFacts | undefined;
  /** Whether the store serves MinIO's admin API. Only then do policies keep their `admin:` actions. */
  readonly withAdmin?: boolean | undefined;
  /** Whether keys with well-known secrets are kept. */
  readonly allowsExampleKeys?: boolean | undefined;
  readonly overwrite: boolean;
  readonly isDryRun: boolean;
}

type Effects = Record<'created' | 'replaced' | 'unchanged', string[]>;
type Switched = Pick<User, 'disabled'>;
type ImportedKind = 'policy' | 'group' | 'user';

export interface MinioOutcome extends Record<ImportedKind, Effects> {
  /** A line for each change that can give more access to something that exists. */
  readonly widened: readonly string[];
  /** A line for each revocation that stays, although MinIO lacks it. */
  readonly kept: readonly string[];
  /** The first parts of the imported policies that never apply. */
  readonly warnings: readonly string[];
  readonly differences: readonly Difference[];
  /** IDs of the keys that are left out. */
  readonly skippedKeys: readonly string[];
}

/**
 * Imports the zip of `mc admin cluster iam export`, after it has checked all of it. It removes no entity, key, boundary or Deny, and
 * enables nothing.
 * @throws UserRefusedError AlreadyExists, InvalidArgument, TooLarge, and the errors of `Directory.change`
 */
export async function importMinio(zip: Uint8Array, options: MinioImportOptions): Promise<MinioOutcome> {
  return importExport(await readExport(zip), options);
}

/** Does what `importMinio` does, with an export that has been read. */
export function importExport(source: MinioExport, options: MinioImportOptions): Promise<MinioOutcome> {
  const { directory, actor, rootUser, isRootOfConfig, withAdmin, allowsExampleKeys, isDryRun } = options;
  const whole = options.signIn?.hasMinioDirectory === true ? withDirectoryGroups(source) : source;
  let plan: Plan | undefined;
  return directory.change(
    actor,
    (change) =>
      new Importer(change, options).run(
        (plan ??= planImport(whole, {
          rootUser,
          isRootOfConfig,
          withAdmin,
          dialect: options.signIn?.dialect,
          allowsExampleKeys,
          nowMs: change.nowMs,
        })),
      ),
    { isDryRun, isLarge: true, mayHaveParts: true },
  );
}

class Importer {
  readonly #change: DirectoryChange;
  readonly #options: MinioImportOptions;
  readonly #effects = { policy: noEffects(), group: noEffects(), user: noEffects() };
  readonly #widened: string[] = [];
  readonly #revocations: Revocations;
  readonly #problems: string[] = [];
  readonly #arns = new Map<string, string>();
  readonly #groupNames = new Map<string, string>();

  constructor(change: DirectoryChange, options: MinioImportOptions) {
    this.#change = change;
    this.#options = options;
    this.#revocations = new Revocations(change, options.accountId);
  }

  async run({ policies, groups, users, ...leftOut }: Plan): Promise<MinioOutcome> {
    for (const { name, document } of policies) {
      const policy = await this.#put({ kind: 'policy', name }, (before) => this.#versions(document, before));
      this.#arns.set(name, arnOf('policy', policy));
    }
    for (const { name, policies: attached, disabled } of groups) {
      const subject = `group '${name}'`;
      const group = await this.#put({ kind: 'group', name }, async (before) => ({
        ...(await this.#revocations.policies(subject, before, {
          attachedPolicies: lookUp(attached, this.#arns),
          inlinePolicies: [],
        })),
        disabled: this.#isDisabled(subject, before, { disabled }) || undefined,
      }));
      this.#groupNames.set(name, group.name);
    }
    // New users come last, where a large import can be committed in parts.
    const { accountId } = this.#options;
    const known = new Set(
      await Array.fromAsync(this.#change.list('user', { accountId }), ({ name }) => name),
    );
    for (const user of users.toSorted((a, b) => Number(known.has(b.name)) - Number(known.has(a.name))))
      if (await this.#isFree(user))
        await this.#put({ kind: 'user', name: user.name }, (before) => this.#userFields(user, before));
    if (this.#problems.length > 0)
      throw new UserRefusedError('AlreadyExists', `nothing was imported: ${listProblems(this.#problems)}`);
    const warnings = [
      ...importedDocumentWarnings({ policies, users }, this.#options.signIn).take(maxWarnings),
    ];
    return { ...this.#effects, warnings, widened: this.#widened, kept: this.#revocations.kept, ...leftOut };
  }

  async #put<K extends ImportedKind>(
    { kind, name }: { readonly kind: K; readonly name: string },
    fieldsOf: (before: Entities[K] | undefined) => Partial<Entities[K]> | Promise<Partial<Entities[K]>>,
  ): Promise<Entities[K]> {
    const place = { kind, name, accountId: this.#options.accountId };
    const before = await this.#change.find(place);
    const fields: Partial<Entities[K]> = await fieldsOf(before);
    const effects = this.#effects[kind];
    if (before === undefined) {
      effects.created.push(name);
      return this.#change.create(place, fields, { mayExceedLimit: true });
    }
    const changed = Object.entries(fields)
      .filter(([field, value]) => !isDeepStrictEqual(value, before[field as keyof Entities[K]]))
      .map(([field]) => field);
    (changed.length === 0 ? effects.unchanged : effects.replaced).push(name);
    if (changed.length === 0) return before;
    if (!this.#options.overwrite) {
      const parts =
        kind === 'policy' ? ['its document'] : changed.flatMap((field) => partsOf(field, before, fields));
      this.#problems.push(
        `${kind} '${name}' exists and differs in ${parts.join(', ')}; overwrite it, or rename one of the two`,
      );
      return before;
    }
    if (kind !== 'user') this.#widened.push(`${kind} '${name}' gets other rights, and so do all who have it`);
    else if (changed.some((field) => field !== 'keys' && field !== 'disabled'))
      this.#widened.push(
        `user '${name}' gets the policies and groups that it has in MinIO, in place of its own`,
      );
    return this.#change.update(place, () => fields);
  }

  /** The former default version stays, so that an overwritten policy can be restored. */
  #versions(document: string, before: ManagedPolicy | undefined): Partial<ManagedPolicy> {
    const stored = defaultDocument(before);
    if (before !== undefined && losesDeny(stored, document)) {
      this.#revocations.kept.push(
        `policy '${before.name}' keeps its document, which has a Deny that MinIO's lacks`,
      );
      return {};
    }
    const versions = before?.versions.filter(({ number }) => number === before.defaultVersion) ?? [];
    return withVersion(before && { ...before, versions }, { document, createdMs: this.#change.nowMs });
  }

  /** Returns false, and records the problem, if the store has something that even `overwrite` must not replace. */
  async #isFree({ name, keys }: PlannedUser): Promise<boolean> {
    const { accountId } = this.#options;
    const count = this.#problems.length;
    const before = await this.#change.find({ kind: 'user', accountId, name });
    // An administrator could be the last one. Another spelling would give `${aws:username}` another value.
    if (before !== undefined && (before.admin || before.external !== undefined || before.name !== name))
      this.#problems.push(
        `user '${name}' can't replace the ${before.admin ? 'administrator' : 'user'} '${before.name}'; rename or remove one of the two`,
      );
    for (const { accessKeyId } of keys) {
      const holder = await this.#change.userOfKey(accessKeyId);
      if (holder !== undefined && (holder.accountId !== accountId || holder.name !== name))
        this.#problems.push(
          `key '${accessKeyId}' belongs to user '${holder.name}' of account '${holder.accountId}' here`,
        );
    }
    return this.#problems.length === count;
  }

  async #userFields(user: PlannedUser, before: User | undefined): Promise<Partial<User>> {
    const subject = `user '${user.name}'`;
    const keys = new Map(before?.keys.map((key) => [key.accessKeyId, key]));
    const disabled = this.#isDisabled(subject, before, user);
    if (before?.boundary !== undefined)
      this.#revocations.kept.push(`${subject} keeps its permissions boundary`);
    for (const planned of user.keys) {
      const stored = keys.get(planned.accessKeyId);
      const ofUser = `key '${planned.accessKeyId}' of ${subject}`;
      const key = this.#key(ofUser, planned, stored);
      if (before !== undefined)
        this.#widened.push(...widenedKey(stored, key).map((line) => `${ofUser} ${line}`));
      keys.set(key.accessKeyId, key);
    }
    return {
      disabled,
      grants: [],
      ...(await this.#revocations.policies(subject, before, {
        inlinePolicies: this.#inlinePolicies(user, before),
        attachedPolicies: lookUp(user.policies, this.#arns),
      })),
      groups: await this.#revocations.groups(subject, before, lookUp(user.groups, this.#groupNames)),
      keys: [...keys.values()],
    };
  }

  /** Earlier versions gave no policy for own keys. Its absence alone must not make a repeated import fail. */
  #inlinePolicies(user: PlannedUser, before: User | undefined): User['inlinePolicies'] {
    const has = ({ inlinePolicies }: PlannedUser | User): boolean =>
      inlinePolicies.some(({ name }) => name === ownKeysPolicyName);
    if (before === undefined || this.#options.overwrite || has(before) || !has(user))
      return user.inlinePolicies;
    this.#revocations.kept.push(
      `user '${user.name}' stays without the policy '${ownKeysPolicyName}'; overwrite it to let it manage its keys`,
    );
    return user.inlinePolicies.filter(({ name }) => name !== ownKeysPolicyName);
  }

  #key(subject: string, { disabled, terms, ...pair }: PlannedKey, stored: AccessKey | undefined): AccessKey {
    const keepsSecret = stored !== undefined && this.#change.hasSecret(stored, pair.secretAccessKey);
    const { accessKeyId, sealedSecret, createdMs } = keepsSecret ? stored : this.#change.makeKey(pair).key;
    const [policy, next] = [stored?.terms?.policy, terms?.policy].map((one) =>
      typeof one === 'string' ? one : undefined,
    );
    const keepsPolicy = losesDeny(policy, next);
    if (keepsPolicy) this.#revocations.kept.push(`${subject} keeps its policy, which has a Deny`);
    return {
      ...{ accessKeyId, sealedSecret, createdMs },
      disabled: this.#isDisabled(subject, stored, { disabled }),
      ...given({ terms: keepsPolicy ? { ...terms, policy } : terms }),
    };
  }

  #isDisabled(
    subject: string,
    stored: Pick<Entities['group'], 'disabled'> | undefined,
    { disabled }: Switched,
  ): boolean {
    if (disabled || stored?.disabled !== true) return disabled;
    this.#revocations.kept.push(`${subject} stays disabled`);
    return true;
  }
}

/** Names a field that differs, for a refusal. */
function partsOf(field: string, before: object, after: object): string[] {
  if (field === 'disabled') return ['being enabled'];
  if (field !== 'keys') return [`its ${field.replace('Policies', ' policies')}`];
  const [stored, planned] = [(before as User).keys, (after as User).keys];
  return planned
    .filter((key, at) => !isDeepStrictEqual(key, stored[at]))
    .map(({ accessKeyId }) => `key '${accessKeyId}'`);
}

function widenedKey(before: AccessKey | undefined, after: AccessKey): string[] {
  if (before === undefined) return ['is new'];
  const { policy, expiresMs = Infinity } = before.terms ?? {};
  return [
    ...((after.terms?.expiresMs ?? Infinity) > expiresMs ? ['expires later, or never'] : []),
    ...(policy !== undefined && policy !== after.terms?.policy ? ['gets another policy, or none'] : []),
  ];
}

function noEffects(): Effects {
  return { created: [], replaced: [], unchanged: [] };
}

function lookUp(names: readonly string[], stored: ReadonlyMap<string, string>): string[] {
  return names.map((name) => stored.get(name) ?? name);
}
