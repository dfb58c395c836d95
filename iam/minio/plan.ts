/** Decides which policies, groups, users and keys an export of MinIO becomes. It doesn't read the store. */
import { createHash } from 'node:crypto';
import { PolicyError } from '../../auth/errors.ts';
import { isExampleKey } from '../../auth/example_keys.ts';
import { checkDocument } from '../../auth/policy/access.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';
import { given } from '../../base/given.ts';
import { isValidName, limits } from '../store/checks.ts';
import { ofConfigKeyPolicyName, type KeyTerms } from '../store/entities.ts';
import type { NewKey } from '../store/key_pair.ts';
import { importableKeyId, importableSecret, isDotSegment } from '../store/path_names.ts';
import type { MinioExport, ServiceAccount } from './archive.ts';
import { builtInPolicies, keepPolicy } from '../../auth/policy/minio/documents.ts';
import { ownKeysPolicy } from './own_keys.ts';
import { deniesNewKeys, denyAll, translatePolicy, type Translation } from '../../auth/policy/minio/policy.ts';

export interface PlannedKey extends NewKey {
  readonly disabled: boolean;
  readonly terms?: KeyTerms;
}

export interface PlannedUser {
  readonly name: string;
  readonly disabled: boolean;
  readonly policies: readonly string[];
  readonly inlinePolicies: readonly { readonly name: string; readonly document: string }[];
  readonly groups: readonly string[];
  readonly keys: readonly PlannedKey[];
}

/** Something that isn't carried over as it was. */
export interface Difference {
  readonly kind: 'policy' | 'group' | 'user' | 'key';
  /** Its name in MinIO. */
  readonly name: string;
  /** control/move_in/user_losses.ts tells a loss by these words. */
  readonly reason: string;
}

export interface Plan {
  readonly policies: readonly { readonly name: string; readonly document: string }[];
  readonly groups: readonly {
    readonly name: string;
    readonly policies: readonly string[];
    readonly disabled: boolean;
  }[];
  readonly users: readonly PlannedUser[];
  readonly differences: readonly Difference[];
  readonly skippedKeys: readonly string[];
}

export interface PlanOptions {
  /** Name of MinIO's root user. The export doesn't tell it from a former root user, whose keys have no rights. */
  readonly rootUser?: string | undefined;
  /** Whether that name is the ID of a key of the config. Then its service accounts end with that key. */
  readonly isRootOfConfig?: boolean | undefined;
  readonly nowMs: number;
  /** Default: `aws`. */
  readonly dialect?: Dialect | undefined;
  /** Whether policies are kept as MinIO's admin API keeps them: with their `admin:` actions and their originals. */
  readonly withAdmin?: boolean | undefined;
  /** Whether keys with well-known secrets are kept. */
  readonly allowsExampleKeys?: boolean | undefined;
}

/** A policy or a group, by its name in s3d. */
interface Attachment extends Pick<Translation, 'hasDeny' | 'loneListings'> {
  readonly name: string;
}
interface Group extends Attachment {
  readonly policies: readonly Attachment[];
  readonly disabled: boolean;
}

type Subject = Pick<Difference, 'kind' | 'name'>;

const rootPolicy = { Statement: [{ Effect: 'Allow', Action: 's3:*', Resource: '*' }] };
/** MinIO copies these claims of an OIDC provider, a directory or a certificate into a person's service accounts. */
const externalClaims = ['sub', 'iss', 'roleArn', 'ldapUser'];
/** Name of the inline policy of the user that holds the root user's service accounts. */
const rootPolicyName = 'minio-root';
/** Description of a service account that has none. */
export const unnamedKey = 'service account from MinIO';
const maxDescriptionLength = 256;

export function planImport(source: MinioExport, options: PlanOptions): Plan {
  return new Planner(source, options).plan();
}

class Planner {
  readonly #source: MinioExport;
  readonly #options: PlanOptions;
  readonly #differences: Difference[] = [];
  /** Policies and groups that arrive, by their names in MinIO. */
  readonly #policies = new Map<string, Attachment & { readonly document: string }>();
  readonly #groups = new Map<string, Group>();
  /** Names of MinIO's policies that forbid new service accounts, also of those that are left out. */
  readonly #denyingKeys = new Set<string>();

  constructor(source: MinioExport, options: PlanOptions) {
    this.#source = source;
    this.#options = options;
  }

