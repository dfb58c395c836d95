import type { PolicyDraft } from '../../admin/account/policy_api.ts';

export type PolicyKind = PolicyDraft['kind'];

interface Place {
  readonly accountId: string;
  readonly bucket?: string | undefined;
}

const reading = ['s3:GetObject', 's3:ListBucket'];
const writing = [...reading, 's3:PutObject', 's3:DeleteObject', 's3:AbortMultipartUpload'];

/** Returns documents to start from, by their titles. Words in capitals are for the person to replace. */
export function templatesOf(kind: PolicyKind, { accountId, bucket = 'BUCKET' }: Place): Map<string, string> {
  const arn = `arn:aws:s3:::${bucket}`;
  const Resource = [arn, `${arn}/*`];
  const user = { AWS: `arn:aws:iam::${accountId}:user/NAME` };
  const identity = {
    'Read one bucket': [{ Action: reading, Resource }],
    'Read and write one bucket': [{ Action: writing, Resource }],
    'Only upload to one bucket': [{ Action: 's3:PutObject', Resource: `${arn}/*` }],
    'A folder for each user': [
      { Action: 's3:ListBucket', Resource: arn, Condition: like('s3:prefix', '${aws:username}/*') },
      { Action: writing.filter((one) => one !== 's3:ListBucket'), Resource: `${arn}/\${aws:username}/*` },
    ],
    'Never delete': [{ Effect: 'Deny', Action: ['s3:DeleteObject*', 's3:DeleteBucket'], Resource: '*' }],
  };
  const templates: Record<string, object[]> = {
    identity,
    session: identity,
    trust: {
      'Users of this account whose policies allow it': [
        { Principal: { AWS: accountId }, Action: 'sts:AssumeRole' },
      ],
      'One user': [{ Principal: user, Action: 'sts:AssumeRole' }],
      'A Kubernetes pod, or another OIDC identity': [
        {
          Principal: { Federated: `arn:aws:iam::${accountId}:oidc-provider/ISSUER.EXAMPLE` },
          Action: 'sts:AssumeRoleWithWebIdentity',
          Condition: { StringEquals: { 'ISSUER.EXAMPLE:sub': 'system:serviceaccount:NAMESPACE:NAME' } },
        },
      ],
    },
    bucket: {
      'One user may read': [{ Principal: user, Action: reading, Resource }],
      'One user may read and write': [{ Principal: user, Action: writing, Resource }],
      'Everybody may download': [{ Principal: '*', Action: 's3:GetObject', Resource: `${arn}/*` }],
      'Refuse requests without HTTPS': [
        {
          ...{ Effect: 'Deny', Principal: '*', Action: 's3:*', Resource },
          Condition: { Bool: { 'aws:SecureTransport': 'false' } },
        },
      ],
    },
  }[kind];
  return new Map(
    Object.entries(templates).map(([title, statements]) => {
      const Statement = statements.map((statement) => ({ Effect: 'Allow', ...statement }));
      return [title, JSON.stringify({ Version: '2012-10-17', Statement }, undefined, 2)];
    }),
  );
}

function like(key: string, pattern: string): object {
  return { StringLike: { [key]: pattern } };
}
