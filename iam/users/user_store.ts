import type { Rights } from '../../auth/credentials.ts';
import { given } from '../../base/given.ts';
import { rightsOfUser } from '../credentials/rights.ts';
import type { Actor, ChangeOptions, DirectoryChange, DirectoryView } from '../store/directory.ts';
import type {
  AccessKey,
  EntityName,
  Group,
  InstanceProfile,
  KeyTerms,
  ManagedPolicy,
  OidcProvider,
  Role,
  User,
} from '../store/entities.ts';
import type { NewKey } from '../store/key_pair.ts';
import { refusePastExpiry, withEditedTerms, type TermsEdit } from '../store/key_terms.ts';
import { parseHolderName, unknownPerson } from '../store/people.ts';
import { roleOf } from '../store/profile_role.ts';
import { nameInSlot } from '../store/reader.ts';
import type { SecretSealer } from '../store/sealed_secret.ts';
import type { StoredDirectory } from '../store/stored_directory.ts';
import { listProblems, UserRefusedError } from '../store/user_refusals.ts';
import {
  importEntities,
  type ImportedUser,
  type ImportOptions,
  type ImportOutcome,
  type OtherEntities,
} from './user_import.ts';
import type { AccountMember } from './user_warnings.ts';

/** Name of the inline policy that holds the document of `user add` and `user policy`. */
const ownPolicyName = 's3d-user-policy';

export interface NewUser {
  readonly name: string;
  readonly accountId: string;
  readonly email?: string | undefined;
  readonly admin: boolean;
  readonly policy: Rights;
}

/** A key in a form that doesn't depend on the cluster secret. */
export type PortableKey = Omit<AccessKey, 'sealedSecret'> & { readonly secretAccessKey?: string | undefined };
export type PortableUser = Omit<User, 'keys' | 'loginProfile'> & { readonly keys: readonly PortableKey[] };

interface UserStoreOptions {
  readonly directory: StoredDirectory;
  /** Users of the config file. Default: none. */
  readonly configuredMembers?: readonly AccountMember[];
  /** Whether people can sign in through a provider of the config. */
  readonly hasProviders?: () => boolean;
  readonly sealer: SecretSealer;
  readonly clock: () => number;
  /** Default: s3d itself. */
  readonly actor?: Actor;
}

/**
 * The administrators' operations on users and keys of all accounts. Each is one transaction of the directory. A user is
 * named exactly, as `NAME` or `ACCOUNT:NAME`.
 */
export class UserStore {
  readonly #options: UserStoreOptions;

  constructor(options: UserStoreOptions) {
    this.#options = options;
  }

