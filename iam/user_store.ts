import { given } from '../base/given.ts';
import type { GlobalState } from '../backend/global_state.ts';
import { scanPages, type Row } from '../backend/state_rows.ts';
import { essential, type Batch, type Operation } from '../s3db/database.ts';
import { ConditionFailedError } from '../s3db/errors.ts';
import type { CredentialStore, PolicyGrant } from '../auth/credentials.ts';
import { endAllSessions } from './ended_sessions.ts';
import { makeKeyPair, type NewKey } from './key_pair.ts';
import {
  decodeServiceKey,
  dropKey,
  foreignKeysKey,
  putKey,
  serviceKeyKey,
  serviceKeyPrefix,
  type KeyRow,
  type KeyTerms,
} from './key_rows.ts';
import type { SecretSealer } from './sealed_secret.ts';
import {
  planImport,
  type ImportedUser,
  type ImportOutcome,
  type PortableUser,
  type StoredUsers,
} from './user_import.ts';
import { checkNewName, maxKeys, UserRefusedError } from './user_refusals.ts';
import { accessKeyKey, decodeUser, encodeUser, userKey, userPrefix, type UserRow } from './user_rows.ts';
import type { AccountMember } from './user_warnings.ts';

const maxAttempts = 8;
const usersPerScan = 1000;
const lastImport = { table: 'users', key: Buffer.from('last-import') } as const;

export interface NewUser {
  readonly name: string;
  readonly accountId: string;
  readonly email?: string | undefined;
  readonly admin: boolean;
  readonly policy: readonly PolicyGrant[];
}

export interface KeyHolder {
  readonly user: UserRow;
  readonly terms: KeyTerms | undefined;
}

/** Batch of a change. One that revokes access has the condition `essential`, so that a full disk can't prevent it. */
type Writes = Pick<Batch, 'operations'> & Partial<Pick<Batch, 'conditions'>>;
type UserChange = (user: UserRow) => Writes | Promise<Writes>;

interface UserStoreOptions {
  /** Keys of the config file, whose ids can't be imported. Default: none. */
  readonly configured?: CredentialStore;
  /** Users of the config file. Default: none. */
  readonly configuredMembers?: readonly AccountMember[];
  readonly state: GlobalState;
  readonly sealer: SecretSealer;
  readonly clock: () => number;
  readonly randomBytes: (length: number) => Uint8Array;
  /** Called after every change through this store. */
  readonly onChange: () => void;
}

/** Manages the users and keys that are created at run time, in the table `users`. Every change is one atomic batch. */
export class UserStore {
  readonly #options: UserStoreOptions;

  constructor(options: UserStoreOptions) {
    this.#options = options;
  }

