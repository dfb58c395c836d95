import { isDeepStrictEqual } from 'node:util';
import type { Credential } from '../../auth/credentials.ts';
import { evaluateAccess } from '../../auth/policy/access.ts';
import { keyValues } from '../../auth/policy/condition_keys.ts';
import type { ConditionValues } from '../../auth/policy/conditions.ts';
import { ownUser, rightsOfKey, rightsOfUser, type CredentialRights } from '../credentials/rights.ts';
import { ownDeletionRefusal } from '../minio/own_keys.ts';
import { arnOf } from '../store/arns.ts';
import { actorOf } from '../store/audit.ts';
import type { Directory, DirectoryChange, DirectoryView } from '../store/directory.ts';
import { nameOf, type AccessKey, type User } from '../store/entities.ts';
import type { NewKey } from '../store/key_pair.ts';
import { refusePastExpiry, withEditedTerms, type TermsEdit } from '../store/key_terms.ts';
import { holderName, type ExternalPerson } from '../store/people.ts';
import { UserRefusedError } from '../store/user_refusals.ts';
import { findHolder, freshLoginMinutes, lastingKeyDays, openHolder } from './lasting_keys.ts';

type Action = 'ListAccessKeys' | 'CreateAccessKey' | 'UpdateAccessKey' | 'DeleteAccessKey' | 'ChangePassword';

/** Actions that need no `Allow` even for a key. They give nothing to whoever has found the key. */
const harmless: ReadonlySet<Action> = new Set(['ListAccessKeys', 'ChangePassword']);
export const allowAll = JSON.stringify({
  Version: '2012-10-17',
  Statement: { Effect: 'Allow', Action: 'iam:*', Resource: '*' },
});

export class OwnAccessDeniedError extends Error {
  override readonly name = 'OwnAccessDeniedError';
  readonly code = 'AccessDenied';
}

interface Caller {
  /** An access key, or the temporary credentials of a login by password or at a provider. */
  readonly credential: Credential;
  /** Present after a login at a provider. */
  readonly person: ExternalPerson | undefined;
  readonly client: string | undefined;
  readonly nowMs: number;
  /** Values of the request's condition keys. */
  readonly values: ConditionValues;
}

/**
 * The operations of people on their own keys and password.
 *
 * After a login by password or at a provider, these actions need no `Allow`. A key needs one to change keys, because
 * disabling a leaked key must be the end of it. A `Deny` and all limits bind everybody.
 */
export class OwnAccess {
  readonly #directory: Directory;
  readonly #caller: Caller;

  constructor(directory: Directory, caller: Caller) {
    this.#directory = directory;
    this.#caller = caller;
  }

  /** Returns the caller's keys, and what applies to a new one. */
  async describe(): Promise<{
    readonly keys: readonly AccessKey[];
    readonly hasPassword: boolean;
    readonly createRefusal: string | undefined;
    /** Reason why the caller can't disable keys. */
    readonly updateRefusal: string | undefined;
    readonly deleteRefusal: string | undefined;
    readonly enableRefusal: string | undefined;
    readonly chooseRefusal: string | undefined;
    readonly latestExpiryMs: number | undefined;
  }> {
    const user = await this.#find(this.#directory);
    return {
      keys: this.#refusal('ListAccessKeys', user) === undefined ? (user?.keys ?? []) : [],
      hasPassword: user?.loginProfile !== undefined,
      createRefusal: this.#refusal('CreateAccessKey', user),
      updateRefusal: this.#refusal('UpdateAccessKey', user),
      deleteRefusal: this.#refusal('DeleteAccessKey', user),
      enableRefusal: this.#enableRefusal(user),
      chooseRefusal: this.#chooseRefusal(user),
      latestExpiryMs: this.#latestExpiryMs(),
    };
  }

