import { isDeepStrictEqual } from 'node:util';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { arnOf } from '../../iam/store/arns.ts';
import { isSameName } from '../../iam/store/checks.ts';
import type { Directory, DirectoryChange, DirectoryView } from '../../iam/store/directory.ts';
import { changeMark, hasOwnDeny } from '../../iam/store/documents.ts';
import {
  entitySchemas,
  nameOf,
  type Entities,
  type EntityName,
  type Kind,
  type User,
} from '../../iam/store/entities.ts';
import type { SecretSealer } from '../../iam/store/sealed_secret.ts';
import { UserRefusedError } from '../../iam/store/user_refusals.ts';
import { asValues, type Values } from './entries.ts';
import {
  entryName,
  factsOf,
  fieldsOf,
  kindOf,
  resolveIdentity,
  withRevocations,
  type SharedKey,
} from './identity_facts.ts';
import { guardFact, holdingOfRights, type PolicySources } from './late_rights.ts';
import type { Arrival, Existing, Holding, Refusal, Subject } from './subject.ts';

type Entity = Entities[Kind];

interface Found {
  readonly entity: Entity;
  readonly values: Values | undefined;
}

const actor = { principal: 'the paired site', action: 'site exchange' };
/** What others refer to is made first and deleted last. Users go early, because their names and keys may be used again. */
const steps = [
  ...['policy', 'provider', 'group', 'no user', 'role', 'user', 'instance-profile'],
  ...['no instance-profile', 'no role', 'no group', 'no policy', 'no provider'],
];

/** The users, keys, groups, roles, policies and providers of all accounts. */
export class Identities implements Subject {
  readonly name = 'identities';
  readonly resolve = resolveIdentity;
  readonly describe = describe;
  readonly holding: Holding;
  readonly #directory: Directory;
  readonly #state: GlobalState;
  readonly #sealer: SecretSealer;

  constructor(options: PolicySources & { readonly state: GlobalState; readonly sealer: SecretSealer }) {
    this.holding = holdingOfRights(options);
    this.#directory = options.directory;
    this.#state = options.state;
    this.#sealer = options.sealer;
  }

