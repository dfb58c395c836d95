import { createHash } from 'node:crypto';
import type { ManagedPolicy } from './entities.ts';
import { idOf } from './entity_rows.ts';

/** Account in the ARNs of AWS's managed policies. */
export const awsAccount = 'aws';

/** The day on which AWS introduced managed policies. */
const createdMs = Date.UTC(2015, 1, 6);

function managed(name: string, description: string, ...statements: object[]): ManagedPolicy {
  const document = JSON.stringify({
    Version: '2012-10-17',
    Statement: statements.map((statement) => ({ Effect: 'Allow', ...statement })),
  });
  return {
    ...{ accountId: awsAccount, name, path: '/', createdMs, description, tags: [] },
    id: idOf('policy', createHash('sha256').update(name).digest()),
    lastVersion: 1,
    defaultVersion: 1,
    versions: [{ number: 1, document, createdMs }],
  };
}

/** AWS's managed policies for S3 and IAM, without the actions of other services, in the order of a listing. */
export const awsPolicies: readonly ManagedPolicy[] = [
  managed('AdministratorAccess', 'Allows everything in the account.', { Action: '*', Resource: '*' }),
  managed('AmazonS3FullAccess', 'Allows everything on all buckets.', { Action: 's3:*', Resource: '*' }),
  managed('AmazonS3ReadOnlyAccess', 'Allows reading all buckets.', {
    Action: ['s3:Get*', 's3:List*'],
    Resource: '*',
  }),
  managed('IAMFullAccess', 'Allows managing all identities.', { Action: 'iam:*', Resource: '*' }),
  managed('IAMReadOnlyAccess', 'Allows reading all identities.', {
    Action: ['iam:Get*', 'iam:List*', 'iam:Simulate*'],
    Resource: '*',
  }),
  managed('IAMUserChangePassword', 'Allows users to change their own password.', {
    Action: 'iam:ChangePassword',
    Resource: ['arn:aws:iam::*:user/${aws:username}', 'arn:aws:iam::*:user/*/${aws:username}'],
  }),
];