  /** Makes a key. It expires no later than the key that makes it, or than a provider's person may keep one. */
  createKey(asked: {
    readonly description?: string | undefined;
    readonly lifetimeMs?: number | undefined;
    readonly expiresMs?: number | undefined;
    /** Narrows the caller's rights. */
    readonly policy?: string | undefined;
    readonly chosen?: NewKey | undefined;
  }): Promise<NewKey & { readonly expiresMs: number | undefined }> {
    return this.#change('CreateAccessKey', async (change, found) => {
      const { person } = this.#caller;
      const { description, policy, chosen } = asked;
      if (chosen !== undefined) refuse(this.#chooseRefusal(found));
      refusePastExpiry(asked, change.nowMs);
      const user = person === undefined ? existing(found) : await openHolder(change, person);
      const endMs = Math.min(
        change.nowMs + (asked.lifetimeMs ?? Infinity),
        asked.expiresMs ?? Infinity,
        this.#latestExpiryMs() ?? Infinity,
      );
      const expiresMs = endMs === Infinity ? undefined : endMs;
      const { pair, key } = change.makeKey(chosen);
      // All keys of a provider's person expire, so they would fill the user in the end.
      const kept = user.keys.filter(
        ({ terms }) => user.external === undefined || (terms?.expiresMs ?? 0) > change.nowMs,
      );
      await change.update(nameOf('user', user), () => ({
        keys: [...kept, withEditedTerms(key, { expiresMs, description, policy })],
      }));
      return { ...pair, expiresMs };
    }).catch((error: unknown) => {
      // The directory's message tells whether the key is one of the config, which are mostly those of administrators.
      if (error instanceof UserRefusedError && error.code === 'AlreadyExists')
        throw new UserRefusedError('AlreadyExists', 'this access key ID is taken; choose another');
      throw error;
    });
  }

  /** Changes the terms of a key. Afterwards the key has no more, and lives no longer, than a new one could. */
  editKey(accessKeyId: string, edit: TermsEdit): Promise<void> {
    return this.#replaceKey('UpdateAccessKey', {
      accessKeyId,
      by: (key, user) => {
        const edited = withEditedTerms(key, edit);
        if (edit.expiresMs === undefined && edit.policy === undefined) return [edited];
        refuse(this.#refusal('CreateAccessKey', user) ?? this.#lifeRefusal(edited));
        refusePastExpiry(edit, this.#caller.nowMs);
        return [edited];
      },
    });
  }

  enableKey(accessKeyId: string): Promise<void> {
    return this.#replaceKey('UpdateAccessKey', {
      accessKeyId,
      by: (key, user) => {
        refuse(this.#enableRefusal(user) ?? this.#lifeRefusal(key));
        return [{ ...key, disabled: false }];
      },
    });
  }

  disableKey(accessKeyId: string): Promise<void> {
    return this.#replaceKey('UpdateAccessKey', { accessKeyId, by: (key) => [{ ...key, disabled: true }] });
  }

  deleteKey(accessKeyId: string): Promise<void> {
    return this.#replaceKey('DeleteAccessKey', {
      accessKeyId,
      by: (key, user) => {
        refuse(ownDeletionRefusal(this.#caller.credential, { user, key }));
        return [];
      },
    });
  }

  /** Returns the caller's user, if the caller may change its password. */
  async passwordUser(): Promise<User> {
    const user = await this.#permitted('ChangePassword', this.#directory);
    if (user?.loginProfile === undefined) throw new OwnAccessDeniedError('you have no password in s3d');
    return user;
  }

  #replaceKey(
    action: Action,
    {
      accessKeyId,
      by,
    }: { readonly accessKeyId: string; readonly by: (key: AccessKey, user: User) => AccessKey[] },
  ): Promise<void> {
    return this.#change(action, async (change, user) => {
      const named = user?.keys.find((key) => key.accessKeyId === accessKeyId);
      if (named === undefined) throw new UserRefusedError('NoSuchKey', 'you have no key with this ID');
      await change.update(nameOf('user', existing(user)), ({ keys }) => ({
        keys: keys.flatMap((key) => (key.accessKeyId === accessKeyId ? by(key, existing(user)) : [key])),
      }));
    });
  }

  #change<T>(
    action: Action,
    work: (change: DirectoryChange, user: User | undefined) => Promise<T>,
  ): Promise<T> {
    return this.#directory.change(actorOf({ ...this.#caller, action }), async (change) => {
      const user = await this.#permitted(action, change);
      if (user !== undefined && (await this.#hasOtherRights(change, user)))
        refuse('your rights have just changed; try again');
      return work(change, user);
    });
  }

  /** The caller's rights were read before the transaction. With those, a request could undo a change that has narrowed them. */
  async #hasOtherRights(change: DirectoryChange, user: User): Promise<boolean> {
    const { credential, person } = this.#caller;
    // The rights of a provider's person are those of the login, and not those of its user.
    if (person !== undefined) return false;
    const key = user.keys.find(({ accessKeyId }) => accessKeyId === credential.accessKeyId);
    const now = await (key === undefined ? rightsOfUser(change, user) : rightsOfKey(change, { user, key }));
    const bounds = (rights: CredentialRights): unknown[] => {
      const { admin, policy, policies = [], limits = [], expiresMs } = rights;
      // A login has an expiry of its own, which doesn't limit its keys.
      return [admin, policy, policies, limits, key && expiresMs];
    };
    return now === undefined || !isDeepStrictEqual(bounds(now), bounds(credential));
  }

  async #permitted(action: Action, view: DirectoryView): Promise<User | undefined> {
    const user = await this.#find(view);
    refuse(this.#refusal(action, user));
    return user;
  }

  /** A key of the config has no user, and a provider's person has none before the first key. */
  #find(view: DirectoryView): Promise<User | undefined> {
    const { person, credential } = this.#caller;
    return person === undefined ? ownUser(view, credential) : findHolder(view, person);
  }

  /** The key may be one that an administrator has disabled, so a login alone isn't enough to enable it. */
  #enableRefusal(user: User | undefined): string | undefined {
    const refusal = this.#refusal('CreateAccessKey', user) ?? this.#refusal('UpdateAccessKey', user);
    if (refusal !== undefined) return refusal;
    if (this.#refusal('UpdateAccessKey', user, { needsAllow: true }) === undefined) return undefined;
    return 'this needs a policy that allows iam:UpdateAccessKey; ask an administrator';
  }

  /** A chosen pair can bring a disabled key back. And where the ID is `aws:userid`, it could be somebody else's. */
  #chooseRefusal(user: User | undefined): string | undefined {
    const { credential } = this.#caller;
    const isUserId = user !== undefined && !user.hasAwsId && user.external === undefined;
    return isUserId && !credential.admin
      ? "policies can know your user by its key's ID, so only an administrator may choose one"
      : this.#enableRefusal(user);
  }

  #lifeRefusal({ terms }: AccessKey): string | undefined {
    const latestMs = this.#latestExpiryMs();
    if (latestMs === undefined || (terms?.expiresMs ?? Infinity) <= latestMs) return undefined;
    return `the key must expire by ${new Date(latestMs).toISOString()}, like each key that this session makes`;
  }

  #refusal(action: Action, user: User | undefined, { needsAllow = false } = {}): string | undefined {
    const { credential, person, values, nowMs } = this.#caller;
    const isKey = credential.temporary === undefined;
    const named = user ?? (person && { ...holderName(person), path: '/' });
    if (named === undefined)
      return 'this key is in the config file, so it has no user that could hold others';
    if (!isKey && person === undefined && credential.temporary.isLogin !== true)
      return "a token can't manage keys or passwords";
    // The key may have been disabled since its session was verified.
    if (user?.keys.find((key) => key.accessKeyId === credential.accessKeyId)?.disabled === true)
      return 'this key is disabled';
    if (action === 'CreateAccessKey' && credential.limits?.some(({ kind }) => kind !== 'boundary') === true) {
      return 'this key has a policy of its own, and a new key would have more rights';
    }
    const loginMs = person && credential.temporary?.issuedMs;
    if (action === 'CreateAccessKey' && nowMs - (loginMs ?? nowMs) > freshLoginMinutes * 60_000) {
      return `your login is more than ${freshLoginMinutes} minutes old; sign out and in again`;
    }
    const isImplied = !needsAllow && (!isKey || harmless.has(action));
    const implied = isImplied ? [{ source: 'own access', rights: allowAll }] : [];
    const ofUser = keyValues({
      resourceTags: user?.tags.map(({ key, value }) => [key, value]),
      boundaryArn: user?.boundary,
    });
    const { decision, by } = evaluateAccess({
      credential: { ...credential, policies: [...(credential.policies ?? []), ...implied] },
      action: `iam:${action}`,
      resource: arnOf('user', named),
      resourceAccount: credential.accountId,
      values: (key) => values(key) ?? ofUser(key),
    });
    if (decision === 'allowed') return undefined;
    if (decision === 'explicitDeny') return `a policy denies iam:${action}`;
    return by === undefined
      ? `a key needs a policy that allows iam:${action}; sign in with a password, or ask an administrator`
      : `your permissions boundary or the policy of this key doesn't allow iam:${action}`;
  }

  #latestExpiryMs(): number | undefined {
    const {
      credential: { temporary, expiresMs },
      person,
    } = this.#caller;
    if (temporary === undefined) return expiresMs;
    return person && temporary.issuedMs + lastingKeyDays * 86_400_000;
  }
}

function refuse(refusal: string | undefined): void {
  if (refusal !== undefined) throw new OwnAccessDeniedError(refusal);
}

function existing(user: User | undefined): User {
  if (user === undefined) throw new UserRefusedError('NoSuchUser', 'your user no longer exists');
  return user;
}
