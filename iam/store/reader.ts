import type { Naming } from '../../auth/policy/minio/foreign_names.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';
import { awsAccount, awsPolicies } from './aws_policies.ts';
import type { DirectoryView, HolderQuery, Holding, KeyHolder } from './directory.ts';
import type {
  AccessKey,
  Entities,
  EntityName,
  ExternalIdentity,
  Kind,
  ManagedPolicy,
  User,
} from './entities.ts';
import {
  decodeEntity,
  decodeName,
  decodeServiceKey,
  decodeUser,
  holdingsOf,
  keyRowKeys,
  originOf,
  plainFields,
  rowKeys,
  type Stored,
  type UserRow,
} from './entity_rows.ts';
import { loadContext } from './login_contexts.ts';
import { scanByName } from './name_order.ts';
import { rowsPerLargePage, rowsPerPage, textOf, type NamedRow, type Rows } from './rows.ts';
import { UserRefusedError } from './user_refusals.ts';

/** Longest name of any entity. Longer ones, and those that aren't ASCII, aren't looked up. */
const possibleName = /^[!-~]{1,255}$/;
const maxParallelReads = 64;

export interface ReaderOptions {
  /** Returns the store's dialect. Default: `aws`. */
  readonly dialect?: (() => Dialect) | undefined;
  /** Returns the present LDAP server. Default: none. */
  readonly ldap?: (() => Naming['ldap']) | undefined;
}

/**
 * Reads entities from their rows. An earlier version may have removed or replaced a user without the rows that it doesn't
 * know, so an extended user counts only with its placeholder, and an index row only if its entity agrees.
 */
export class Reader implements DirectoryView {
  protected readonly rows: Rows;
  readonly #options: ReaderOptions;

  constructor(rows: Rows, options: ReaderOptions) {
    this.rows = rows;
    this.#options = options;
  }

