import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Credential } from '../../auth/credentials.ts';
import type { Operation } from '../../s3db/database.ts';
import { arnOf } from './arns.ts';
import type { EntityChange } from './audit.ts';
import { awsAccount } from './aws_policies.ts';
import { isSameButForArn, partsOf, type Part } from './batches.ts';
import { checkEntity, exceeded, invalid, isSameName, limits } from './checks.ts';
import type { ChangeOptions, DirectoryChange, NameRules } from './directory.ts';
import { endAllSessions, forgetSessions, personId } from './ended_sessions.ts';
import {
  entitySchemas,
  type AccessKey,
  type Entities,
  type EntityName,
  type Kind,
  type User,
} from './entities.ts';
import {
  decodeEntity,
  idOf,
  isPlain,
  keyRowKeys,
  plainFields,
  rowKeys,
  rowsOf,
  usesOf,
  type Stored,
} from './entity_rows.ts';
import { isPossibleKeyId, makeKeyPair, type NewKey } from './key_pair.ts';
import { noSuchEntity, Reader, type ReaderOptions } from './reader.ts';
import { isSame, textOf, type Rows } from './rows.ts';
import { findRuleName, type RuleName } from './rule_names.ts';
import type { SecretSealer } from './sealed_secret.ts';
import type { Step } from './step_order.ts';
import { UserRefusedError } from './user_refusals.ts';

/** A large change has all rows in memory, so it would never let other requests run by itself. */
const checksPerTurn = 100;

export interface TransactionOptions extends ReaderOptions {
  /** Keys of the config file. Their IDs and the names of their users are taken. */
  readonly configured: readonly Pick<Credential, 'accessKeyId' | 'accountId' | 'displayName'>[];
  /** Returns what the present sign-in rules name. Default: nothing. */
  readonly ruleNames?: (() => readonly RuleName[]) | undefined;
  readonly sealer: SecretSealer;
  readonly clock: () => number;
  readonly randomBytes: (length: number) => Uint8Array;
}

const noPolicies = { inlinePolicies: [], attachedPolicies: [] };
const emptyFields = {
  user: { ...plainFields, admin: false, grants: [], keys: [] },
  group: noPolicies,
  role: { ...noPolicies, trustPolicy: '', maxSessionS: 3600, tags: [] },
  policy: { tags: [], lastVersion: 1, defaultVersion: 1, versions: [] },
  provider: { clientIds: [], thumbprints: [], tags: [] },
  'instance-profile': { tags: [] },
};

/** One attempt at a change: checks each step, and collects the rows to write. A step that is refused writes nothing. */
export class Transaction extends Reader implements DirectoryChange {
  readonly nowMs: number;
  readonly #steps: Step[] = [];
  readonly #options: TransactionOptions;
  /** IDs of the random keys that were made here. They have no past. */
  readonly #randomKeys = new Set<string>();
  /** The present step's operations on the console's sessions, by access key ID. */
  #sessions = new Map<string, Operation>();
  #checks = 0;
  #hasAdded = false;

  constructor(rows: Rows, options: TransactionOptions) {
    super(rows, options);
    this.#options = options;
    this.nowMs = Math.floor(options.clock());
  }