  plan(): Plan {
    this.#readPolicies();
    this.#readGroups();
    const users = this.#users();
    for (const [name, policies] of this.#source['stsuser_mappings.json'])
      this.#note({ kind: 'user', name }, externalMapping(policies));
    const keyIds = new Set(users.flatMap(({ keys }) => keys.map(({ accessKeyId }) => accessKeyId)));
    return {
      policies: [...this.#policies.values()].map(({ name, document }) => ({ name, document })),
      groups: [...this.#groups.values()].map(({ name, policies, disabled }) => ({
        name,
        policies: namesOf(policies),
        disabled,
      })),
      users,
      differences: this.#differences,
      skippedKeys: [...this.#source['users.json'].keys(), ...this.#source['svcaccts.json'].keys()].filter(
        (id) => !keyIds.has(id),
      ),
    };
  }

  #note(subject: Subject, ...reasons: readonly string[]): void {
    for (const reason of reasons) this.#differences.push({ ...subject, reason });
  }

  #translate(json: unknown, withheld?: string): Translation {
    const options = { hasOwnUsers: this.#source['users.json'].size > 0, withheld, problemOf };
    const { withAdmin, dialect } = this.#options;
    if (withAdmin !== true && dialect?.policyMeaning !== true) return translatePolicy(json, options);
    return keepPolicy(json, { ...options, dialect });
  }

  #readPolicies(): void {
    const all = this.#source['policies.json'];
    const rename = this.#renamer('policy', all.keys());
    for (const [name, json] of all) {
      if (deniesNewKeys(json)) this.#denyingKeys.add(name);
      const { document, notes, ...rest } = this.#translate(json);
      const subject = { kind: 'policy', name } as const;
      this.#note(subject, ...notes);
      if (document === undefined)
        this.#note(subject, 'is left out, because it allows and denies nothing here');
      else this.#policies.set(name, { ...rest, name: rename(name), document });
    }
  }

  #readGroups(): void {
    const { 'groups.json': all, 'group_mappings.json': mappings } = this.#source;
    const rename = this.#renamer('group', all.keys());
    for (const [name, { status }] of all) {
      const subject = { kind: 'group', name } as const;
      const policies = this.#attached(subject, mappings.get(name));
      if (policies === undefined) {
        this.#note(subject, 'is left out, because too many of its policies have a Deny');
        continue;
      }
      const disabled = status !== 'enabled';
      const hasDeny = disabled || policies.some((policy) => policy.hasDeny);
      this.#groups.set(name, {
        name: rename(name),
        policies,
        disabled,
        hasDeny,
        loneListings: loneListingsOf(policies),
      });
    }
    for (const [name, policies] of mappings)
      if (!all.has(name)) this.#note({ kind: 'group', name }, externalMapping(policies));
  }

  #users(): PlannedUser[] {
    const { 'users.json': all, 'groups.json': groups, 'svcaccts.json': accounts } = this.#source;
    const memberships = Map.groupBy(
      [...groups].flatMap(([group, { members }]) =>
        [...new Set(members)].map((member) => ({ group, member })),
      ),
      ({ member }) => member,
    );
    const isExternal = ({ claims }: ServiceAccount): boolean =>
      externalClaims.some((claim) => claims?.[claim] !== undefined);
    const services = Map.groupBy(accounts, ([, account]) =>
      isExternal(account) ? undefined : account.parent,
    );
    const { rootUser } = this.#options;
    const names = new Set([
      ...all.keys(),
      ...(rootUser !== undefined && services.has(rootUser) ? [rootUser] : []),
    ]);
    const users = new Map<string, PlannedUser>();
    for (const name of names) {
      const twin = users.get(name.toLowerCase())?.name;
      if (twin === undefined && isValidName('user', name) && !isDotSegment(name)) {
        const inGroups = memberships.get(name)?.map(({ group }) => group) ?? [];
        users.set(name.toLowerCase(), this.#user(name, { inGroups, services: services.get(name) ?? [] }));
        services.delete(name);
        continue;
      }
      // Under another name, `${aws:username}` would open other folders.
      const rule =
        twin === undefined
          ? 'a name has 1 to 64 letters, digits and _.@+=,-'
          : `its name differs from '${twin}' only in case`;
      this.#note({ kind: 'user', name }, `is left out, because ${rule}`);
    }
    for (const [parent, orphans] of services) {
      let reason = `its user '${parent}' is left out`;
      if (parent === undefined)
        reason = 'it belongs to a person of an OIDC provider or a directory, who must make a new key';
      else if (!names.has(parent))
        reason = `the export has no user '${parent}'; if that is MinIO's root user, name it with -minio-root`;
      for (const [name] of orphans) this.#note({ kind: 'key', name }, `is left out, because ${reason}`);
    }
    return [...users.values()];
  }

  #user(
    name: string,
    {
      inGroups,
      services,
    }: { readonly inGroups: readonly string[]; readonly services: readonly [string, ServiceAccount][] },
  ): PlannedUser {
    const subject = { kind: 'user', name } as const;
    const own = this.#source['users.json'].get(name);
    const policies = this.#attached(subject, this.#source['user_mappings.json'].get(name));
    const groups = this.#within(subject, {
      items: inGroups.flatMap((group) => this.#groups.get(group) ?? []),
      max: limits.groupsPerUser,
      kind: 'group',
    });
    const lostGroup = inGroups.find((group) => !this.#groups.has(group));
    const isIncomplete = policies === undefined || groups === undefined;
    if (lostGroup !== undefined)
      this.#note(subject, `is disabled, because its group '${lostGroup}' is left out`);
    if (isIncomplete)
      this.#note(subject, 'gets no rights, because too many of its policies or groups have a Deny');

    const loneListings = loneListingsOf([...(policies ?? []), ...(groups ?? [])]);
    const serviceKeys = services.flatMap(([id, account]) => this.#serviceKey(id, { account, loneListings }));
    for (const { accessKeyId } of serviceKeys.splice(limits.keys.service))
      this.#note(
        { kind: 'key', name: accessKeyId },
        `is left out, because a user has at most ${limits.keys.service} service-account keys`,
      );
    const plainKeys =
      own === undefined
        ? []
        : this.#usable({ accessKeyId: name, secretAccessKey: own.secretKey, disabled: false });
    const ownKeys = isIncomplete ? [] : this.#ownKeys(name, inGroups);
    const ofRoot = this.#options.withAdmin === true ? builtInPolicies.get('consoleAdmin') : rootPolicy;
    const rootDocument = own === undefined ? this.#translate(ofRoot).document : undefined;
    const rootName = this.#options.isRootOfConfig === true ? ofConfigKeyPolicyName : rootPolicyName;
    return {
      name,
      disabled: lostGroup !== undefined || (own !== undefined && own.status !== 'enabled'),
      policies: isIncomplete ? [] : namesOf(policies),
      inlinePolicies: rootDocument === undefined ? ownKeys : [{ name: rootName, document: rootDocument }],
      groups: isIncomplete ? [] : namesOf(groups),
      keys: [...plainKeys, ...serviceKeys],
    };
  }

  /** MinIO lets a user make keys if it has any policy, and none denies it. No Deny stops listing and deleting them. */
  #ownKeys(name: string, inGroups: readonly string[]): PlannedUser['inlinePolicies'] {
    const { 'user_mappings.json': ofUsers, 'group_mappings.json': ofGroups } = this.#source;
    const held = [ofUsers.get(name), ...inGroups.map((group) => ofGroups.get(group))]
      .flatMap((policies) => policies ?? [])
      .filter((policy) => this.#source['policies.json'].has(policy));
    if (held.length === 0) return [];
    return [ownKeysPolicy({ mayCreate: !held.some((policy) => this.#denyingKeys.has(policy)) })];
  }

  #serviceKey(
    id: string,
    {
      account,
      loneListings,
    }: { readonly account: ServiceAccount; readonly loneListings: ReadonlySet<string> },
  ): PlannedKey[] {
    const subject = { kind: 'key', name: id } as const;
    // MinIO writes the year 1970, or the year 1, for a key that never expires.
    const expiresMs = Math.max(0, Date.parse(account.expiration ?? '1970-01-01')) || undefined;
    if (expiresMs !== undefined && expiresMs <= this.#options.nowMs) {
      this.#note(subject, 'is left out, because it has expired');
      return [];
    }
    let policy: string | undefined;
    if (hasOwnPolicy(account)) {
      let own = this.#translate(account.sessionPolicy ?? null);
      // MinIO lists versions only if the key and its user are allowed the same one of the two actions.
      if (
        own.loneListings.size > 0 &&
        loneListings.size > 0 &&
        own.loneListings.union(loneListings).size > 1
      ) {
        own = this.#translate(account.sessionPolicy, 's3:ListBucketVersions');
        if (this.#options.dialect?.policyMeaning !== true)
          this.#note(
            subject,
            "can't list versions, because its policy and its user's allow that by different actions",
          );
      }
      this.#note(
        subject,
        ...own.notes.map(
          (note) => `has a policy${note.startsWith('statement') ? ' whose' : ' that'} ${note}`,
        ),
      );
      policy = own.document ?? denyAll;
    }
    const text = [account.name, account.description].filter(Boolean).join(': ') || unnamedKey;
    const terms = given({
      expiresMs,
      description: text.slice(0, maxDescriptionLength).toWellFormed(),
      policy,
    });
    return this.#usable({
      accessKeyId: id,
      secretAccessKey: account.secretKey,
      disabled: !['on', 'enabled'].includes(account.status),
      terms,
    });
  }

  #usable(key: PlannedKey): PlannedKey[] {
    let problem: string | undefined;
    if (!importableKeyId.test(key.accessKeyId)) problem = 'an ID has 3 to 128 letters, digits and _.@+-';
    else if (!importableSecret.test(key.secretAccessKey))
      problem = 'a secret has 8 to 256 characters, and no control characters';
    else if (isExampleKey(key) && this.#options.allowsExampleKeys !== true)
      problem = 'its secret is easy to guess';
    if (problem === undefined) return [key];
    this.#note(
      { kind: 'key', name: key.accessKeyId },
      `is left out, because ${problem}; make a new one with 's3d admin key add'`,
    );
    return [];
  }

  /** Returns the policies of a user or a group, or undefined if a Deny would get lost. */
  #attached(subject: Subject, names: readonly string[] = []): readonly Attachment[] | undefined {
    for (const name of names)
      if (!this.#source['policies.json'].has(name))
        this.#note(subject, `doesn't get the policy '${name}', which MinIO doesn't have either`);
    const items = [...new Set(names)].flatMap((name) => this.#policies.get(name) ?? []);
    return this.#within(subject, { items, max: limits.attachedPolicies, kind: 'policy' });
  }

  /** Leaves out what exceeds a limit, but never something with a Deny: then it returns undefined. */
  #within(
    subject: Subject,
    {
      items,
      max,
      kind,
    }: { readonly items: readonly Attachment[]; readonly max: number; readonly kind: 'policy' | 'group' },
  ): readonly Attachment[] | undefined {
    const kept = items.toSorted(
      (a, b) => Number(b.hasDeny) - Number(a.hasDeny) || (a.name < b.name ? -1 : 1),
    );
    const excess = kept.splice(max);
    if (excess.some(({ hasDeny }) => hasDeny)) return undefined;
    this.#note(
      subject,
      ...excess.map(({ name }) => `doesn't get the ${kind} '${name}', because the limit is ${max}`),
    );
    return kept;
  }

  /** Names that differ only in case are all changed, so that a provider's claim can't reach the wrong one. */
  #renamer(kind: 'policy' | 'group', names: Iterable<string>): (name: string) => string {
    const alike = Map.groupBy(names, (name) => name.toLowerCase());
    return (name) => {
      const isValid = isValidName(kind, name) && !isDotSegment(name);
      if (isValid && alike.get(name.toLowerCase())?.length === 1) return name;
      const ours = substituteName(name);
      const rule = isValid ? 'names ignore case' : 'a name has 1 to 128 letters, digits and _.@+=,-';
      this.#note({ kind, name }, `is named '${ours}', because ${rule}`);
      return ours;
    };
  }
}