  mark(): Promise<string> {
    return changeMark(this.#state);
  }

  async read(): Promise<Map<string, Existing | undefined>> {
    const found = await readAll(this.#directory, this.#sealer);
    return new Map([...found].map(([name, { values }]) => [name, values && { values }]));
  }

  /** All changes are one transaction, so that a Deny that moves from a group to its members never lapses. */
  apply(arrivals: readonly Arrival[]): Promise<Map<string, Refusal>> {
    const work = async (change: DirectoryChange): Promise<Map<string, Refusal>> => {
      const found = await readAll(change, this.#sealer);
      return new Applying({ change, found, sealer: this.#sealer }).all(arrivals);
    };
    return this.#directory.change(actor, work, { isLarge: true, mayHaveParts: true });
  }
}

function describe(name: string, values: Values): string {
  return `${kindOf(name)} '${String(values['name'])}' of account ${String(values['accountId'])}`;
}

async function readAll(view: DirectoryView, sealer: SecretSealer): Promise<Map<string, Found>> {
  const found = new Map<string, Found>();
  const groupIds = new Map<string, string>();
  const policyIds = new Map<string, string>();
  // The other site may have another policy of the same name. Those of AWS keep their ARNs.
  const idOf = (arn: string): string => policyIds.get(arn) ?? arn;
  const withIds = (entity: Entity): Values => ({
    ...entity,
    ...('attachedPolicies' in entity && { attachedPolicies: entity.attachedPolicies.map(idOf) }),
    ...('boundary' in entity && entity.boundary !== undefined && { boundary: idOf(entity.boundary) }),
  });
  for (const kind of new Set(['policy', ...Object.keys(entitySchemas)] as Kind[])) {
    if (kind === 'user') continue;
    for await (const entity of view.all(kind)) {
      if (kind === 'policy') policyIds.set(arnOf(kind, entity), entity.id);
      if (kind === 'group') groupIds.set(`${entity.accountId} ${entity.name.toLowerCase()}`, entity.id);
      found.set(entryName(kind, entity), { entity, values: factsOf(kind, withIds(entity)) });
    }
  }
  for await (const user of view.allUsers()) {
    const groups = user.groups.map((name) => groupIds.get(`${user.accountId} ${name.toLowerCase()}`));
    const values = groups.includes(undefined)
      ? undefined
      : factsOf('user', { ...withIds(user), groups, keys: sharedKeys(user, sealer) });
    found.set(entryName('user', user), { entity: user, values });
  }
  return found;
}

function sharedKeys({ keys }: User, sealer: SecretSealer): SharedKey[] {
  return keys.map(({ sealedSecret, ...key }) => ({
    ...key,
    secret: sealer.open(Buffer.from(sealedSecret, 'base64'), key.accessKeyId),
  }));
}

/** One attempt at the transaction that applies the other site's changes. */
class Applying {
  readonly #change: DirectoryChange;
  readonly #found: Map<string, Found>;
  readonly #sealer: SecretSealer;
  /** What this transaction has deleted, or replaced by its twin, by the former ID. */
  readonly #successors = new Map<string, Entity | undefined>();
  #arrivals = new Map<string, Arrival>();
  /** Entries that have changed here since the ledger was read. */
  #outdated = new Set<string>();

  constructor(options: {
    readonly change: DirectoryChange;
    readonly found: Map<string, Found>;
    readonly sealer: SecretSealer;
  }) {
    this.#change = options.change;
    this.#found = options.found;
    this.#sealer = options.sealer;
  }

  async all(arrivals: readonly Arrival[]): Promise<Map<string, Refusal>> {
    const refusals = new Map<string, Refusal>();
    for (const { name, before } of arrivals) {
      const here = this.#found.get(name);
      if (!isDeepStrictEqual(here === undefined ? {} : here.values, before)) refusals.set(name, {});
    }
    this.#arrivals = new Map(arrivals.map((arrival) => [arrival.name, arrival]));
    this.#outdated = new Set(refusals.keys());
    const stepOf = ({ name, after }: Arrival): number =>
      steps.indexOf(`${after['id'] === undefined ? 'no ' : ''}${kindOf(name)}`);
    let left = arrivals.filter(({ name }) => !refusals.has(name)).sort((a, b) => stepOf(a) - stepOf(b));
    // One change can free the name or the key that another one needs.
    for (let count = Infinity; left.length < count; left = left.filter(({ name }) => refusals.has(name))) {
      count = left.length;
      for (const arrival of left) {
        try {
          await this.#apply(arrival);
          refusals.delete(arrival.name);
        } catch (error) {
          if (!(error instanceof UserRefusedError)) throw error;
          const subject = describe(arrival.name, { ...arrival.before, ...arrival.after });
          const problem = `${subject} can't follow the other site: ${error.message}`;
          // Only the whole of a new entity can be compared with one of the same name.
          refusals.set(
            arrival.name,
            arrival.isPartial === true && !this.#found.has(arrival.name) ? {} : { problem },
          );
        }
      }
    }
    for (const arrival of left) {
      const narrowed = await this.#revoke(arrival);
      if (narrowed !== undefined) refusals.set(arrival.name, { ...refusals.get(arrival.name), narrowed });
    }
    return refusals;
  }

  async #apply({ name, before, after, isPartial = false }: Arrival): Promise<void> {
    const kind = kindOf(name);
    const here = this.#found.get(name)?.entity;
    const fields = fieldsOf(kind, after, before);
    if (fields === undefined) return here && this.#delete(name, here);
    const keys = kind === 'user' && {
      keys: this.#sealed(fields['keys'] as SharedKey[], here as User | undefined),
    };
    const wanted = { ...fields, ...this.#references(fields), ...keys } as Entity;
    const replaced = here ?? (isPartial ? undefined : await this.#twinOf(kind, wanted));
    const rules = { isCopy: true, hasOlderRules: true, mayExceedLimit: true };
    let entity: Entity;
    if (replaced === undefined) entity = await this.#change.create(nameOf(kind, wanted), wanted, rules);
    else {
      const removed = Object.fromEntries(Object.keys(replaced).map((field) => [field, undefined]));
      entity = await this.#change.update(nameOf(kind, replaced), () => ({ ...removed, ...wanted }), rules);
      this.#found.delete(entryName(kind, replaced));
      if (replaced.id !== entity.id) this.#successors.set(replaced.id, entity);
    }
    this.#found.set(name, { entity, values: after });
  }

  /** Turns the IDs of groups and policies into the names by which entities refer to them. */
  #references({ accountId, groups, attachedPolicies, boundary }: Values): Values {
    const named = (kind: 'group' | 'policy', ids: unknown): string[] =>
      (ids as string[]).flatMap((id) => {
        if (id.startsWith('arn:')) return id;
        const held = this.#held(id);
        if (held === undefined && this.#successors.has(id)) return [];
        if (held !== undefined && held.accountId === accountId)
          return kind === 'group' ? held.name : arnOf(kind, held);
        throw new UserRefusedError('NoSuchEntity', `a ${kind} that it needs isn't here`);
      });
    const [bound] = boundary === undefined ? [] : named('policy', [boundary]);
    if (boundary !== undefined && bound === undefined)
      throw new UserRefusedError('NoSuchEntity', "its boundary isn't here");
    return {
      ...(groups !== undefined && { groups: named('group', groups) }),
      ...(attachedPolicies !== undefined && { attachedPolicies: named('policy', attachedPolicies) }),
      ...(bound !== undefined && { boundary: bound }),
    };
  }

  /** Returns the group or policy that has this ID, or has taken its place. */
  #held(id: string): Entity | undefined {
    return (
      (this.#found.get(`group/${id}`) ?? this.#found.get(`policy/${id}`))?.entity ?? this.#successors.get(id)
    );
  }

  #sealed(keys: readonly SharedKey[], here: User | undefined): User['keys'] {
    return keys.map(({ secret, ...key }) => {
      const { accessKeyId } = key;
      // Another ciphertext would end the key's sessions in the console.
      const same = here?.keys.find(
        (one) => one.accessKeyId === accessKeyId && this.#change.hasSecret(one, secret),
      );
      const { sealedSecret } = same ?? this.#change.makeKey({ accessKeyId, secretAccessKey: secret }).key;
      return { ...key, sealedSecret };
    });
  }

  /**
   * Returns the entity that was made here under the same name, if it gives way. Only an equal one does, as from the same
   * declaration. Any other may be meant for somebody else, so the operator decides.
   */
  async #twinOf(kind: Kind, wanted: Entity): Promise<Entity | undefined> {
    const twin = await this.#change.find(nameOf(kind, wanted));
    if (twin === undefined) return undefined;
    const [ours, theirs] = [twin, wanted].map((entity) => {
      const keys = 'keys' in entity ? sharedKeys(entity, this.#sealer) : undefined;
      const text = JSON.stringify(
        factsOf(kind, { ...entity, ...(keys && { keys }) }),
        (field, value: unknown) => (field === 'id' || field === 'createdMs' ? undefined : value),
      );
      return JSON.parse(text) as unknown;
    });
    const isEqual = isDeepStrictEqual(ours, theirs);
    if (isEqual && (wanted.createdMs - twin.createdMs || (wanted.id < twin.id ? -1 : 1)) < 0) return twin;
    throw new UserRefusedError(
      'AlreadyExists',
      isEqual
        ? 'the other site has yet to take the older one of this name'
        : 'each site has made its own of this name; delete one of the two',
    );
  }

  /** What restricts somebody here stays, because giving it to them was a revocation too. */
  async #delete(name: string, entity: Entity): Promise<void> {
    const kind = kindOf(name);
    const { accountId } = entity;
    const arn = arnOf(kind, entity);
    const holders = await Array.fromAsync(
      kind === 'group' || kind === 'policy'
        ? this.#change.holders(accountId, kind === 'group' ? { group: entity.name } : { attached: arn })
        : [],
    );
    const bounded =
      kind === 'policy' ? await Array.fromAsync(this.#change.holders(accountId, { boundary: arn })) : [];
    const successor = this.#arrivals
      .values()
      .find(
        ({ name: other, after }) =>
          kindOf(other) === kind &&
          after['accountId'] === accountId &&
          isSameName(String(after['name']), entity.name),
      );
    const restricts = holders.length > 0 && (await this.#restricts(kind, entity));
    for (const holder of restricts ? [...holders, ...bounded] : bounded) {
      const holderName = entryName(holder.kind, await this.#change.get(holder));
      const after = this.#arrivals.get(holderName)?.after;
      if (after === undefined || Object.values(after).includes(entity.id)) return;
      // Only a holder that waits for the successor, which needs the name, gets that in this same transaction.
      if (this.#outdated.has(holderName) || !Object.values(after).includes(successor?.after['id']))
        throw new UserRefusedError('DeleteConflict', `it is still in use by ${holder.kind} '${holder.name}'`);
    }
    const rule = await this.#change.ruleNaming(nameOf(kind, entity));
    if (rule !== undefined) throw new UserRefusedError('DeleteConflict', `it is still in use by ${rule}`);
    for (const holder of [...holders, ...bounded]) {
      await this.#change.update<'user'>(holder as EntityName<'user'>, (held) =>
        kind === 'group'
          ? { groups: held.groups.filter((group) => group.toLowerCase() !== entity.name.toLowerCase()) }
          : {
              attachedPolicies: held.attachedPolicies.filter((attached) => attached !== arn),
              ...(held.boundary === arn && { boundary: undefined }),
            },
      );
    }
    await this.#change.delete(nameOf(kind, entity));
    this.#found.delete(name);
    this.#successors.set(entity.id, undefined);
  }

  async #restricts(kind: Kind, entity: Entity): Promise<boolean> {
    if (hasOwnDeny(kind, entity) || ('disabled' in entity && entity.disabled === true)) return true;
    for (const arn of 'attachedPolicies' in entity ? entity.attachedPolicies : []) {
      const policy = await this.#change.findPolicy(entity.accountId, arn);
      if (policy === undefined || hasOwnDeny('policy', policy)) return true;
    }
    return false;
  }

  /** Takes away what the other site has revoked, although the rest of its change is refused. Returns the values then. */
  async #revoke({ name, before, after }: Arrival): Promise<Values | undefined> {
    if (!this.#found.has(name) || after['id'] === undefined) return undefined;
    const restricting = new Set<string>();
    let lacksOne = false;
    for (const [fact, id] of Object.entries({ ...before, ...after }) as [string, string][]) {
      if (!/^(?:groups\/|attachedPolicies\/|boundary$)/.test(fact)) continue;
      const accountId = before['accountId'] as string;
      const held = id.startsWith('arn:') ? await this.#change.findPolicy(accountId, id) : this.#held(id);
      const kind = fact.startsWith('groups') ? 'group' : 'policy';
      if (held === undefined || (held.accountId !== accountId && !id.startsWith('arn:')))
        lacksOne ||= fact in after;
      else if (fact === 'boundary' || (await this.#restricts(kind, held))) restricting.add(id);
    }
    // A Deny may have moved to the group or policy that isn't here.
    const narrowed = asValues({
      ...withRevocations(
        { before, after },
        ({ id, isGiven }) => restricting.has(id) && (isGiven || lacksOne),
      ),
      ...(!lacksOne && { [guardFact]: after[guardFact] }),
    });
    try {
      await this.#apply({ name, before, after: narrowed });
      return narrowed;
    } catch (error) {
      // Its problem is shown already, and the revocations of others must go on.
      if (error instanceof UserRefusedError) return undefined;
      throw error;
    }
  }
}