  naming(): Naming {
    return { ldap: this.#options.ldap?.(), dialect: this.#options.dialect?.() };
  }

  async find<K extends Kind>(name: EntityName<K>): Promise<Entities[K] | undefined> {
    return (await this.stored(name))?.entity;
  }

  async get<K extends Kind>(name: EntityName<K>): Promise<Entities[K]> {
    return (await this.find(name)) ?? noSuchEntity(name);
  }

  async *list<K extends Kind>(
    kind: K,
    { accountId, after }: { readonly accountId: string; readonly after?: string | undefined },
  ): AsyncGenerator<Entities[K]> {
    const start = after?.toLowerCase();
    if (kind === 'user') yield* this.#users(accountId, after) as AsyncGenerator<Entities[K]>;
    else if (kind === 'policy' && accountId === awsAccount)
      yield* awsPolicies.filter(({ name }) => name.toLowerCase() > (start ?? '')) as Entities[K][];
    else {
      for await (const { value } of this.rows.scan(rowKeys.entity({ kind, accountId, name: '' }), {
        after: start,
      }))
        yield decodeEntity(kind, value).entity;
    }
  }

  async *allUsers(): AsyncGenerator<User> {
    for await (const { value } of this.rows.scan(rowKeys.user(''))) {
      const user = await this.#userOfRow(decodeUser(value));
      if (user !== undefined) yield user;
    }
  }

  async *all<K extends Exclude<Kind, 'user'>>(kind: K): AsyncGenerator<Entities[K]> {
    for await (const { value } of this.rows.scan(rowKeys.entities(kind)))
      yield decodeEntity(kind, value).entity;
  }

  wholeIdentity(identity: ExternalIdentity): Promise<ExternalIdentity | undefined> {
    return loadContext(identity, this.rows);
  }

  async usersNamed(name: string): Promise<User[]> {
    if (!possibleName.test(name) || name.includes(':')) return [];
    const row = await this.userRow(name);
    const users = [row && (await this.#userOfRow(row))];
    for await (const { value } of this.rows.scan(rowKeys.namesakes(name))) {
      const { accountId } = decodeName(value);
      if (accountId !== row?.accountId) users.push((await this.#user(accountId, name))?.entity);
    }
    return users.filter((user) => user !== undefined);
  }

  async userOfKey(accessKeyId: string): Promise<User | undefined> {
    const user = (await this.keyHolder(accessKeyId))?.user;
    return user && (await this.#user(user.accountId, user.name))?.entity;
  }

  async keyHolder(accessKeyId: string): Promise<KeyHolder | undefined> {
    const [plain, service, extended] = await Promise.all(
      keyRowKeys(accessKeyId).map((key) => this.rows.get(key)),
    );
    const holding = (user: User | undefined): KeyHolder | undefined => {
      const key = user?.keys.find((each) => each.accessKeyId === accessKeyId);
      return user && key && { user, key };
    };
    const name = plain === undefined ? service && decodeServiceKey(service).user : textOf(plain);
    const row = name === undefined ? undefined : await this.userRow(name);
    const keys = row?.keys.filter((key) => key.accessKeyId === accessKeyId) ?? [];
    if (row !== undefined && keys.length > 0) return holding(await this.#plainUser({ ...row, keys }));
    const holder = extended && decodeName(extended);
    return holder && holding((await this.#user(holder.accountId, holder.name))?.entity);
  }

  async findPolicy(accountId: string, arnOrName: string): Promise<ManagedPolicy | undefined> {
    const kind = 'policy';
    if (!arnOrName.startsWith('arn:')) {
      const own = await this.find({ kind, accountId, name: arnOrName });
      return own ?? this.find({ kind, accountId: awsAccount, name: arnOrName });
    }
    const name = arnOrName.slice(arnOrName.lastIndexOf('/') + 1);
    const owner = arnOrName.startsWith(`arn:aws:iam::${awsAccount}:`) ? awsAccount : accountId;
    const policy = await this.find({ kind, accountId: owner, name });
    return policy && arnOrName === `arn:aws:iam::${owner}:policy${policy.path}${name}` ? policy : undefined;
  }

  async *holders(accountId: string, of: Holding): AsyncGenerator<EntityName> {
    const prefix = rowKeys.holders(accountId, of);
    for await (const { value } of this.rows.scan(prefix)) {
      const name = decodeName(value);
      const entity = await this.find(name);
      if (entity?.name !== name.name) continue;
      if (holdingsOf(entity).some((held) => rowKeys.holders(accountId, held) === prefix)) yield name;
    }
  }

  async *listHolders<K extends Kind>({
    accountId,
    kind,
    of,
    after,
  }: HolderQuery<K>): AsyncGenerator<Entities[K]> {
    const prefixOf = (holding: Holding): string => `${rowKeys.holders(accountId, holding)}${kind}:`;
    const prefixes = of.map(prefixOf);
    yield* readAhead(scanByName(this.rows, { prefixes, after }), async ({ name }) => {
      const entity = await this.find({ kind, accountId, name });
      const holds =
        entity?.name === name && holdingsOf(entity).some((held) => prefixes.includes(prefixOf(held)));
      return holds ? entity : undefined;
    });
  }

  async countHolders(accountId: string, of: Holding): Promise<number> {
    const { length } = await Array.fromAsync(
      this.rows.scan(rowKeys.holders(accountId, of), { limit: rowsPerLargePage }),
    );
    return length === 0 || length > rowsPerPage
      ? length
      : (await Array.fromAsync(this.holders(accountId, of))).length;
  }

  protected async stored<K extends Kind>(wanted: EntityName<K>): Promise<Stored<K> | undefined> {
    const { kind, accountId, name } = wanted;
    if (!possibleName.test(name)) return undefined;
    if (kind === 'user') {
      const exact = await this.#user(accountId, name);
      const users = exact === undefined ? await this.usersSpelt(wanted) : [exact];
      return users.length === 1 ? (users[0] as Stored<K>) : undefined;
    }
    if (kind === 'policy' && accountId === awsAccount) {
      const entity = awsPolicies.find((policy) => policy.name.toLowerCase() === name.toLowerCase());
      return entity && ({ entity } as Stored<K>);
    }
    const bytes = await this.rows.get(rowKeys.entity(wanted));
    return bytes && decodeEntity(kind, bytes);
  }

  /** Returns the users of the account whose names differ from this one at most in case. */
  protected async usersSpelt({ accountId, name }: EntityName): Promise<Stored<'user'>[]> {
    const prefixes = [rowKeys.user(''), rowKeys.entity({ kind: 'user', accountId, name: '' })];
    const names = await Promise.all(prefixes.map((prefix) => this.rows.spellings(prefix, name)));
    const users = await Promise.all([...new Set(names.flat())].map((each) => this.#user(accountId, each)));
    return users.filter((user) => user !== undefined);
  }

  protected async userRow(slot: string): Promise<UserRow | undefined> {
    const bytes = await this.rows.get(rowKeys.user(slot));
    return bytes && decodeUser(bytes);
  }

  /** Finds the user with exactly this name. */
  async #user(accountId: string, name: string): Promise<Stored<'user'> | undefined> {
    const row = await this.userRow(name);
    if (row?.accountId === accountId && row.placeholderOf === undefined)
      return { entity: await this.#plainUser(row) };
    const bytes = await this.rows.get(rowKeys.entity({ kind: 'user', accountId, name }));
    if (bytes === undefined) return undefined;
    const stored = decodeEntity('user', bytes);
    const placeholder = await this.userRow(stored.slot ?? name);
    return placeholder?.placeholderOf === stored.entity.id ? stored : undefined;
  }

  async #userOfRow(row: UserRow): Promise<User | undefined> {
    if (row.placeholderOf === undefined) return this.#plainUser(row);
    const stored = await this.#user(row.accountId, nameInSlot(row.name));
    return stored?.slot === row.name ? stored.entity : undefined;
  }

  async #plainUser(row: UserRow): Promise<User> {
    const { policy, keys, ...rest } = row;
    const [origin, found] = await Promise.all([
      this.rows.get(rowKeys.userId(row.name)),
      Promise.all(keys.map((key) => this.#withTerms(key))),
    ]);
    return { ...plainFields, ...rest, ...originOf(row, origin), grants: policy, keys: found.flat() };
  }

  /** A key that has neither row was removed after its user was read. It must not be taken for a plain key. */
  async #withTerms(key: AccessKey): Promise<AccessKey[]> {
    if ((await this.rows.get(rowKeys.plainKey(key.accessKeyId))) !== undefined) return [key];
    const bytes = await this.rows.get(rowKeys.serviceKey(key.accessKeyId));
    return bytes === undefined ? [] : [{ ...key, terms: decodeServiceKey(bytes).terms }];
  }

  /** Earlier versions write no index by account, so this passes over the rows `user:` of other accounts. */
  async *#users(accountId: string, after: string | undefined): AsyncGenerator<User> {
    const prefixes = [rowKeys.user(''), rowKeys.user(`${accountId}:`)];
    yield* readAhead(scanByName(this.rows, { prefixes, after }), async ({ name, value }) =>
      name.includes(':') || decodeUser(value).accountId !== accountId
        ? undefined
        : (await this.#user(accountId, name))?.entity,
    );
  }
}

/** Yields the entities of sorted rows, each once. The more the caller has taken, the more are read in parallel. */
async function* readAhead<T extends { readonly name: string }>(
  rows: AsyncIterable<NamedRow>,
  read: (row: NamedRow) => Promise<T | undefined>,
): AsyncGenerator<T> {
  const waiting: NamedRow[] = [];
  let width = 4;
  let last: string | undefined;
  async function* flush(): AsyncGenerator<T> {
    for (const entity of await Promise.all(waiting.splice(0).map(read))) {
      if (entity === undefined || entity.name === last) continue;
      last = entity.name;
      yield entity;
    }
    width = Math.min(maxParallelReads, 2 * width);
  }
  for await (const row of rows) if (waiting.push(row) >= width) yield* flush();
  yield* flush();
}

/** Returns the user's name in `NAME` or `ACCOUNT:NAME`. */
export function nameInSlot(slot: string): string {
  return slot.slice(slot.lastIndexOf(':') + 1);
}

export function noSuchEntity({ kind, name }: EntityName): never {
  throw new UserRefusedError('NoSuchEntity', `${kind} '${name}' doesn't exist`);
}