/** Returns the name of a policy or group that can't keep the one it had in MinIO. */
export function substituteName(name: string): string {
  const hash = createHash('sha256').update(name).digest('hex').slice(0, 8);
  return `${name.slice(0, 100).replace(/[^\w.@+=,-]/g, '-')}-${hash}`;
}

/** MinIO ignores a policy without any field. One that has a version and no statements allows nothing. */
function hasOwnPolicy({ sessionPolicy, claims }: ServiceAccount): boolean {
  if (sessionPolicy === undefined || sessionPolicy === null)
    return claims?.['sa-policy'] === 'embedded-policy';
  return (
    typeof sessionPolicy !== 'object' ||
    Object.values(sessionPolicy).some((value) => value !== '' && value !== null)
  );
}

/** Returns why the store would refuse a document. */
export function problemOf(document: string): string | undefined {
  try {
    checkDocument(document, 'identity');
    return undefined;
  } catch (error) {
    if (error instanceof PolicyError) return error.message;
    throw error;
  }
}

function externalMapping(policies: readonly string[]): string {
  return `is left out, because it belongs to an OIDC provider or a directory; give it ${policies.join(', ') || 'its policies'} in [[oidc]] or [ldap] of the config`;
}

function namesOf(items: readonly Attachment[]): string[] {
  return items.map(({ name }) => name).sort();
}

function loneListingsOf(items: readonly Attachment[]): ReadonlySet<string> {
  return new Set(items.flatMap(({ loneListings }) => [...loneListings]));
}
