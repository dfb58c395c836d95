/** Makes the policies, groups, roles and users of an account as they are declared, in one transaction. */
import { isDeepStrictEqual } from 'node:util';
import type { Credential } from '../../auth/credentials.ts';
import { given } from '../../base/given.ts';
import { arnOf } from '../../iam/store/arns.ts';
import { isSameName } from '../../iam/store/checks.ts';
import type { DirectoryChange } from '../../iam/store/directory.ts';
import type {
  AccessKey,
  Entities,
  EntityName,
  Group,
  ManagedPolicy,
  Role,
  User,
} from '../../iam/store/entities.ts';
import { usesOf } from '../../iam/store/entity_rows.ts';
import { defaultDocument, withVersion } from '../../iam/store/policy_versions.ts';
import { UserRefusedError } from '../../iam/store/user_refusals.ts';
import { grantWarnings } from '../../iam/users/user_warnings.ts';
import type { Change, Leftover } from './shapes.ts';
import {
  ownPolicyName,
  type Declaration,
  type DeclaredGroup,
  type DeclaredKey,
  type DeclaredPolicy,
  type DeclaredRole,
  type DeclaredUser,
} from './declaration.ts';
import { difference, isSameDocument } from './difference.ts';
import { identityFields } from './identity_fields.ts';
import { below, DeclarationError } from '../../base/text/declaration_problems.ts';

const tables = { user: 'users', role: 'roles', group: 'groups', policy: 'policies' } as const;
type Kind = keyof typeof tables;

export interface IdentityOptions {
  readonly accountId: string;
  readonly prune: boolean;
  /** Pruning takes nothing from it. */
  readonly caller: Credential;
  /**
   * Present at a start, which must not undo what an operator did to a key: it enables none, and doesn't set these
   * secrets, which an earlier start has set.
   */
  readonly usedKeys?: ReadonlySet<DeclaredKey> | undefined;
}

export interface IdentityOutcome {
  readonly changes: readonly Omit<Change, 'done'>[];
  readonly leftovers: readonly Leftover[];
  readonly warnings: readonly string[];
}

/** @throws DeclarationError */
export async function changeIdentities(
  change: DirectoryChange,
  { declaration, ...options }: IdentityOptions & { readonly declaration: Declaration },
): Promise<IdentityOutcome> {
  const work = new Identities(change, options);
  await work.make(declaration);
  const { changes, leftovers, warnings } = work;
  return { changes, leftovers, warnings };
}

/** An entity that is being declared. */
interface Subject {
  readonly place: string;
  /** Why pruning takes nothing from it. */
  readonly kept: string | undefined;
}

class Identities implements IdentityOutcome {
  readonly changes: Omit<Change, 'done'>[] = [];
  readonly leftovers: Leftover[] = [];
  readonly warnings: string[] = [];
  readonly #change: DirectoryChange;
  readonly #options: IdentityOptions;
  /** Kinds and stored names of the declared entities. */
  readonly #declared = new Set<string>();

  constructor(change: DirectoryChange, options: IdentityOptions) {
    this.#change = change;
    this.#options = options;
  }

  async make(declaration: Declaration): Promise<void> {
    const { policies = {}, groups = {}, roles = {}, users = {} } = declaration;
    for (const [name, one] of Object.entries(policies))
      await this.#put('policy', name, async (old, subject) => this.#policy(one, old, subject));
    for (const [name, one] of Object.entries(groups))
      await this.#put('group', name, (old, subject) => this.#holder(one, old, subject));
    for (const [name, one] of Object.entries(roles))
      await this.#put('role', name, (old, subject) => this.#role(one, old, subject));
    for (const [name, one] of Object.entries(users))
      await this.#put('user', name, (old, subject) => this.#user(one, old, subject));
    // Holders go before the things that they hold.
    for (const kind of ['user', 'role', 'group', 'policy'] as const) {
      if (declaration[tables[kind]] !== undefined) await this.#others(kind);
    }
  }