  /** Returns a store whose changes are logged as this actor's. */
  by(actor: Actor): UserStore {
    return new UserStore({ ...this.#options, actor });
  }

  /** Yields all users, sorted by name. */
  async *list(): AsyncGenerator<PortableUser> {
    for await (const user of this.#options.directory.allUsers()) yield this.#portable(user, false);
  }

  /** Returns account and email address of all users, those of the config file first. */
  async members(): Promise<AccountMember[]> {
    const { configuredMembers = [], directory } = this.#options;
    return [...configuredMembers, ...(await Array.fromAsync(directory.members()))];
  }

  hasExpired(terms: Pick<KeyTerms, 'expiresMs'> | undefined): boolean {
    return terms?.expiresMs !== undefined && terms.expiresMs <= this.#options.clock();
  }

  /**
   * Returns all entities as they were at one moment, except passwords and the people of providers.
   * @throws SealedSecretError if a secret was asked for and can't be decrypted
   */
  export({ secrets = false } = {}): Promise<{ readonly users: PortableUser[] } & StoredOthers> {
    return this.#change(
      async (view) => ({
        users: (await Array.fromAsync(view.allUsers()))
          .filter(({ external }) => external === undefined)
          .map((user) => this.#portable(user, secrets)),
        groups: await Array.fromAsync(view.all('group')),
        roles: await Array.fromAsync(view.all('role')),
        policies: await Array.fromAsync(view.all('policy')),
        providers: await Array.fromAsync(view.all('provider')),
        profiles: await Array.fromAsync(view.all('instance-profile'), async (profile) => ({
          ...profile,
          role: await roleOf(view, profile),
        })),
      }),
      { isDryRun: true, isLarge: true },
    );
  }

  /**
   * Creates the entities and keys that are missing, after it has checked all. Those that exist and differ need `overwrite`.
   * @throws UserRefusedError
   */
  async import(
    users: readonly ImportedUser[],
    { isDryRun, ...options }: ImportOptions & OtherEntities & { readonly isDryRun: boolean },
  ): Promise<ImportOutcome> {
    try {
      return await this.#change((change) => importEntities(change, { ...options, users }), {
        isDryRun,
        isLarge: true,
        mayHaveParts: true,
      });
    } catch (error) {
      if (!(error instanceof UserRefusedError) || error.code === 'Busy') throw error;
      throw new UserRefusedError(error.code, `nothing was imported: ${error.message}`);
    }
  }

  /**
   * Creates a user with one key. Only a user of CreateUser in another account may have the same name.
   * @throws UserRefusedError AlreadyExists, InvalidArgument, MalformedPolicy
   */
  add({ name, accountId, email, admin, policy }: NewUser): Promise<NewKey> {
    return this.#change(async (change) => {
      if ((await change.usersNamed(name)).some(({ hasAwsId }) => !hasAwsId))
        throw new UserRefusedError('AlreadyExists', `user '${name}' already exists`);
      const { pair, key } = change.makeKey();
      const fields = { email, admin, keys: [key], ...withPolicy([], policy) };
      await change.create({ kind: 'user', accountId, name }, fields, { hasOlderRules: true });
      return pair;
    });
  }

  /**
   * Deletes a user and all its keys.
   * @throws UserRefusedError NoSuchUser
   */
  remove(name: string): Promise<void> {
    return this.#change(async (change) => change.delete(await this.#userNamed(change, name)));
  }

  /**
   * Replaces the grants and the document that `add` or this method gave a user.
   * @returns the other policies that apply to the user
   * @throws UserRefusedError NoSuchUser, MalformedPolicy
   */
  setPolicy(name: string, policy: Rights): Promise<string[]> {
    return this.#change(async (change) => {
      const user = await change.update(await this.#userNamed(change, name), ({ inlinePolicies }) =>
        withPolicy(inlinePolicies, policy),
      );
      const rights = await rightsOfUser(change, {
        ...user,
        ...withPolicy(user.inlinePolicies, []),
        disabled: false,
      });
      const boundary = user.boundary === undefined ? [] : [`the permissions boundary ${user.boundary}`];
      return [...(rights?.policies ?? []).map(({ source }) => source), ...boundary];
    });
  }

  /**
   * Disables or enables a user. Its keys keep their own state. A person of a provider who has no user gets an empty one
   * while disabled.
   * @throws UserRefusedError NoSuchUser
   */
  async setUserDisabled(name: string, disabled: boolean): Promise<void> {
    await this.#change(async (change) => {
      const person = parseHolderName(name);
      if (disabled && person !== undefined && (await change.find(person)) === undefined)
        await change.create(person, { external: unknownPerson }, { mayExceedLimit: true });
      const place = await this.#userNamed(change, name);
      const user = await change.update(place, () => ({ disabled }));
      // The empty user would keep the person from making keys.
      if (!disabled && user.external?.subject === unknownPerson.subject) await change.delete(place);
    });
  }

  /**
   * Makes a user an administrator, or an ordinary user.
   * @throws UserRefusedError NoSuchUser, or InvalidArgument for a person of a provider
   */
  async setAdmin(name: string, admin: boolean): Promise<void> {
    await this.#change(async (change) =>
      change.update(await this.#userNamed(change, name), ({ external }) => {
        if (external === undefined) return { admin };
        throw new UserRefusedError(
          'InvalidArgument',
          `the rules of provider '${external.provider}' decide whether this person is an administrator`,
        );
      }),
    );
  }

  /**
   * Creates another key for a user. With terms, it is a service-account key.
   * @param chosen default: a random ID and secret
   * @throws UserRefusedError NoSuchUser, TooManyKeys, Expired, MalformedPolicy, AlreadyExists
   */
  async addKey(name: string, terms?: KeyTerms, chosen?: NewKey): Promise<NewKey> {
    refusePastExpiry(terms, this.#options.clock());
    return this.#change(async (change) => {
      const { pair, key } = change.makeKey(chosen);
      await change.update(await this.#userNamed(change, name), ({ keys }) => ({
        keys: [...keys, { ...key, terms }],
      }));
      return pair;
    });
  }

  /**
   * Changes the terms of a key.
   * @throws UserRefusedError NoSuchKey, TooManyKeys, Expired, MalformedPolicy
   */
  async editKey(accessKeyId: string, edit: TermsEdit): Promise<void> {
    refusePastExpiry(edit, this.#options.clock());
    await this.#change((change) => replaceKey(change, accessKeyId, (key) => [withEditedTerms(key, edit)]));
  }

  /**
   * Creates a new key for the same user, with the same terms, and disables the old one.
   * @throws UserRefusedError NoSuchKey, TooManyKeys, Expired
   */
  rotateKey(accessKeyId: string): Promise<NewKey> {
    return this.#change(async (change) => {
      const { pair, key } = change.makeKey();
      await replaceKey(change, accessKeyId, (old) => {
        if (!this.hasExpired(old.terms))
          return [
            { ...old, disabled: true },
            { ...key, terms: old.terms },
          ];
        throw new UserRefusedError(
          'Expired',
          `key '${accessKeyId}' has expired, and so would its successor; add a new key`,
        );
      });
      return pair;
    });
  }

  /**
   * Disables or enables a key.
   * @throws UserRefusedError NoSuchKey
   */
  setDisabled(accessKeyId: string, disabled: boolean): Promise<void> {
    return this.#change((change) => replaceKey(change, accessKeyId, (key) => [{ ...key, disabled }]));
  }

  /**
   * Deletes a key.
   * @throws UserRefusedError NoSuchKey
   */
  removeKey(accessKeyId: string): Promise<void> {
    return this.#change((change) => replaceKey(change, accessKeyId, () => []));
  }

  /**
   * Finds the user that an administrator means by `NAME` or `ACCOUNT:NAME`.
   * @throws UserRefusedError NoSuchUser, or InvalidArgument if several accounts have the name
   */
  async #userNamed(view: DirectoryView, text: string): Promise<EntityName<'user'>> {
    const name = nameInSlot(text);
    const users = (await view.usersNamed(name)).filter(({ accountId }) =>
      [name, `${accountId}:${name}`].includes(text),
    );
    const [user, other] = users;
    if (user === undefined) {
      throw new UserRefusedError('NoSuchUser', await this.#noSuchUser(view, text));
    }
    if (other === undefined) return { kind: 'user', accountId: user.accountId, name };
    throw new UserRefusedError(
      'InvalidArgument',
      `several accounts have a user '${name}'; add the account, as in '${user.accountId}:${name}' or '${other.accountId}:${name}'`,
    );
  }

  async #noSuchUser(view: DirectoryView, text: string): Promise<string> {
    const refusal = `no user '${text}' was created at run time; users in the config file must be changed there`;
    if (this.#options.hasProviders?.() !== true) return refusal;
    const people: string[] = [];
    for await (const { accountId, name, external } of view.allUsers()) {
      if (external?.displayName.toLowerCase() === nameInSlot(text).toLowerCase())
        people.push(`'${accountId}:${name}' of provider '${external.provider}'`);
    }
    // People may be able to choose their names, so the administrator decides who is meant.
    return people.length > 0
      ? `no user is named '${text}', but a person who signs in with that name has the user ${listProblems(people)}`
      : `${refusal}. For a person of a provider, give the "user" of their session in the log`;
  }

  #change<T>(work: (change: DirectoryChange) => Promise<T>, options?: ChangeOptions): Promise<T> {
    const { directory, actor = { principal: 's3d', action: 'change' } } = this.#options;
    return directory.change(actor, work, options);
  }

  #portable({ loginProfile: _, keys, ...user }: User, secrets: boolean): PortableUser {
    const open = ({ sealedSecret, ...key }: AccessKey): PortableKey => ({
      ...key,
      ...given({
        secretAccessKey: secrets
          ? this.#options.sealer.open(Buffer.from(sealedSecret, 'base64'), key.accessKeyId)
          : undefined,
      }),
    });
    return { ...user, keys: keys.map(open) };
  }
}

