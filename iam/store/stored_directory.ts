import { setTimeout as sleep } from 'node:timers/promises';
import type { Naming } from '../../auth/policy/minio/foreign_names.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import type { Logger } from '../../base/logger.ts';
import { ConditionFailedError, UnknownOutcomeError } from '../../s3db/errors.ts';
import { describeChange, type EntityChange } from './audit.ts';
import type { Part } from './batches.ts';
import type {
  Actor,
  ChangeOptions,
  Directory,
  DirectoryChange,
  DirectoryView,
  HolderQuery,
  Holding,
  KeyHolder,
  KeyUse,
} from './directory.ts';
import { addsMinioTerms } from './documents.ts';
import type { Entities, EntityName, ExternalIdentity, Kind, ManagedPolicy, User } from './entities.ts';
import { decodeUser, rowKeys } from './entity_rows.ts';
import { KeyUses } from './key_uses.ts';
import { nameInSlot, Reader } from './reader.ts';
import { isSame, Rows, rowsPerLargePage } from './rows.ts';
import { Transaction, type TransactionOptions } from './transaction.ts';
import { UserRefusedError } from './user_refusals.ts';

/** Time for which a change that conflicts with others is tried again. */
const retryMs = 20_000;
const maxBackoffMs = 500;
const maxReadAttempts = 8;
const conflict = Symbol('conflict');

export interface StoredDirectoryOptions extends TransactionOptions {
  readonly state: GlobalState;
  readonly logger: Pick<Logger, 'info' | 'debug'>;
  /** Throws unless every process can read a format version. Absent if there are no other processes. */
  readonly requireFormat?: ((version: number) => Promise<void>) | undefined;
  /** Called after every change through this directory. */
  readonly onChange: (changes: readonly EntityChange[]) => void;
}

/** The directory in the table `users`. It has no cache, and its transactions are optimistic. */
export class StoredDirectory implements Directory {
  readonly #options: StoredDirectoryOptions;
  readonly #uses: KeyUses;

  constructor(options: StoredDirectoryOptions) {
    this.#options = options;
    this.#uses = new KeyUses(options);
  }

  naming(): Naming {
    return this.#reader().naming();
  }

  find<K extends Kind>(name: EntityName<K>): Promise<Entities[K] | undefined> {
    return this.#reader().find(name);
  }

  get<K extends Kind>(name: EntityName<K>): Promise<Entities[K]> {
    return this.#reader().get(name);
  }

  list<K extends Kind>(kind: K, where: Parameters<Directory['list']>[1]): AsyncIterable<Entities[K]> {
    return this.#reader().list(kind, where);
  }

