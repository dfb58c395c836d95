/** MinIO lets its users manage their service accounts without an Allow. Here an inline policy says so. */
import type { Credential } from '../../auth/credentials.ts';
import type { AccessKey, User } from '../store/entities.ts';
import { isPossibleKeyId } from '../store/key_pair.ts';

export const ownKeysPolicyName = 'minio-own-keys';

/**
 * Returns the policy. `aws:userid` is the ID of the key in use, so it holds only for the key with the user's name. The
 * key of an application thus makes no others, and disabling it after a leak ends the access.
 */
export function ownKeysPolicy({
  mayCreate,
}: {
  readonly mayCreate: boolean;
}): User['inlinePolicies'][number] {
  const statement = {
    Effect: 'Allow',
    Action: [...(mayCreate ? ['iam:CreateAccessKey'] : []), 'iam:ListAccessKeys', 'iam:DeleteAccessKey'],
    Resource: ['arn:aws:iam::*:user/${aws:username}', 'arn:aws:iam::*:user/*/${aws:username}'],
    Condition: { StringEquals: { 'aws:userid': '${aws:username}' } },
  };
  return {
    name: ownKeysPolicyName,
    document: JSON.stringify({ Version: '2012-10-17', Statement: [statement] }),
  };
}

/** Returns why a caller who has the policy, also through a group, can't delete a key of its own user. */
export function ownDeletionRefusal(
  { admin, policies = [] }: Credential,
  { user, key }: { readonly user: User; readonly key: AccessKey },
): string | undefined {
  if (admin || !policies.some(({ source }) => source.includes(ownKeysPolicyName))) return undefined;
  // MinIO doesn't list this key among the service accounts, so its user may not know what it is.
  if (key.accessKeyId === user.name && user.loginProfile === undefined)
    return 'this key is your name and password; ask an administrator to delete it';
  if (key.disabled && !isPossibleKeyId(key.accessKeyId))
    return 'this key is disabled, and another import would bring it back enabled; ask an administrator to delete it';
  return undefined;
}