  /** Returns all users, sorted by name. */
  async *list(): AsyncGenerator<UserRow> {
    for await (const { value } of this.#rows(userPrefix)) yield decodeUser(value);
  }

  /** Returns account and email address of all users, those of the config file first. */
  async members(): Promise<AccountMember[]> {
    const members = [...(this.#options.configuredMembers ?? [])];
    for await (const { accountId, email } of this.list()) members.push({ accountId, email });
    return members;
  }

  /** Finds the user that has a key, and the key's terms if it is a service-account key. */
  async byKey(accessKeyId: string): Promise<KeyHolder | undefined> {
    const { state } = this.#options;
    const row = await this.#keyRow(accessKeyId);
    const bytes = row === undefined ? undefined : await state.get('users', userKey(row.user));
    return bytes === undefined ? undefined : { user: decodeUser(bytes), terms: row?.terms };
  }

  /** Returns whether an access key id was ever imported that s3d can't have made. */
  hasForeignKeys(): Promise<boolean> {
    return this.#options.state.exists('users', foreignKeysKey);
  }

  hasExpired(terms: Pick<KeyTerms, 'expiresMs'> | undefined): boolean {
    return terms?.expiresMs !== undefined && terms.expiresMs <= this.#options.clock();
  }

  /**
   * Returns all users with their keys, sorted by name.
   * @throws SealedSecretError if a secret was asked for and can't be decrypted
   */
  async export({ secrets = false } = {}): Promise<PortableUser[]> {
    const { sealer } = this.#options;
    const { users, terms } = await this.#readAll();
    return [...users.values()].map(({ row }) => ({
      ...row,
      keys: row.keys.map(({ sealedSecret, ...key }) => ({
        ...key,
        terms: terms.get(key.accessKeyId),
        secretAccessKey: secrets
          ? sealer.open(Buffer.from(sealedSecret, 'base64'), key.accessKeyId)
          : undefined,
      })),
    }));
  }

  /**
   * Creates the users and keys that are missing: all or none. Users that exist and differ need `overwrite`.
   * @throws UserRefusedError AlreadyExists, InvalidArgument, TooManyKeys, TooLarge, Busy
   */
  async import(
    users: readonly ImportedUser[],
    { overwrite, isDryRun }: { readonly overwrite: boolean; readonly isDryRun: boolean },
  ): Promise<ImportOutcome> {
    const { state, sealer, clock, configured, onChange } = this.#options;
    for (const { accessKeyId } of users.flatMap(({ keys }) => keys)) {
      if ((await configured?.find(accessKeyId)) === undefined) continue;
      throw new UserRefusedError(
        'AlreadyExists',
        `nothing was imported: key '${accessKeyId}' is in the config file`,
      );
    }
    for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
      // Only imports choose the IDs of keys. Each changes this row, so two of them can't give one ID to two users.
      const mark = await state.get('users', lastImport.key);
      const stored = await this.#readAll();
      const { batch, outcome } = planImport(users, { stored, overwrite, sealer, nowMs: Math.floor(clock()) });
      if (isDryRun || batch.operations.length === 0) return outcome;
      try {
        await state.batch({
          conditions: [
            mark === undefined ? { ...lastImport, exists: false } : { ...lastImport, equals: mark },
            ...batch.conditions,
          ],
          operations: [
            { type: 'put', ...lastImport, value: this.#options.randomBytes(16) },
            ...batch.operations,
          ],
        });
        onChange();
        return outcome;
      } catch (error) {
        if (!(error instanceof ConditionFailedError)) throw error;
      }
    }
    throw new UserRefusedError('Busy', 'users are being changed by other requests; try again');
  }

  /**
   * Creates a user with one key.
   * @throws UserRefusedError AlreadyExists, InvalidArgument
   */
  async add(user: NewUser): Promise<NewKey> {
    checkNewName(user.name);
    const { pair, stored } = this.#mint();
    const { name, accountId, email, admin } = user;
    const row: UserRow = {
      name,
      accountId,
      ...given({ email }),
      admin,
      policy: user.policy.map(({ bucket, actions }) => ({ bucket, actions: [...actions] })),
      keys: [stored],
    };
    try {
      await this.#options.state.batch({
        conditions: [
          { table: 'users', key: userKey(name), exists: false },
          { table: 'users', key: accessKeyKey(pair.accessKeyId), exists: false },
        ],
        operations: [putUser(row), ...putKey(pair.accessKeyId, { user: name })],
      });
    } catch (error) {
      if (!(error instanceof ConditionFailedError)) throw error;
      throw new UserRefusedError('AlreadyExists', `user '${name}' already exists`);
    }
    this.#options.onChange();
    return pair;
  }

  /**
   * Deletes a user and all its keys.
   * @throws UserRefusedError NoSuchUser
   */
  async remove(name: string): Promise<void> {
    await this.#change(name, (user) => ({
      conditions: [essential],
      operations: [
        { type: 'delete', table: 'users', key: userKey(name) },
        ...user.keys.flatMap(({ accessKeyId }) => [...dropKey(accessKeyId), endAllSessions(accessKeyId)]),
      ],
    }));
  }

  /**
   * Replaces the policy of a user.
   * @throws UserRefusedError NoSuchUser
   */
  async setPolicy(name: string, policy: readonly PolicyGrant[]): Promise<void> {
    await this.#change(name, (user) => ({
      operations: [
        putUser({
          ...user,
          policy: policy.map(({ bucket, actions }) => ({ bucket, actions: [...actions] })),
        }),
      ],
    }));
  }

  /**
   * Creates another key for a user. With terms, it is a service-account key.
   * @throws UserRefusedError NoSuchUser, TooManyKeys, Expired
   */
  async addKey(name: string, terms?: KeyTerms): Promise<NewKey> {
    if (this.hasExpired(terms))
      throw new UserRefusedError('Expired', 'the time of expiry has passed already');
    const { pair, stored } = this.#mint();
    await this.#change(name, async (user) => {
      await this.#requireRoom(user, terms);
      return {
        operations: [
          putUser({ ...user, keys: [...user.keys, stored] }),
          ...putKey(pair.accessKeyId, { user: name, terms }),
        ],
      };
    });
    return pair;
  }

  /**
   * Creates a new key for the same user, with the same terms, and disables the old one.
   * @throws UserRefusedError NoSuchKey, TooManyKeys, Expired
   */
  async rotateKey(accessKeyId: string): Promise<NewKey> {
    const { pair, stored } = this.#mint();
    await this.#changeOfKey(accessKeyId, async (user) => {
      const terms = (await this.#keyRow(accessKeyId))?.terms;
      if (this.hasExpired(terms)) {
        throw new UserRefusedError(
          'Expired',
          `key '${accessKeyId}' has expired, and so would its successor; add a new key`,
        );
      }
      await this.#requireRoom(user, terms);
      return {
        operations: [
          putUser({ ...user, keys: disabling([...user.keys, stored], { accessKeyId, disabled: true }) }),
          ...putKey(pair.accessKeyId, { user: user.name, terms }),
          endAllSessions(accessKeyId),
        ],
      };
    });
    return pair;
  }

  /**
   * Disables or enables a key.
   * @throws UserRefusedError NoSuchKey
   */
  async setDisabled(accessKeyId: string, disabled: boolean): Promise<void> {
    await this.#changeOfKey(accessKeyId, (user) => ({
      conditions: disabled ? [essential] : [],
      operations: [
        putUser({ ...user, keys: disabling(user.keys, { accessKeyId, disabled }) }),
        ...(disabled ? [endAllSessions(accessKeyId)] : []),
      ],
    }));
  }

  /**
   * Deletes a key.
   * @throws UserRefusedError NoSuchKey
   */
  async removeKey(accessKeyId: string): Promise<void> {
    await this.#changeOfKey(accessKeyId, (user) => ({
      conditions: [essential],
      operations: [
        putUser({ ...user, keys: user.keys.filter((key) => key.accessKeyId !== accessKeyId) }),
        ...dropKey(accessKeyId),
        endAllSessions(accessKeyId),
      ],
    }));
  }

  async #keyRow(accessKeyId: string): Promise<KeyRow | undefined> {
    const { state } = this.#options;
    const name = await state.get('users', accessKeyKey(accessKeyId));
    if (name !== undefined) return { user: Buffer.from(name).toString('utf8') };
    const bytes = await state.get('users', serviceKeyKey(accessKeyId));
    return bytes === undefined ? undefined : decodeServiceKey(bytes);
  }

  /** Reads all users, and the terms of their keys. No key is without its terms, even while keys are being changed. */
  async #readAll(): Promise<StoredUsers> {
    for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
      const users = new Map<string, { row: UserRow; bytes: Uint8Array }>();
      for await (const { value } of this.#rows(userPrefix)) {
        const row = decodeUser(value);
        users.set(row.name, { row, bytes: value });
      }
      const terms = new Map<string, KeyTerms>();
      for await (const { key, value } of this.#rows(serviceKeyPrefix)) {
        terms.set(textAfter(key, serviceKeyPrefix), decodeServiceKey(value).terms ?? {});
      }
      const plain = new Set<string>();
      for await (const { key } of this.#rows(accessKeyKey(''))) plain.add(textAfter(key, accessKeyKey('')));
      // A key that has neither row was removed between the reads. It must not be taken for a plain key.
      const keys = [...users.values()].flatMap(({ row }) => row.keys);
      if (keys.every(({ accessKeyId }) => terms.has(accessKeyId) || plain.has(accessKeyId)))
        return { users, terms };
    }
    throw new UserRefusedError('Busy', 'keys are being changed by other requests; try again');
  }

  async *#rows(prefix: Uint8Array): AsyncGenerator<Row> {
    for await (const page of scanPages(this.#options.state, {
      table: 'users',
      prefix,
      limit: usersPerScan,
    })) {
      yield* page.items;
    }
  }

  /** Checks that a user may have one more key of this kind. */
  async #requireRoom(user: UserRow, terms: KeyTerms | undefined): Promise<void> {
    const kind = terms === undefined ? 'plain' : 'service';
    if (user.keys.length < maxKeys[kind]) return;
    const isService = await Promise.all(
      user.keys.map(({ accessKeyId }) => this.#options.state.exists('users', serviceKeyKey(accessKeyId))),
    );
    if (isService.filter((is) => is === (kind === 'service')).length < maxKeys[kind]) return;
    const keys = kind === 'plain' ? 'keys' : 'service-account keys';
    throw new UserRefusedError(
      'TooManyKeys',
      `user '${user.name}' already has ${maxKeys[kind]} ${keys}; remove one first`,
    );
  }

  async #changeOfKey(accessKeyId: string, change: UserChange): Promise<void> {
    const user = (await this.byKey(accessKeyId))?.user;
    const refuse = (): never => {
      throw new UserRefusedError(
        'NoSuchKey',
        `no key '${accessKeyId}' was created at run time; keys in the config file must be changed there`,
      );
    };
    if (user === undefined) return refuse();
    await this.#change(user.name, (now) =>
      now.keys.some((key) => key.accessKeyId === accessKeyId) ? change(now) : refuse(),
    );
  }

  async #change(name: string, change: UserChange): Promise<void> {
    const { state, onChange } = this.#options;
    const key = userKey(name);
    for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
      const bytes = await state.get('users', key);
      if (bytes === undefined) {
        throw new UserRefusedError(
          'NoSuchUser',
          `no user '${name}' was created at run time; users in the config file must be changed there`,
        );
      }
      const { conditions = [], operations } = await change(decodeUser(bytes));
      try {
        await state.batch({
          conditions: [...conditions, { table: 'users', key, equals: bytes }],
          operations,
        });
        onChange();
        return;
      } catch (error) {
        if (!(error instanceof ConditionFailedError)) throw error;
      }
    }
    throw new UserRefusedError('Busy', `user '${name}' is being changed by other requests; try again`);
  }

  #mint(): { readonly pair: NewKey; readonly stored: UserRow['keys'][number] } {
    const { randomBytes, sealer, clock } = this.#options;
    const pair = makeKeyPair(randomBytes);
    const { accessKeyId, secretAccessKey } = pair;
    const sealedSecret = Buffer.from(sealer.seal(secretAccessKey, accessKeyId)).toString('base64');
    return {
      pair,
      stored: { accessKeyId, sealedSecret, disabled: false, createdMs: Math.floor(clock()) },
    };
  }
}

function textAfter(key: Uint8Array, prefix: Uint8Array): string {
  return Buffer.from(key.subarray(prefix.length)).toString('utf8');
}

function disabling(
  keys: UserRow['keys'],
  of: { readonly accessKeyId: string; readonly disabled: boolean },
): UserRow['keys'] {
  return keys.map((key) => (key.accessKeyId === of.accessKeyId ? { ...key, disabled: of.disabled } : key));
}

function putUser(user: UserRow): Operation {
  return { type: 'put', table: 'users', key: userKey(user.name), value: encodeUser(user) };
}