  allUsers(): AsyncIterable<User> {
    return new Reader(new Rows(this.#options.state, { isLarge: true }), this.#options).allUsers();
  }

  all<K extends Exclude<Kind, 'user'>>(kind: K): AsyncIterable<Entities[K]> {
    return this.#reader().all(kind);
  }

  wholeIdentity(identity: ExternalIdentity): Promise<ExternalIdentity | undefined> {
    return this.#reader().wholeIdentity(identity);
  }

  usersNamed(name: string): Promise<User[]> {
    return this.#reader().usersNamed(name);
  }

  userOfKey(accessKeyId: string): Promise<User | undefined> {
    return this.#reader().userOfKey(accessKeyId);
  }

  /** Looks twice, because a key moves to another row when its user turns from plain to extended, or back. */
  async keyHolder(accessKeyId: string): Promise<KeyHolder | undefined> {
    return (await this.#reader().keyHolder(accessKeyId)) ?? this.#reader().keyHolder(accessKeyId);
  }

  findPolicy(accountId: string, arnOrName: string): Promise<ManagedPolicy | undefined> {
    return this.#reader().findPolicy(accountId, arnOrName);
  }

  holders(accountId: string, of: Holding): AsyncIterable<EntityName> {
    return this.#reader().holders(accountId, of);
  }

  listHolders<K extends Kind>(query: HolderQuery<K>): AsyncIterable<Entities[K]> {
    return this.#reader().listHolders(query);
  }

  countHolders(accountId: string, of: Holding): Promise<number> {
    return this.#reader().countHolders(accountId, of);
  }

  /** Yields name, account and address of all users. It reads much less than `allUsers`. */
  async *members(): AsyncGenerator<Pick<User, 'name' | 'accountId' | 'email'>> {
    for await (const { value } of new Rows(this.#options.state).scan(rowKeys.user(''), {
      limit: rowsPerLargePage,
    })) {
      const { name, accountId, email } = decodeUser(value);
      yield { name: nameInSlot(name), accountId, email };
    }
  }

  /** Returns whether an access key ID was ever imported that s3d can't have made. */
  hasForeignKeys(): Promise<boolean> {
    return this.#options.state.exists('users', Buffer.from(rowKeys.foreignKeys));
  }

  lastUse(accessKeyId: string): Promise<KeyUse | undefined> {
    return this.#uses.read(accessKeyId);
  }

  /** Notes that a key has signed a request. It never waits and never fails. */
  noteUse(accessKeyId: string, service: string): void {
    this.#uses.note(accessKeyId, service);
  }

  async read<T>(work: (view: DirectoryView) => Promise<T>): Promise<T> {
    for (let attempt = 0; attempt < maxReadAttempts; attempt += 1) {
      const rows = new Rows(this.#options.state);
      const result = await work(new Reader(rows, this.#options));
      if (await rows.areUnchanged()) return result;
    }
    throw busy();
  }

  async change<T>(
    actor: Actor,
    work: (change: DirectoryChange) => Promise<T>,
    options: ChangeOptions = {},
  ): Promise<T> {
    const deadlineMs = performance.now() + retryMs;
    for (let attempt = 1; performance.now() < deadlineMs; attempt += 1) {
      const result = await this.#attempt(work, { ...options, actor });
      if (result !== conflict) return result;
      await sleep(Math.random() * Math.min(maxBackoffMs, 4 * 2 ** attempt));
    }
    throw busy();
  }

  async #attempt<T>(
    work: (change: DirectoryChange) => Promise<T>,
    { actor, isDryRun = false, isLarge, ...options }: ChangeOptions & { readonly actor: Actor },
  ): Promise<T | typeof conflict> {
    const { state } = this.#options;
    const rows = new Rows(state, { isLarge });
    const mark = await rows.get(rowKeys.lastChange);
    const isOutdated = async (): Promise<boolean> =>
      !isSame(mark, await new Rows(state).get(rowKeys.lastChange));
    const transaction = new Transaction(rows, this.#options);
    let result: T;
    try {
      result = await work(transaction);
    } catch (error) {
      // The refusal may come from reading some rows before another change and some after it.
      if (error instanceof UserRefusedError && (await isOutdated())) return conflict;
      throw error;
    }
    const parts = transaction.parts(options);
    if (parts.some(({ changes }) => changes.some(disablesGroup))) await this.#options.requireFormat?.(8);
    if (parts.some(({ changes }) => changes.some(addsMinioTerms))) await this.#options.requireFormat?.(10);
    if (isDryRun || parts.length === 0) return (await isOutdated()) ? conflict : result;
    for (const [done, part] of parts.entries()) {
      try {
        await state.batch(part.batch);
      } catch (error) {
        if (error instanceof UnknownOutcomeError) this.#report(part, actor, 'identity may have changed');
        // Another attempt would answer as if the stored parts had always been there.
        if (done > 0 || (parts.length > 1 && error instanceof UnknownOutcomeError))
          throw interrupted(parts, { done, error });
        if (error instanceof ConditionFailedError) return conflict;
        throw error;
      }
      this.#report(part, actor, 'identity changed');
    }
    return result;
  }

  #report({ changes }: Part, { principal, accessKeyId, client, action }: Actor, message: string): void {
    const { onChange, logger } = this.#options;
    onChange(changes);
    for (const change of changes)
      logger.info({ principal, accessKeyId, client, action, ...describeChange(change) }, message);
  }

  #reader(): Reader {
    return new Reader(new Rows(this.#options.state), this.#options);
  }
}

function disablesGroup({ kind, after }: EntityChange): boolean {
  return kind === 'group' && after !== undefined && 'disabled' in after;
}

function interrupted(
  parts: readonly Part[],
  { done, error }: { readonly done: number; readonly error: unknown },
): UserRefusedError {
  const count = (some: readonly Part[]): number => some.flatMap(({ changes }) => changes).length;
  const failure = error instanceof Error ? error.message : String(error);
  const reason = error instanceof ConditionFailedError ? 'another request changed users meanwhile' : failure;
  return new UserRefusedError(
    'Busy',
    `only ${count(parts.slice(0, done))} of ${count(parts)} changes are known to be stored (${reason}); repeat the request to make the others`,
  );
}

function busy(): UserRefusedError {
  return new UserRefusedError('Busy', 'users are being changed by other requests; try again');
}