export interface StoredOthers {
  readonly groups: Group[];
  readonly roles: Role[];
  readonly policies: ManagedPolicy[];
  readonly providers: OidcProvider[];
  readonly profiles: InstanceProfile[];
}

/** Puts the first key that `edit` returns in the place of a key, and any other at the end. */
async function replaceKey(
  change: DirectoryChange,
  accessKeyId: string,
  edit: (key: AccessKey) => AccessKey[],
): Promise<void> {
  const holder = await change.keyHolder(accessKeyId);
  if (holder === undefined) {
    throw new UserRefusedError(
      'NoSuchKey',
      `no key '${accessKeyId}' was created at run time; keys in the config file must be changed there`,
    );
  }
  const [first, ...more] = edit(holder.key);
  await change.update({ kind: 'user', ...holder.user }, ({ keys }) => ({
    keys: [...keys.flatMap((key) => (key.accessKeyId === accessKeyId ? (first ?? []) : key)), ...more],
  }));
}

function withPolicy(inline: User['inlinePolicies'], policy: Rights): Pick<User, 'grants' | 'inlinePolicies'> {
  const others = inline.filter(({ name }) => name.toLowerCase() !== ownPolicyName);
  if (typeof policy !== 'string') return { grants: policy, inlinePolicies: others };
  return { grants: [], inlinePolicies: [...others, { name: ownPolicyName, document: policy }] };
}
