import type { Account, AccountDirectory, Credential, CredentialStore } from '../../auth/credentials.ts';
import { privateIfKnown } from '../../auth/private_use.ts';
import { BackendError } from '../../backend/errors.ts';
import { makeRoom } from '../../base/make_room.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import type { DirectoryView, KeyHolder } from '../store/directory.ts';
import { isOfConfigKey } from '../store/entities.ts';
import { holdingsOf } from '../store/entity_rows.ts';
import { isPossibleKeyId } from '../store/key_pair.ts';
import { importableKeyId } from '../store/path_names.ts';
import type { SecretSealer } from '../store/sealed_secret.ts';
import type { StoredDirectory } from '../store/stored_directory.ts';
import { UserRefusedError } from '../store/user_refusals.ts';
import { ReadCache } from './read_cache.ts';
import { rightsOfKey } from './rights.ts';
import { isSiteKeyId, type SiteKeys } from './site_keys.ts';
import type { SourcesOptions } from './sources.ts';
import { TemporaryCredentials } from './temporary_credentials.ts';
import { isTemporaryKeyId } from './tokens.ts';

/**
 * Time for which an access key is cached. A change at another gateway takes effect here after this time at the latest.
 */
const freshMs = 5_000;
/** Maximum number of cached access keys, and of cached ids without a key. */
const maxRemembered = 10_000;

interface Remembered {
  /** The access key with its account and rights. Undefined if the key doesn't exist or is disabled. */
  readonly credential: Credential | undefined;
  readonly readMs: number;
}

function idName(id: string): string {
  return `id:${id}`;
}

function emailName(email: string): string {
  return `email:${email.toLowerCase()}`;
}

/** Replaces the error of a database that can't be reached by the one that clients get. */
async function lookedUp<T>(lookup: Promise<T>): Promise<T> {
  try {
    return await lookup;
  } catch (error) {
    const isBusy = error instanceof UserRefusedError && error.code === 'Busy';
    if (!(error instanceof UnavailableError) && !isBusy) throw error;
    throw new BackendError('ServiceUnavailable', 'Keys can not be looked up at the moment.');
  }
}

interface UserCredentialsOptions extends Pick<SourcesOptions, 'tokens' | 'hasProvider'> {
  /** Access keys and accounts in the config file. They take precedence over those in the database. */
  readonly configured: { readonly credentials: CredentialStore; readonly accounts: AccountDirectory };
  readonly directory: StoredDirectory;
  readonly siteKeys: SiteKeys;
  /** Whether stored keys with well-known secrets work only from private networks. */
  readonly limitsKnownKeys?: boolean;
  readonly clock: () => number;
  readonly sealer: SecretSealer;
  /** Returns monotonic time in milliseconds. */
  readonly monotonicMs: () => number;
}

/**
 * Finds temporary credentials, the access keys in the config file and those created at run time. The last are read from the database and
 * cached for 5 seconds. A change at this gateway takes effect at once, because every change clears the cache
 * (`forget`). Requests that change who has access use `findCurrent`, which doesn't use the cache.
 */
export class UserCredentials implements CredentialStore, AccountDirectory {
  readonly #options: UserCredentialsOptions;
  readonly #temporary: TemporaryCredentials;
  readonly #keys = new Map<string, Remembered>();
  /**
   * Ids without a key that can be used. They have a table of their own: strangers can send any number of them, and must
   * not displace the keys in use.
   */
  readonly #unknown = new Map<string, Remembered>();
  /** Accounts that were found, by id and by email address. An ACL can name a hundred, and each search reads all users. */
  readonly #accounts = new Map<string, { readonly account: Account; readonly readMs: number }>();
  /** Lookups in progress, which requests with the same id share. */
  readonly #lookups = new Map<string, Promise<Credential | undefined>>();
  /**
   * Number of changes to users and access keys so far. If it grows while a user's row is read, the row may be outdated
   * and isn't cached.
   */
  #changes = 0;
  /** Whether keys with ids of other stores were found. If so, it isn't read again until the next change. */
  #hasForeignKeys = false;
  readonly #foreignReads: ReadCache<boolean>;

