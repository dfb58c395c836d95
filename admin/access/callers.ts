import type { Credential } from '../../auth/credentials.ts';
import {
  rightsOfKey,
  rightsOfRole,
  rightsOfUser,
  type CredentialRights,
} from '../../iam/credentials/rights.ts';
import type { DirectoryView } from '../../iam/store/directory.ts';
import { UserRefusedError } from '../../iam/store/user_refusals.ts';

export interface CallerQuery {
  /** Name of a user, `role/NAME`, the ARN of either, or the ID of an access key. */
  readonly caller: string;
  readonly accountId: string | undefined;
  /** Account of the administrator who asks. */
  readonly ownAccountId: string;
  /** Keys of the config. */
  readonly configured: readonly Credential[];
  readonly nowMs: number;
}

const entityForm = /^(?:arn:aws:iam::([^:]+):)?(user|role)\/(?:.*\/)?([^/]+)$/;

/**
 * Returns the credential with which a user, a role or a key would make a request. It has no secret.
 * @throws UserRefusedError if there is none or more than one, or if it can make no request.
 */
export async function findCaller(view: DirectoryView, query: CallerQuery): Promise<Credential> {
  const { caller, configured } = query;
  const [, accountId = query.accountId, kind, name = caller] = entityForm.exec(caller) ?? [];
  if (kind === 'role') {
    const role = await view.get({ kind, accountId: accountId ?? query.ownAccountId, name });
    return credentialOf(await rightsOfRole(view, { role, sessionName: 'explain' }));
  }

  const isInAccount = (one: { readonly accountId: string }): boolean =>
    (accountId ?? one.accountId) === one.accountId;
  const users =
    accountId === undefined
      ? await view.usersNamed(name)
      : [await view.find({ kind: 'user', accountId, name })].filter((user) => user !== undefined);
  const keys = configured.filter((key) => key.displayName === name && isInAccount(key));
  if (users.length + keys.length > 1) {
    const message = `several users or keys of the config are named '${name}'; give the account or the ID of a key`;
    throw new UserRefusedError('InvalidArgument', message);
  }
  const [user] = users;
  if (user !== undefined) {
    const usable = user.keys.find((key) => !key.disabled && key.terms === undefined);
    return credentialOf(await rightsOfUser(view, user), usable?.accessKeyId);
  }

  const ofConfig = keys[0] ?? configured.find(({ accessKeyId }) => accessKeyId === caller);
  if (ofConfig !== undefined) return credentialOf(ofConfig, ofConfig.accessKeyId);
  const holder = await view.keyHolder(caller);
  // The text isn't repeated, because it may be a secret in the wrong place.
  if (holder === undefined) throw new UserRefusedError('NoSuchUser', 'there is no such user or access key');
  const rights = await rightsOfKey(view, holder);
  if (rights?.expiresMs !== undefined && rights.expiresMs <= query.nowMs) {
    throw new UserRefusedError('Expired', 'the key has expired, so all its requests are refused');
  }
  return credentialOf(rights, caller);
}

function credentialOf(rights: CredentialRights | undefined, accessKeyId = ''): Credential {
  if (rights !== undefined) return { ...rights, accessKeyId, secretAccessKey: '' };
  throw new UserRefusedError(
    'InvalidArgument',
    'the user or key is disabled, so all its requests are refused',
  );
}