  async create<K extends Kind>(
    { kind, accountId, name }: EntityName<K>,
    fields: Partial<Entities[K]> = {},
    rules: NameRules = {},
  ): Promise<Entities[K]> {
    const id = rules.isCopy === true ? fields.id : idOf(kind, this.#options.randomBytes(17));
    const draft = { path: '/', createdMs: this.nowMs, ...emptyFields[kind], ...asStored(fields) };
    const entity = await this.#checked(kind, { draft: { ...draft, accountId, name, id }, rules });
    const after = await this.#placed(entity);
    const max = limits.perAccount[kind];
    const isLimited = kind !== 'user' || (after.slot !== undefined && rules.mayExceedLimit !== true);
    if (isLimited && rules.isCopy !== true && (await this.#count(kind, accountId)) >= max)
      exceeded(`an account can have at most ${max} entities of the kind ${kind}`);
    await this.#write(kind, { after });
    this.#hasAdded = true;
    return entity;
  }

  async update<K extends Kind>(
    name: EntityName<K>,
    edit: (entity: Entities[K]) => Partial<Entities[K]>,
    rules: NameRules = {},
  ): Promise<Entities[K]> {
    const { kind } = name;
    const stored = await this.#changeable(name);
    const before = stored.entity;
    const origin = rules.isCopy === true ? {} : { id: before.id, createdMs: before.createdMs };
    const draft = { ...before, ...edit(before), ...origin };
    const canMove = kind === 'user' || (kind === 'group' && draft.accountId === before.accountId);
    if (!canMove && arnOf(kind, draft) !== arnOf(kind, before))
      invalid(`the name, path and account of ${kind} '${before.name}' can't be changed`);
    if (!isSameName(draft.name, before.name)) await this.#refuseIfInRule(name, 'InvalidArgument');
    const entity = await this.#checked(kind, { before, draft, rules });
    if (isDeepStrictEqual(entity, before)) return before;
    if (kind === 'group') await this.#changeGroup(before, entity);
    else await this.#write(kind, { before: stored, after: await this.#placed(entity, before.id) });
    return entity;
  }

  async delete(name: EntityName): Promise<void> {
    const { kind, accountId } = name;
    const before = await this.#changeable(name);
    for (const use of usesOf(kind, before.entity)) {
      const first = await this.holders(accountId, use).next();
      if (first.done === true) continue;
      const holder = `${first.value.kind} '${first.value.name}'`;
      throw new UserRefusedError('DeleteConflict', `${kind} '${name.name}' is still in use by ${holder}`);
    }
    await this.#refuseIfInRule(name, 'DeleteConflict');
    if (kind === 'group') await this.#set(rowKeys.rename(before.entity.id), undefined);
    await this.#write(kind, { before });
  }

  async ruleNaming({ kind, accountId, name }: EntityName): Promise<string | undefined> {
    for (const named of this.#options.ruleNames?.() ?? []) {
      if (named.kind !== kind || !isSameName(named.name.split('/').at(-1) ?? '', name)) continue;
      // The rule may mean a policy of AWS or an entity of another account.
      if ((await findRuleName(this, named))?.accountId === accountId) return named.rule;
    }
    return undefined;
  }

  makeKey(chosen?: NewKey): { readonly pair: NewKey; readonly key: AccessKey } {
    const { sealer, randomBytes } = this.#options;
    const pair = chosen ?? makeKeyPair(randomBytes);
    const { accessKeyId, secretAccessKey } = pair;
    if (chosen === undefined) this.#randomKeys.add(accessKeyId);
    const sealedSecret = Buffer.from(sealer.seal(secretAccessKey, accessKeyId)).toString('base64');
    return { pair, key: { accessKeyId, sealedSecret, disabled: false, createdMs: this.nowMs } };
  }

  hasSecret({ accessKeyId, sealedSecret }: AccessKey, secret: string): boolean {
    return this.#options.sealer.matches(Buffer.from(sealedSecret, 'base64'), { accessKeyId, secret });
  }

  /**
   * Returns the batches that commit the change, in their order. There are none if nothing has changed.
   * @throws UserRefusedError TooLarge
   */
  parts({ mayHaveParts = false }: ChangeOptions): Part[] {
    if (this.#steps.length === 0) return [];
    const { randomBytes } = this.#options;
    return partsOf(this.#steps, {
      stored: this.rows.stored,
      hasAdded: this.#hasAdded,
      mayHaveParts,
      randomBytes,
    });
  }

  async #refuseIfInRule(name: EntityName, code: UserRefusedError['code']): Promise<void> {
    const rule = await this.ruleNaming(name);
    if (rule === undefined) return;
    throw new UserRefusedError(
      code,
      `${name.kind} '${name.name}' is still in use by ${rule}; change that rule first`,
    );
  }

  async #changeable<K extends Kind>(name: EntityName<K>): Promise<Stored<K>> {
    refuseAwsPolicy(name);
    return (await this.stored(name)) ?? noSuchEntity(name);
  }

  /** Returns the entity as it will be stored, with its references spelt as their entities are. */
  async #checked<K extends Kind>(
    kind: K,
    { before, draft, rules }: { before?: Entities[K]; draft: object; rules: NameRules },
  ): Promise<Entities[K]> {
    this.#checks += 1;
    if (this.#checks % checksPerTurn === 0) await setImmediate();
    const parsed = entitySchemas[kind].safeParse(asStored(draft));
    if (!parsed.success) invalid(`the ${kind} has an invalid ${parsed.error.issues[0]?.path.join('.')}`);
    const entity = parsed.data as Entities[K];
    if (rules.isCopy !== true)
      checkEntity(kind, { before, after: entity, dialect: this.#options.dialect?.() });
    const { accountId, name } = entity;
    const isInPlace = before?.accountId === accountId;
    if (!isInPlace || before.name !== name)
      await this.#requireFreeName({ kind, accountId, name }, { ...rules, candidate: entity });
    if (kind === 'user') await this.#requireFreeKeys(entity as User, before as User | undefined);
    const after = { ...entity, ...(await this.#references(entity, isInPlace ? before : {})) };
    const size = JSON.stringify(after).length;
    if (size > limits.entityBytes && size > JSON.stringify(before ?? {}).length)
      exceeded(`${kind} '${name}' can have at most 1 MiB with all its policies and keys`);
    return after;
  }

  async #requireFreeName(
    wanted: EntityName,

    { candidate, hasOlderRules = false }: NameRules & { readonly candidate: Entities[Kind] },
  ): Promise<void> {
    refuseAwsPolicy(wanted);
    const { kind, accountId, name } = wanted;
    const others = kind === 'user' ? await this.usersSpelt(wanted) : [await this.stored(wanted)];
    for (const { entity } of others.filter((other) => other !== undefined)) {
      const isTolerated = hasOlderRules && entity.name !== name && 'keys' in entity && !entity.hasAwsId;
      if (entity.id !== candidate.id && !isTolerated)
        throw new UserRefusedError('AlreadyExists', `${kind} '${entity.name}' already exists`);
    }
    if (kind !== 'user' || hasOlderRules) return;
    if (/^sso\+/i.test(name) && !('external' in candidate))
      invalid('names that begin with sso+ are kept for single sign-on');
    // The new user would get what bucket policies grant to the other one.
    const isConfigured = this.#options.configured.some(
      (key) => key.accountId === accountId && key.displayName.toLowerCase() === name.toLowerCase(),
    );
    if (isConfigured)
      throw new UserRefusedError('AlreadyExists', `user '${name}' already exists in the config file`);
  }

  async #requireFreeKeys(user: User, before: User | undefined): Promise<void> {
    for (const { accessKeyId } of user.keys) {
      if (before?.keys.some((key) => key.accessKeyId === accessKeyId) === true) continue;
      if (this.#options.configured.some((key) => key.accessKeyId === accessKeyId))
        throw new UserRefusedError('AlreadyExists', `key '${accessKeyId}' is in the config file`);
      if ((await this.keyHolder(accessKeyId)) !== undefined)
        throw new UserRefusedError('AlreadyExists', `key '${accessKeyId}' belongs to another user`);
    }
  }

  /** Looks up the groups and policies that an entity didn't refer to before. */
  async #references(entity: References & { accountId: string }, before: References): Promise<References> {
    const { accountId, groups, attachedPolicies, boundary } = entity;
    const group = async (name: string): Promise<string> =>
      before.groups?.includes(name) === true
        ? name
        : (await this.get({ kind: 'group', accountId, name })).name;
    const policy = async (name: string): Promise<string> => {
      if (name === before.boundary || before.attachedPolicies?.includes(name) === true) return name;
      const found = await this.findPolicy(accountId, name);
      return arnOf('policy', found ?? noSuchEntity({ kind: 'policy', accountId, name }));
    };
    return {
      ...(groups && { groups: [...new Set(await Promise.all(groups.map(group)))] }),
      ...(attachedPolicies && {
        attachedPolicies: [...new Set(await Promise.all(attachedPolicies.map(policy)))],
      }),
      ...(boundary !== undefined && { boundary: await policy(boundary) }),
    };
  }

  /** Chooses the form of a user. The row `user:NAME` may belong to a user of another account. */
  async #placed(entity: Entities[Kind], storedId = entity.id): Promise<Stored> {
    if (!('keys' in entity)) return { entity };
    const { accountId, name } = entity;
    const row = await this.userRow(name);
    const holder = row && (await this.stored({ kind: 'user', accountId: row.accountId, name }));
    if (row !== undefined && holder?.entity.id !== storedId) return { entity, slot: `${accountId}:${name}` };
    return isPlain(entity) ? { entity } : { entity, slot: name };
  }

  /** A renamed group has both names until its last member has moved, so each member has its policies after every step. */
  async #changeGroup(before: Entities[Kind], after: Entities[Kind]): Promise<void> {
    const { accountId, name, id } = before;
    await this.#checkUnfinishedRename(before, after);
    const hasTwoNames = !isSameName(name, after.name);
    if (hasTwoNames) await this.#set(rowKeys.rename(id), Buffer.from(`${name} ${after.name}`));
    await this.#writeRows('group', { after: { entity: after } });
    this.#endStep({ kind: 'group', before, after });
    if (name === after.name) return;
    const { next } = await this.rows.page(rowKeys.holders(accountId, { group: name }), {});
    if (next !== undefined) this.rows.expectMany();
    for await (const member of this.holders(accountId, { group: name })) {
      await this.update<'user'>({ ...member, kind: 'user' }, ({ groups }) => ({
        groups: groups.map((group) => (isSameName(group, name) ? after.name : group)),
      }));
    }
    if (!hasTwoNames) return;
    await this.#erase('group', { entity: before });
    await this.#set(rowKeys.rename(id), undefined);
    this.#endStep(undefined);
  }

