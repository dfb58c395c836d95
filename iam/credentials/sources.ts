import type { Credential, CredentialStore, NamedPolicy } from '../../auth/credentials.ts';
import type { Directory, DirectoryView } from '../store/directory.ts';
import { isDisabled } from '../store/people.ts';
import { personOfRole, policyArnsOf } from './ancestry.ts';
import { ReadCache } from './read_cache.ts';
import {
  namedPolicy,
  rightsOfExternal,
  rightsOfRole,
  rightsOfUser,
  type CredentialRights,
} from './rights.ts';
import type {
  EntityRef,
  KeySource,
  PasswordSource,
  RoleOrigin,
  TokenContent,
  TokenSealer,
  TokenSource,
} from './tokens.ts';

export interface SourcesOptions {
  readonly tokens: TokenSealer;
  /** Lasting keys, with a cache of their own. */
  readonly keys: Required<Pick<CredentialStore, 'find' | 'findCurrent'>>;
  readonly directory: Pick<Directory, 'read'>;
  /** Returns whether the config has a provider of this name for the account. */
  readonly hasProvider: (name: string, accountId: string) => boolean;
  readonly freshMs: number;
  readonly monotonicMs: () => number;
}

/** The parts of a token's rights that can change. While they don't, cached lookups return the same objects. */
export interface Standing {
  readonly rights: CredentialRights;
  /** The managed session policies, by the ARNs in the token. */
  readonly policies: ReadonlyMap<string, NamedPolicy>;
}

type Freshness = 'cached' | 'current';

/** Looks up the sources of tokens. All tokens of one source share its reads. */
export class Sources {
  readonly #options: SourcesOptions;
  readonly #cache: ReadCache<unknown>;
  readonly #fingerprints = new WeakMap<Credential, string>();

  constructor(options: SourcesOptions) {
    this.#options = options;
    this.#cache = new ReadCache(options);
  }

  /** Returns undefined if anything that the token depends on is gone. A missing policy may have had a Deny. */
  async standingOf(content: TokenContent, freshness: Freshness): Promise<Standing | undefined> {
    const rights = await this.#rightsOf(content.source, freshness);
    if (rights === undefined || (await this.#isRoleOfLockedPerson(content, freshness))) return undefined;
    const policies = new Map<string, NamedPolicy>();
    for (const arn of policyArnsOf(content)) {
      // An earlier session of the chain may belong to another account.
      const accountId = arn.slice('arn:aws:iam::'.length, arn.indexOf(':policy/'));
      const policy = await this.#read(['policy', arn], freshness, async (view) => {
        const found = await view.findPolicy(accountId, arn);
        return found && namedPolicy(found);
      });
      if (policy === undefined) return undefined;
      policies.set(arn, policy);
    }
    return { rights, policies };
  }

  forget(): void {
    this.#cache.forget();
  }

  async #rightsOf(source: TokenSource, freshness: Freshness): Promise<CredentialRights | undefined> {
    switch (source.kind) {
      case 'key':
        return this.#key(source, freshness);
      case 'password':
        return this.#password(source, freshness);
      case 'external':
        if (!this.#options.hasProvider(source.identity.provider, source.accountId)) return undefined;
        return this.#read(['external', source], freshness, async (view) =>
          (await isDisabled(view, source)) ? undefined : rightsOfExternal(view, source),
        );
      case 'role':
        if (!(await this.#exists(source.origin, freshness))) return undefined;
        for (const earlier of source.earlierRoles) {
          if ((await this.#role(earlier, freshness)) === undefined) return undefined;
        }
        return this.#role(source.role, freshness);
    }
  }

  async #isRoleOfLockedPerson({ source, context }: TokenContent, freshness: Freshness): Promise<boolean> {
    const person = source.kind === 'role' ? personOfRole(source.origin, context) : undefined;
    return (
      person !== undefined && this.#read(['lock', person], freshness, (view) => isDisabled(view, person))
    );
  }

  async #exists(origin: RoleOrigin, freshness: Freshness): Promise<boolean> {
    if (origin.kind === 'configured') return this.#options.hasProvider(origin.provider, origin.accountId);
    if (origin.kind !== 'provider') return (await this.#rightsOf(origin, freshness)) !== undefined;
    const { accountId, name, id } = origin.provider;
    return this.#read(
      ['provider', origin.provider],
      freshness,
      async (view) => (await view.find({ kind: 'provider', accountId, name }))?.id === id,
    );
  }

  async #key({ accessKeyId, fingerprint }: KeySource, freshness: Freshness): Promise<Credential | undefined> {
    const { keys, tokens } = this.#options;
    const key = await (freshness === 'cached' ? keys.find(accessKeyId) : keys.findCurrent(accessKeyId));
    if (key === undefined) return undefined;
    if (!this.#fingerprints.has(key)) this.#fingerprints.set(key, tokens.keySource(key).fingerprint);
    return this.#fingerprints.get(key) === fingerprint ? key : undefined;
  }

  #password(source: PasswordSource, freshness: Freshness): Promise<CredentialRights | undefined> {
    const { accountId, name } = source.user;
    return this.#read(['password', source], freshness, async (view) => {
      const user = await view.find({ kind: 'user', accountId, name });
      if (user?.loginProfile === undefined) return undefined;
      const isSame = this.#options.tokens.passwordSource(user).fingerprint === source.fingerprint;
      return isSame ? rightsOfUser(view, user) : undefined;
    });
  }

  /** The name of the session is left empty, so that all sessions share the answer. */
  #role(ref: EntityRef, freshness: Freshness): Promise<CredentialRights | undefined> {
    return this.#read(['role', ref], freshness, async (view) => {
      const role = await view.find({ kind: 'role', accountId: ref.accountId, name: ref.name });
      return role?.id === ref.id ? rightsOfRole(view, { role, sessionName: '' }) : undefined;
    });
  }

  /** @param name begins with a word that no other caller uses, so all values of a name have one type */
  #read<T>(
    name: readonly unknown[],
    freshness: Freshness,
    work: (view: DirectoryView) => Promise<T>,
  ): Promise<T> {
    const read = (): Promise<T> => this.#options.directory.read(work);
    return freshness === 'cached' ? (this.#cache.get(JSON.stringify(name), read) as Promise<T>) : read();
  }
}