  async #put<K extends Kind>(
    kind: K,
    name: string,
    fieldsFor: (old: Entities[K] | undefined, subject: Subject) => Promise<Partial<Entities[K]>>,
  ): Promise<void> {
    const place = below(tables[kind], name);
    const entity = { kind, accountId: this.#options.accountId, name };
    await at(place, async () => {
      const old = await this.#change.find(entity);
      this.#declared.add(`${kind} ${old?.name ?? name}`);
      const fields = await fieldsFor(old, {
        place,
        kept: this.#callersOwn({ ...entity, name: old?.name ?? name }),
      });
      if (old !== undefined && isDeepStrictEqual(given({ ...old, ...fields }), given(old))) return;
      const next = await (old === undefined
        ? this.#change.create(entity, given(fields) as typeof fields)
        : this.#change.update(entity, () => fields));
      const changed = difference(old && identityFields(old), identityFields(next, old));
      this.changes.push({ action: old === undefined ? 'create' : 'change', place, fields: changed });
    });
  }

  #policy(
    declared: DeclaredPolicy,
    old: ManagedPolicy | undefined,
    subject: Subject,
  ): Partial<ManagedPolicy> {
    const { document, description } = declared;
    const fields = { ...given({ description }), tags: this.#tags(declared.tags, old?.tags, subject) };
    if (isSameDocument(defaultDocument(old), document)) return fields;
    return { ...fields, ...withVersion(old, { document, createdMs: this.#change.nowMs }) };
  }

  async #holder(
    declared: DeclaredGroup,
    old: Group | undefined,
    subject: Subject,
  ): Promise<Partial<Omit<Group, 'disabled'>>> {
    const attached: string[] = [];
    for (const [index, name] of declared.policies.entries())
      attached.push(await this.#policyArn(name, below(subject.place, 'policies', index)));
    const inline = Object.entries({
      ...declared.inline_policies,
      ...given({ [ownPolicyName]: declared.policy }),
    }).map(([name, document]) => {
      const stored = old?.inlinePolicies.find((one) => isSameName(one.name, name));
      return stored !== undefined && isSameDocument(stored.document, document)
        ? stored
        : { name: stored?.name ?? name, document };
    });
    return {
      ...given({ path: declared.path }),
      attachedPolicies: this.#merge(attached, old?.attachedPolicies, {
        subject,
        field: 'policies',
        nameOf: String,
      }),
      inlinePolicies: this.#merge(inline, old?.inlinePolicies, {
        subject,
        field: 'inline_policies',
        nameOf: ({ name }) => name,
      }),
    };
  }

  async #role(declared: DeclaredRole, old: Role | undefined, subject: Subject): Promise<Partial<Role>> {
    const { trust_policy: trustPolicy, description, max_session_seconds: maxSessionS } = declared;
    return {
      ...(await this.#holder(declared, old, subject)),
      ...(isSameDocument(old?.trustPolicy, trustPolicy) ? {} : { trustPolicy }),
      ...given({ description, maxSessionS }),
      boundary: await this.#boundary(declared.boundary, old?.boundary, subject),
      tags: this.#tags(declared.tags, old?.tags, subject),
    };
  }

  async #user(declared: DeclaredUser, old: User | undefined, subject: Subject): Promise<Partial<User>> {
    const { accountId } = this.#options;
    const { place } = subject;
    if (old?.external !== undefined)
      throw new UserRefusedError(
        'AlreadyExists',
        `this user holds the keys of a person of '${old.external.provider}'`,
      );
    const groups: string[] = [];
    for (const [index, name] of declared.groups.entries())
      groups.push(
        (await at(below(place, 'groups', index), () => this.#change.get({ kind: 'group', accountId, name })))
          .name,
      );
    this.warnings.push(
      ...grantWarnings(declared.grants ?? []).map((warning) => `${place}.grants: ${warning}`),
    );
    const keys = declared.keys.flatMap((key) => {
      const stored = old?.keys.find(({ accessKeyId }) => accessKeyId === key.access_key_id);
      return this.#key(key, stored, below(place, 'keys', key.access_key_id)) ?? [];
    });
    const { grants = [], admin = false } = old ?? {};
    return {
      ...(await this.#holder(declared, old, subject)),
      ...given({ email: declared.email }),
      admin: declared.admin ?? (admin && this.#stays(subject, 'admin')),
      grants: declared.grants ?? (grants.length > 0 && this.#stays(subject, 'grants') ? grants : []),
      groups: this.#merge(groups, old?.groups, { subject, field: 'groups', nameOf: String }),
      keys: this.#merge(keys, old?.keys, {
        subject,
        field: 'keys',
        nameOf: ({ accessKeyId }) => accessKeyId,
      }),
      boundary: await this.#boundary(declared.boundary, old?.boundary, subject),
      tags: this.#tags(declared.tags, old?.tags, subject),
    };
  }

  #key(declared: DeclaredKey, old: AccessKey | undefined, place: string): AccessKey | undefined {
    const {
      access_key_id: accessKeyId,
      secret_access_key: secretAccessKey,
      expires: expiresMs,
      description,
    } = declared;
    const { usedKeys } = this.#options;
    let key = old;
    if (old === undefined || !this.#change.hasSecret(old, secretAccessKey)) {
      if (usedKeys?.has(declared) === true) {
        const fate = old === undefined ? 'the key was removed' : 'the secret was replaced';
        this.warnings.push(
          `${place}: ${fate} after an earlier start, and a start doesn't bring it back; declare a new secret`,
        );
      } else {
        const made = this.#change.makeKey({ accessKeyId, secretAccessKey }).key;
        key = { ...made, ...old, sealedSecret: made.sealedSecret };
      }
    }
    if (key === undefined) return undefined;
    const disabled =
      declared.disabled === true ||
      (key.disabled && (declared.disabled === undefined || usedKeys !== undefined));
    if (disabled && declared.disabled !== true)
      this.warnings.push(
        `${place}: the key was disabled, and stays so; 's3d admin key enable' allows it again`,
      );
    if (expiresMs !== undefined && expiresMs <= this.#change.nowMs)
      this.warnings.push(`${place}: the key has expired`);
    const stored = key.terms?.policy;
    const isSame =
      typeof stored === 'string' && declared.policy !== undefined && isSameDocument(stored, declared.policy);
    const terms = {
      ...key.terms,
      ...given({ expiresMs, description, policy: isSame ? stored : declared.policy }),
    };
    for (const [field, limit] of [
      ['expires', terms.expiresMs],
      ['policy', terms.policy],
    ] as const) {
      if (limit !== undefined && declared[field] === undefined)
        this.leftovers.push({
          place: below(place, field),
          kept: 'a key never loses a limit; declare a new key',
        });
    }
    return { ...key, disabled, ...(Object.keys(terms).length > 0 ? { terms } : {}) };
  }

  async #boundary(
    declared: string | undefined,
    old: string | undefined,
    subject: Subject,
  ): Promise<string | undefined> {
    if (declared !== undefined) return this.#policyArn(declared, below(subject.place, 'boundary'));
    return old !== undefined && this.#stays(subject, 'boundary') ? old : undefined;
  }

  #tags(declared: DeclaredUser['tags'], old: User['tags'] | undefined, subject: Subject): User['tags'] {
    const tags = Object.entries(declared ?? {}).map(([key, value]) => ({ key, value }));
    return this.#merge(tags, old, { subject, field: 'tags', nameOf: ({ key }) => key });
  }

  async #policyArn(name: string, place: string): Promise<string> {
    const policy = await this.#change.findPolicy(this.#options.accountId, name);
    if (policy !== undefined) return arnOf('policy', policy);
    throw new DeclarationError([
      { place, message: `neither the file nor the store has the policy '${name}'`, code: 'NoSuchEntity' },
    ]);
  }

  /** Returns the declared items and those old ones that stay. Items keep their positions, so that order is no change. */
  #merge<T>(
    declared: readonly T[],
    old: readonly T[] | undefined,
    {
      subject,
      field,
      nameOf,
    }: { readonly subject: Subject; readonly field: string; readonly nameOf: (item: T) => string },
  ): T[] {
    const items = new Map((old ?? []).map((item) => [nameOf(item), item]));
    const names = new Set(declared.map(nameOf));
    for (const name of items.keys())
      if (!names.has(name) && !this.#stays(subject, field, name)) items.delete(name);
    for (const item of declared) items.set(nameOf(item), item);
    return [...items.values()];
  }

  /** Decides about something that isn't declared, and reports it if it stays. */
  #stays({ place, kept }: Subject, ...parts: readonly string[]): boolean {
    if (this.#options.prune && kept === undefined) return false;
    this.leftovers.push({ place: below(place, ...parts), ...given({ kept }) });
    return true;
  }

  async #others(kind: Kind): Promise<void> {
    const { accountId } = this.#options;
    for (const entity of await Array.fromAsync(this.#change.list(kind, { accountId }))) {
      if (
        this.#declared.has(`${kind} ${entity.name}`) ||
        ('external' in entity && entity.external !== undefined)
      )
        continue;
      const name = { kind, accountId, name: entity.name };
      const place = below(tables[kind], entity.name);
      const kept =
        this.#callersOwn(name) ?? (this.#options.prune ? await this.#holderOf(kind, entity) : undefined);
      if (this.#stays({ place, kept })) continue;
      await at(place, () => this.#change.delete(name));
      this.changes.push({ action: 'delete', place, fields: difference(identityFields(entity), undefined) });
    }
  }

  async #holderOf(kind: Kind, entity: Entities[Kind]): Promise<string | undefined> {
    for (const use of usesOf(kind, entity)) {
      for await (const holder of this.#change.holders(entity.accountId, use))
        return `${holder.kind} '${holder.name}' has it`;
    }
    const { accountId, name } = entity;
    const rule = await this.#change.ruleNaming({ kind, accountId, name });
    if (rule === undefined) return undefined;
    this.warnings.push(
      `${below(tables[kind], name)}: it stays, because ${rule} names it; declare it, or change the rule`,
    );
    return `${rule} names it`;
  }

  #callersOwn({ kind, accountId, name }: EntityName): string | undefined {
    const { principal, displayName, accountId: ownAccount } = this.#options.caller;
    const ownName = principal?.kind === 'role' ? principal.name : displayName;
    const isOwn = kind === (principal?.kind ?? 'user') && accountId === ownAccount && name === ownName;
    return isOwn ? `it is the caller's own ${kind}` : undefined;
  }
}

/** Gives the directory's refusals their place in the declaration. */
async function at<T>(place: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof UserRefusedError) || error.code === 'Busy') throw error;
    throw new DeclarationError([{ place, message: error.message, code: error.code }]);
  }
}