  /** Refuses a change that would reach only some members, and a rename that would take a policy from some. */
  async #checkUnfinishedRename(before: Entities[Kind], after: Entities[Kind]): Promise<void> {
    const row = await this.rows.get(rowKeys.rename(before.id));
    if (row === undefined) return;
    const [from = '', to = ''] = textOf(row).split(' ');
    const name = isSameName(from, before.name) ? to : from;
    const twin = await this.find({ kind: 'group', accountId: before.accountId, name });
    if (twin?.id !== before.id) return;
    const state = `the renaming of group '${from}' to '${to}' is unfinished`;
    if (isSameButForArn(twin, before)) {
      if (!isSameName(after.name, name)) invalid(`${state}; repeat it first`);
    } else if (after.name !== before.name) {
      invalid(
        `${state}, and an earlier version has changed one of them; give both the same policies in the same order first`,
      );
    }
  }

  async #write(kind: Kind, change: { before?: Stored; after?: Stored }): Promise<void> {
    await this.#writeRows(kind, change);
    this.#endStep({ kind, before: change.before?.entity, after: change.after?.entity });
  }

  #endStep(change: EntityChange | undefined): void {
    this.#steps.push({ change, rows: this.rows.takeWrites(), sessions: this.#sessions });
    this.#sessions = new Map();
  }

  async #writeRows(kind: Kind, { before, after }: { before?: Stored; after?: Stored }): Promise<void> {
    if (before !== undefined) await this.#erase(kind, before);
    if (kind === 'user')
      await this.#changeKeys(before?.entity as User | undefined, after?.entity as User | undefined);
    if (after !== undefined) {
      // This is a group that is being changed, or a user whom an earlier version has removed without its other rows.
      const left = await this.rows.get(rowKeys.entity({ kind, ...after.entity }));
      if (left !== undefined) await this.#erase(kind, decodeEntity(kind, left));
      for (const [key, value] of rowsOf(kind, after)) await this.#set(key, value);
      await this.#addToCount(kind, after, 1);
    }
  }

  /** Deletes the rows of an entity, except those that another one has taken since. */
  async #erase(kind: Kind, stored: Stored): Promise<void> {
    const isPlainUser = kind === 'user' && stored.slot === undefined;
    const own = rowKeys.entity({ kind, ...stored.entity });
    for (const [key, value] of rowsOf(kind, stored)) {
      if (isPlainUser || key === own || isSame(await this.rows.get(key), value))
        await this.#set(key, undefined);
    }
    await this.#addToCount(kind, stored, -1);
  }

  /** Reads the row first, so that a write that changes nothing is left out. */
  async #set(key: string, value: Uint8Array | undefined): Promise<void> {
    await this.rows.get(key);
    this.rows.set(key, value);
  }

  /** Keeps the rows in step that belong to a key but not to its user: sessions, last use, and leftovers. */
  async #changeKeys(before: User | undefined, after: User | undefined): Promise<void> {
    const isShutOut = after === undefined || (after.disabled && before?.disabled !== true);
    if (before?.loginProfile !== undefined && after?.disabled === true && !before.disabled) {
      const person = personId('user', before.id);
      this.#sessions.set(person, endAllSessions(person));
    }
    const removed = new Map(before?.keys.map((key) => [key.accessKeyId, key]));
    for (const key of after?.keys ?? []) {
      const { accessKeyId } = key;
      const old = removed.get(accessKeyId);
      removed.delete(accessKeyId);
      this.#hasAdded ||= old === undefined;
      if (this.#randomKeys.has(accessKeyId)) continue;
      // A key may have had sessions before it was removed, expired or got another secret. They must not come back.
      if (isShutOut || !isDeepStrictEqual(old, key))
        this.#sessions.set(accessKeyId, endAllSessions(accessKeyId));
      if (old !== undefined) continue;
      for (const row of [...keyRowKeys(accessKeyId), rowKeys.keyUse(accessKeyId)])
        await this.#set(row, undefined);
      if (!isPossibleKeyId(accessKeyId)) await this.#set(rowKeys.foreignKeys, Uint8Array.of(1));
    }
    for (const accessKeyId of removed.keys()) {
      // Extended users can make and delete their own keys, so those must leave no rows.
      const end = before !== undefined && isPlain(before) ? endAllSessions : forgetSessions;
      this.#sessions.set(accessKeyId, end(accessKeyId));
      this.rows.set(rowKeys.keyUse(accessKeyId), undefined);
    }
  }

  async #count(kind: Kind, accountId: string): Promise<number> {
    const bytes = await this.rows.get(rowKeys.count(kind, accountId));
    return bytes === undefined ? 0 : Number(textOf(bytes));
  }

  async #addToCount(kind: Kind, { entity, slot }: Stored, step: number): Promise<void> {
    if (kind === 'user' && slot === undefined) return;
    const count = (await this.#count(kind, entity.accountId)) + step;
    this.rows.set(rowKeys.count(kind, entity.accountId), count > 0 ? Buffer.from(String(count)) : undefined);
  }
}

type References = Partial<Pick<User, 'id' | 'groups' | 'attachedPolicies' | 'boundary'>>;

/** Drops the fields that are undefined, as storing does. */
function asStored(value: object): object {
  return JSON.parse(JSON.stringify(value)) as object;
}

function refuseAwsPolicy({ kind, accountId }: EntityName): void {
  if (kind === 'policy' && accountId === awsAccount) invalid("AWS's managed policies can't be changed");
}
