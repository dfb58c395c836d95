/** MinIO lets its users manage their service accounts without an Allow. Here an inline policy says so. */
import type { User } from '../store/entities.ts';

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
    Resource: 'arn:aws:iam::*:user/${aws:username}',
    Condition: { StringEquals: { 'aws:userid': '${aws:username}' } },
  };
  return {
    name: ownKeysPolicyName,
    document: JSON.stringify({ Version: '2012-10-17', Statement: [statement] }),
  };
}
