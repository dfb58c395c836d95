/** An access key with its account and rights. It is plain data, so that two can be compared. */
export interface Credential {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly accountId: string;
  /** Shown as the owner's DisplayName in S3 answers. */
  readonly displayName: string;
  /** Whether the key may use the admin listener. */
  readonly admin: boolean;
  /** Email address of the account, by which ACLs can name it. Unique among accounts. */
  readonly email?: string;
  /** Actions granted to the key. For a bucket of another account, the bucket's owner must allow the action too. */
  readonly policy: readonly PolicyGrant[];
  /** Time from which its store no longer finds the key, in milliseconds since 1970. */
  readonly expiresMs?: number;
  /** Identity policies beside the grants: the inline and attached ones of the user, its groups, or the role. */
  readonly policies?: readonly NamedPolicy[];
  /** Each limit must allow a request too. A limit grants nothing by itself. */
  readonly limits?: readonly Limit[];
  /** True if the user is an administrator and this credential is none. Bucket policies must see the same principal. */
  readonly isOfAdmin?: boolean;
  /** True if everybody knows the secret, so that it proves something only from private networks. */
  readonly isPrivateOnly?: true;
  /** Present for a service-account key. It belongs to a user, or to a key of the config. */
  readonly serviceKeyOf?: 'user' | 'config';
  /** True for the key of the other site of a pair. */
  readonly isSite?: true;
  /** Default: the user `displayName` of the account, without a path. */
  readonly principal?: CredentialPrincipal;
  /** Values of further condition keys, by their names in lower case: `aws:principaltag/team`, `jwt:sub`. */
  readonly context?: Readonly<Record<string, readonly string[]>>;
  /** Condition keys in which the caller's name means a namesake. A policy must allow a request both with and without them. */
  readonly foreignNames?: readonly string[];
  /** Differs for a key that was removed and made again with the same ID and secret, so that its tokens stay ended. */
  readonly incarnation?: string;
  /** Present for temporary credentials. Those with the same `origin`, such as the ID of their key, count as one client. */
  readonly temporary?: {
    readonly token: string;
    readonly issuedMs: number;
    readonly origin?: string;
    /** True for the session of a login with a password. */
    readonly isLogin?: boolean;
  };
}

/** Grants, or the text of an IAM document. Grants are a short form of a document, and cover only actions of S3. */
export type Rights = readonly PolicyGrant[] | string;

export interface NamedPolicy {
  /** Tells an operator where the policy is, such as its ARN or `inline policy 'read' of group 'staff'`. */
  readonly source: string;
  readonly rights: Rights;
  /** True if it must allow a request with AWS's meaning too, whatever the dialect is. */
  readonly keepsAwsMeaning?: boolean;
}

/** Allows a request if one of its policies allows it and none denies it. */
export interface Limit {
  /**
   * `key`: the policy of a service-account key, or the session policy of a token without a role. Nothing gets past it.
   * `boundary` and `session`: a permissions boundary, and the session policies of a role. As in AWS, a resource's policy
   * that names the very user or session isn't bound by what these leave out.
   */
  readonly kind: 'key' | 'boundary' | 'session';
  readonly policies: readonly NamedPolicy[];
}

export type CredentialPrincipal =
  /** `id` is the value of `aws:userid`. Default: the ID of the access key. */
  | { readonly kind: 'user'; readonly path: string; readonly id?: string }
  | {
      readonly kind: 'role';
      readonly name: string;
      readonly path: string;
      readonly id: string;
      readonly sessionName: string;
    }
  /** A person of an OIDC provider or a directory. A policy that names a user never matches one, whatever its name. */
  | { readonly kind: 'external'; readonly provider: string; readonly subject: string };

/** One grant in the `policy` of an `[[auth]]` table. Buckets and actions may contain the wildcards `*` and `?`. */
export interface PolicyGrant {
  readonly bucket: string;
  /** Names of actions, such as `s3:GetObject`, `s3:Get*` or `s3:*`. */
  readonly actions: readonly string[];
}

/** An account as ACLs and S3 answers show it. */
export interface Account {
  readonly id: string;
  readonly displayName: string;
}

/** Finds accounts. ACLs can grant permissions only to accounts that are found here. */
export interface AccountDirectory {
  byId(id: string): Promise<Account | undefined>;
  byEmail(email: string): Promise<Account | undefined>;
}

export interface CredentialStore {
  /**
   * Finds a key, or temporary credentials by their token. The answer may be a few seconds old if the key was changed
   * elsewhere. A token beside a lasting key is ignored.
   * @throws AuthError ExpiredToken, InvalidToken
   */
  find(accessKeyId: string, token?: string): Promise<Credential | undefined>;
  /**
   * Finds a key as it is now. For requests that change who has access: with the old rights, somebody whose key was just
   * removed could give himself new ones. Absent if `find` is never outdated.
   */
  findCurrent?(accessKeyId: string, token?: string): Promise<Credential | undefined>;
  /** Records that a credential's signature or secret was verified, for `s3`, `iam`, `sts` or `admin`. It never waits or fails. */
  noteUse?(credential: Credential, service: string): void;
}

/**
 * Finds a credential again, to learn whether it still works and with which rights.
 * @throws AuthError ExpiredToken
 */
export function findAgain(store: CredentialStore, credential: Credential): Promise<Credential | undefined> {
  return store.find(credential.accessKeyId, credential.temporary?.token);
}

/** Returns a store whose `find` never gives an outdated key. */
export function currentCredentials(store: CredentialStore): CredentialStore {
  return {
    find: (...key) => store.findCurrent?.(...key) ?? store.find(...key),
    noteUse: (...use) => store.noteUse?.(...use),
  };
}

/**
 * Returns the limits of a key or token that has a policy of its own. If there are any, show the caller only these: such a key
 * is made to be handed to others, who must not learn what else its user can reach.
 */
export function ownLimits({ limits = [] }: Credential): Limit[] {
  return limits.filter(({ kind }) => kind !== 'boundary');
}

/** Returns the grants and policies that a caller may be shown as its own. */
export function shownRights(credential: Credential): Required<Pick<Credential, 'policy' | 'policies'>> {
  const limits = ownLimits(credential);
  if (limits.length === 0) return { policy: credential.policy, policies: credential.policies ?? [] };
  const own = limits.flatMap(({ policies }) => policies);
  return {
    policy: own.flatMap(({ rights }) => (typeof rights === 'string' ? [] : rights)),
    policies: own.filter(({ rights }) => typeof rights === 'string'),
  };
}