  constructor(options: UserCredentialsOptions) {
    this.#options = options;
    this.#temporary = new TemporaryCredentials({ ...options, keys: this, freshMs });
    this.#foreignReads = new ReadCache({ ...options, freshMs });
  }

  /**
   * Finds the credential for an access key id.
   * @throws BackendError ServiceUnavailable; AuthError InvalidToken, ExpiredToken
   */
  async find(accessKeyId: string, token?: string): Promise<Credential | undefined> {
    if (token !== undefined && isTemporaryKeyId(accessKeyId))
      return lookedUp(this.#temporary.find({ accessKeyId, token }, 'cached'));
    const configured = await this.#ofNoUser(accessKeyId);
    if (configured !== undefined) return configured;
    const known = this.#keys.get(accessKeyId) ?? this.#unknown.get(accessKeyId);
    if (known !== undefined && this.#options.monotonicMs() - known.readMs < freshMs) {
      return this.#unlessExpired(known.credential);
    }
    if (!(await this.#mayBeStored(accessKeyId))) return undefined;
    // If that fails, an older answer doesn't count, because the key may have been deleted since.
    return this.#unlessExpired(await lookedUp(this.#readOnce(accessKeyId, known)));
  }

  /**
   * Finds the credential for an access key id without the cache.
   * @throws BackendError ServiceUnavailable; AuthError InvalidToken, ExpiredToken
   */
  async findCurrent(accessKeyId: string, token?: string): Promise<Credential | undefined> {
    if (token !== undefined && isTemporaryKeyId(accessKeyId))
      return lookedUp(this.#temporary.find({ accessKeyId, token }, 'current'));
    const configured = await this.#ofNoUser(accessKeyId);
    if (configured !== undefined) return configured;
    if (!(await this.#mayBeStored(accessKeyId))) return undefined;
    return this.#unlessExpired(await lookedUp(this.#read(accessKeyId, this.#keys.get(accessKeyId))));
  }

  /** Records the use of a key that was created at run time. */
  noteUse({ accessKeyId, temporary }: Credential, service: string): void {
    if (temporary === undefined && this.#keys.has(accessKeyId))
      this.#options.directory.noteUse(accessKeyId, service);
  }

  /** Clears the cache. */
  forget(): void {
    this.#changes += 1;
    this.#temporary.forget();
    this.#keys.clear();
    this.#unknown.clear();
    this.#lookups.clear();
    this.#accounts.clear();
    this.#hasForeignKeys = false;
    this.#foreignReads.forget();
  }

  async byId(id: string): Promise<Account | undefined> {
    return (await this.#options.configured.accounts.byId(id)) ?? this.#account(idName(id));
  }

  async byEmail(email: string): Promise<Account | undefined> {
    const wanted = email.toLowerCase();
    return (await this.#options.configured.accounts.byEmail(email)) ?? this.#account(emailName(wanted));
  }

  /**
   * Finds the account of the first user that has this name. The search remembers all accounts that it passes. What isn't
   * found is searched again the next time, so a new account is known at once.
   */
  async #account(name: string): Promise<Account | undefined> {
    const { directory, monotonicMs } = this.#options;
    const readMs = monotonicMs();
    const known = this.#accounts.get(name);
    if (known !== undefined && readMs - known.readMs < freshMs) return known.account;
    const before = this.#changes;
    const seen = new Set<string>();
    let found: Account | undefined;
    for await (const user of directory.members()) {
      const account = { id: user.accountId, displayName: user.name };
      const names = [idName(user.accountId), ...(user.email === undefined ? [] : [emailName(user.email)])];
      for (const each of names) {
        if (seen.has(each) || seen.size >= maxRemembered) continue;
        seen.add(each);
        if (before !== this.#changes) continue;
        this.#accounts.delete(each);
        makeRoom(this.#accounts, maxRemembered);
        this.#accounts.set(each, { account, readMs });
      }
      if (names.includes(name)) found ??= account;
      if (found !== undefined && seen.size >= maxRemembered) break;
    }
    return found;
  }

  #ofNoUser(accessKeyId: string): Promise<Credential | undefined> {
    const { configured, siteKeys } = this.#options;
    return isSiteKeyId(accessKeyId)
      ? lookedUp(siteKeys.find(accessKeyId))
      : configured.credentials.find(accessKeyId);
  }

  /** Every use of a key passes here, so its expiry counts at once, whatever the cache holds. */
  #unlessExpired(credential: Credential | undefined): Credential | undefined {
    return (credential?.expiresMs ?? Infinity) <= this.#options.clock() ? undefined : credential;
  }

  /** Until ids of another form have been imported, strangers can't make the database look for such ids. */
  async #mayBeStored(accessKeyId: string): Promise<boolean> {
    if (isPossibleKeyId(accessKeyId)) return true;
    if (!importableKeyId.test(accessKeyId)) return false;
    if (this.#hasForeignKeys) return true;
    const before = this.#changes;
    const exist = await lookedUp(this.#foreignReads.get('', () => this.#options.directory.hasForeignKeys()));
    if (exist && before === this.#changes) this.#hasForeignKeys = true;
    return exist;
  }

  #readOnce(accessKeyId: string, known: Remembered | undefined): Promise<Credential | undefined> {
    const begun = this.#lookups.get(accessKeyId);
    if (begun !== undefined) return begun;
    const lookup = this.#read(accessKeyId, known).finally(() => {
      if (this.#lookups.get(accessKeyId) === lookup) this.#lookups.delete(accessKeyId);
    });
    this.#lookups.set(accessKeyId, lookup);
    return lookup;
  }

  async #read(accessKeyId: string, known: Remembered | undefined): Promise<Credential | undefined> {
    const before = this.#changes;
    const readMs = this.#options.monotonicMs();
    const found = await this.#stored(accessKeyId);
    // Keeps the old credential object if nothing changed, because the cache of signing keys finds them by this object.
    const credential = isSame(known?.credential, found) ? known?.credential : found;
    if (before === this.#changes) {
      this.#keys.delete(accessKeyId);
      this.#unknown.delete(accessKeyId);
      const table = credential === undefined ? this.#unknown : this.#keys;
      makeRoom(table, maxRemembered);
      table.set(accessKeyId, { credential, readMs });
    }
    return credential;
  }

  async #stored(accessKeyId: string): Promise<Credential | undefined> {
    const { directory } = this.#options;
    const holder = await directory.keyHolder(accessKeyId);
    if (holder === undefined) return undefined;
    // A user that refers to no other entity has all its rights in one row.
    if (holdingsOf(holder.user).length === 0 && holder.user.external === undefined)
      return this.#credentialOf(directory, holder);
    return directory.read(async (view) => {
      const current = await view.keyHolder(accessKeyId);
      return current && this.#credentialOf(view, current);
    });
  }

  async #credentialOf(view: DirectoryView, holder: KeyHolder): Promise<Credential | undefined> {
    const rights = await rightsOfKey(view, holder);
    if (rights === undefined) return undefined;
    const { external, accountId } = holder.user;
    if (external !== undefined && !this.#options.hasProvider(external.provider, accountId)) return undefined;
    if (isOfConfigKey(holder.user)) {
      const parent = await this.#options.configured.credentials.find(holder.user.name);
      if (parent?.admin !== true || parent.accountId !== accountId) return undefined;
    }
    const { accessKeyId, sealedSecret } = holder.key;
    const secretAccessKey = this.#options.sealer.open(Buffer.from(sealedSecret, 'base64'), accessKeyId);
    const incarnation = `${holder.user.id}/${holder.key.createdMs}`;
    const credential = { accessKeyId, secretAccessKey, ...rights, incarnation };
    return Object.freeze(this.#options.limitsKnownKeys === true ? privateIfKnown(credential) : credential);
  }
}

function isSame(a: Credential | undefined, b: Credential | undefined): boolean {
  return a !== undefined && b !== undefined && JSON.stringify(a) === JSON.stringify(b);
}
