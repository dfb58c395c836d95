import type { Naming } from '../../auth/policy/minio/foreign_names.ts';
import type {
  AccessKey,
  Entities,
  EntityName,
  ExternalIdentity,
  Kind,
  ManagedPolicy,
  User,
} from './entities.ts';
import type { NewKey } from './key_pair.ts';

/** Membership of a group by its name, the use of a managed policy by its ARN, or an instance profile's role by its ID. */
export type Holding =
  | { readonly group: string }
  | { readonly attached: string }
  | { readonly boundary: string }
  | { readonly role: string };

export interface KeyHolder {
  /** Its `keys` may lack the others. */
  readonly user: User;
  readonly key: AccessKey;
}

export interface NameRules {
  /** Accepts what `user add` always has: the name of a user of the config, or of an older user in another case. */
  readonly hasOlderRules?: boolean;
  /** Accepts a user beyond the account's limit. An export can have more, and locking a person out must always work. */
  readonly mayExceedLimit?: boolean;
  /**
   * Takes the entity of a paired site with its ID and age. That site has checked it, and no limit may keep out a revocation
   * that comes with it.
   */
  readonly isCopy?: boolean;
}

/** Reads entities as they are now. Names ignore case, but of two older users that differ only in case, the exact one counts. */
export interface DirectoryView {
  /** Returns the settings that decide whom a name in a policy means. */
  naming(): Naming;
  find<K extends Kind>(name: EntityName<K>): Promise<Entities[K] | undefined>;
  /** @throws UserRefusedError NoSuchEntity */
  get<K extends Kind>(name: EntityName<K>): Promise<Entities[K]>;
  /** Yields the entities of an account in the order of their names in lower case. `after` is the name of one, which need not exist any more. The account `aws` has AWS's policies. */
  list<K extends Kind>(
    kind: K,
    where: { readonly accountId: string; readonly after?: string | undefined },
  ): AsyncIterable<Entities[K]>;
  /** Yields the users of all accounts. */
  allUsers(): AsyncIterable<User>;
  /** Yields the entities of all accounts, without AWS's policies. */
  all<K extends Exclude<Kind, 'user'>>(kind: K): AsyncIterable<Entities[K]>;
  /** Returns the users of all accounts that have exactly this name. */
  usersNamed(name: string): Promise<User[]>;
  userOfKey(accessKeyId: string): Promise<User | undefined>;
  /** Returns the identity of a token with all of its `context`, or undefined if the stored part is gone. */
  wholeIdentity(identity: ExternalIdentity): Promise<ExternalIdentity | undefined>;
  /** Finds a key. It reads less than `userOfKey`. */
  keyHolder(accessKeyId: string): Promise<KeyHolder | undefined>;
  /** Finds a managed policy of the account, or one of AWS's, by its ARN or name. The account's own name comes first. */
  findPolicy(accountId: string, arnOrName: string): Promise<ManagedPolicy | undefined>;
  /** Yields the members of a group, the instance profiles of a role, or the entities of the account that have a policy attached or as their boundary. */
  holders(accountId: string, of: Holding): AsyncIterable<EntityName>;
}

/** One transaction. Its reads see its own writes. */
export interface DirectoryChange extends DirectoryView {
  /** Time of the change, in whole milliseconds since 1970. */
  readonly nowMs: number;
  /**
   * Adds an entity. Omitted fields are empty, and it gets a new ID. The checks are those of `update`.
   * @throws UserRefusedError AlreadyExists
   */
  create<K extends Kind>(
    name: EntityName<K>,
    fields?: Partial<Entities[K]>,
    rules?: NameRules,
  ): Promise<Entities[K]>;
  /**
   * Changes an entity; another `name` renames a user or a group. What has changed is checked: names, paths, tags, documents,
   * limits, that groups and policies exist, and that no other user has one of the keys.
   * @throws UserRefusedError NoSuchEntity, AlreadyExists, InvalidArgument, MalformedPolicy, LimitExceeded, TooManyKeys
   */
  update<K extends Kind>(
    name: EntityName<K>,
    edit: (entity: Entities[K]) => Partial<Entities[K]>,
    rules?: NameRules,
  ): Promise<Entities[K]>;
  /**
   * Deletes an entity with all that it holds.
   * @throws UserRefusedError NoSuchEntity, or DeleteConflict if it has `holders` or a sign-in rule names it
   */
  delete(name: EntityName): Promise<void>;
  /** Describes a sign-in rule that names this policy or group, which then can't be deleted or renamed. */
  ruleNaming(name: EntityName): Promise<string | undefined>;
  /** Returns a key for a user's `keys`, with its secret encrypted. Default: a random pair. */
  makeKey(pair?: NewKey): { readonly pair: NewKey; readonly key: AccessKey };
  /** Returns whether this is the key's secret. */
  hasSecret(key: AccessKey, secret: string): boolean;
}

/** Who makes a change, for the audit log. */
export interface Actor {
  /** ARN of the caller, or a few words such as `the config`. */
  readonly principal: string;
  readonly accessKeyId?: string | undefined;
  readonly client?: string | undefined;
  /** Name of the operation, such as `CreateUser` or `user add`. */
  readonly action: string;
}

export interface ChangeOptions {
  /** Makes every check, and commits nothing. */
  readonly isDryRun?: boolean;
  /** Reads all entities at once instead of one by one, which is faster for work on most of them. */
  readonly isLarge?: boolean;
  /**
   * Commits in parts if one batch can't hold the change. An interruption throws Busy and leaves the first steps done, so
   * repeating the work must complete it. It must change policies and groups before those who have them.
   */
  readonly mayHaveParts?: boolean;
}

export interface HolderQuery<K extends Kind> {
  readonly accountId: string;
  readonly kind: K;
  /** An entity that has several of these is listed once. */
  readonly of: readonly Holding[];
  readonly after?: string | undefined;
}

export interface KeyUse {
  readonly atMs: number;
  readonly service: string;
}

/** The identities of all accounts. Every entrance reads and changes them here. */
export interface Directory extends DirectoryView {
  /**
   * Runs a transaction, commits all of it or nothing, and logs each changed entity with the actor. Transactions are
   * serializable. `work` runs again after a conflict, so it must have no other effect.
   * @throws UserRefusedError Busy, TooLarge, and what `work` throws
   */
  change<T>(actor: Actor, work: (change: DirectoryChange) => Promise<T>, options?: ChangeOptions): Promise<T>;
  /**
   * Runs a few reads that must fit together, such as those of a user, its groups and their policies. `work` runs again if
   * one of the entities has changed meanwhile.
   * @throws UserRefusedError Busy
   */
  read<T>(work: (view: DirectoryView) => Promise<T>): Promise<T>;
  /** Yields the `holders` of one kind in the order of `list`. It reads little more than the caller takes. */
  listHolders<K extends Kind>(query: HolderQuery<K>): AsyncIterable<Entities[K]>;
  /** Counts the `holders`. Above 128, it also counts users whom a version without IAM has removed. */
  countHolders(accountId: string, of: Holding): Promise<number>;
  /** Returns when a key was last used. It can be some minutes behind. */
  lastUse(accessKeyId: string): Promise<KeyUse | undefined>;
}
