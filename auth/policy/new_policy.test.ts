import { describe, expect, it } from 'vitest';
import { compiledDocument } from './compiled.ts';
import { checkDocument } from './new_policy.ts';

const plain = { Effect: 'Deny', Action: 's3:GetObject', Resource: '*' };
const documentOf = (...statements: object[]): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: statements }, undefined, 1);
const bucket = 'arn:aws:s3:::b';
const withKey = (key: string) => ({ Condition: { StringEquals: { [key]: 'x' } } });

describe('an identity policy', () => {
  it.each([
    { Action: ['kms:Decrypt', 'ec2:*', 'sns:Publish', 'sqs:*', 'ram:Get*', 's3-object-lambda:*', 'admin:*'] },
    { Action: ['s3:Describe*', 's3:CreateJob', 'iam:ListMFADevices', 'STS:assumerole', '*'] },
    { Effect: 'Allow', Action: ['s3:HeadObject', 's3:ListenBucketNotification'] },
    {
      Resource: [
        'arn:*:s3:::b/*',
        'arn:aws:kms:eu-west-1:1:key/x',
        'arn:aws:s3:*',
        'arn:aws:iam::*:user/${aws:username}',
      ],
    },
    ...['*', '?k', '${aws:username}'].map((rest) => ({ Resource: bucket + rest })),
    ...['s3:*', 's3:Get*', '*Object', 's3:TagResource', ['s3:GetObject', 'kms:Decrypt']].map((Action) => ({
      Action,
      Resource: bucket,
    })),
    { Action: ['s3:GetObject', 's3:ListBucket'], Resource: bucket },
    { Action: 's3:ListBucket', Resource: 'arn:aws:s3:::${aws:PrincipalTag/team}' },
    { Action: 's3:ListAllMyBuckets', Resource: 'arn:aws:s3:::*' },
    { Action: undefined, NotAction: 's3:GetObject', Resource: bucket },
    { Resource: undefined, NotResource: bucket },
    { Resource: [bucket, 'arn:aws:s3:*'] },
    { Effect: 'Allow', Resource: bucket },
    ...['kms:ViaService', 'iam:PolicyARN', 'aws:ResourceTag/a', 'jwt:email', 'localhost:8080/r:aud'].map(
      withKey,
    ),
  ])('may have %j', (part) => {
    expect(() => checkDocument(documentOf({ ...plain, ...part }), 'identity')).not.toThrow();
  });

  it.each([
    [{ Action: 's3:GetObjct' }, "did you mean 's3:GetObject'?"],
    [{ Action: 'iam:Crate*' }, 'not an action'],
    [{ Action: 'ima:CreateUser' }, "did you mean 'iam:CreateUser'?"],
    [{ Action: 's33:GetObject' }, 'not an action'],
    [{ Action: 'GetObject' }, 'not an action'],
    [{ Action: 's3:HeadObject' }, 'not an action'],
    [{ Effect: 'Allow', Action: undefined, NotAction: 's3:HeadObject' }, 'not an action'],
    [withKey('aws:SourceIpp'), 'invalid condition key'],
    [withKey('asw:SourceIp'), 'invalid condition key'],
    [withKey('sts:ExternalIt'), 'invalid condition key'],
    [{ Resource: 'arn:aws:s3:::b/${aws:usernme}/*' }, 'unknown variable'],
    [{ Resource: 'b/*' }, 'or an ARN'],
    [{ Resource: 'arn:aws:s3::b/*' }, 'or an ARN'],
    [{ Resource: 'arn:aws-cn:s3:::b/*' }, "must begin with 'arn:aws:'"],
    [{ Resource: undefined }, 'either Resource or NotResource'],
    [
      { Action: 's3:DeleteObject', Resource: bucket },
      `never applies: s3:DeleteObject is for objects, so add the resource '${bucket}/*'`,
    ],
    [{ Action: ['s3:DeleteObject*', 's3:PutObject'], Resource: `${bucket}/` }, `'${bucket}/*'`],
    [
      { Action: 's3:ListBucket', Resource: `${bucket}/a/*` },
      `is for buckets, so add the resource '${bucket}'`,
    ],
    [{ Action: 's3:ListObjectsV2' }, "did you mean 's3:ListBucket'?"],
    [{ Action: 's3:uploadpart' }, "did you mean 's3:PutObject'?"],
    [{ Effect: 'allow' }, 'must be "Allow" or "Deny"'],
    [{ Principal: '*' }, 'must not have a Principal'],
    [{ Sid: 'First' }, 'the same Sid'],
  ])('is refused for %j, with the place', (part, message) => {
    const check = (): void =>
      checkDocument(documentOf({ Sid: 'First', ...plain }, { ...plain, ...part }), 'identity');
    expect(check).toThrow(message);
    expect(check).toThrow(/^statement 2 \(.*line 10\): /);
  });

  it('is refused if its variables would be plain text, or if it is no JSON', () => {
    const old = JSON.stringify({ Statement: { ...plain, Resource: 'arn:aws:s3:::b/${aws:username}' } });
    expect(() => checkDocument(old, 'session')).toThrow('"Version": "2012-10-17"');
    expect(() => checkDocument('{\n"a": 1\n"secret"}', 'identity')).toThrow(
      /invalid Json in line 3, column 1: expected a comma or the closing \}$/,
    );
    for (const mark of ['\uFEFF', 'ï»¿'])
      expect(() => checkDocument(mark + documentOf(plain), 'identity')).toThrow('byte order mark');
  });
});

it('a stored Deny that never applies still compiles', () => {
  const stored = documentOf({ ...plain, Sid: 'Idle', Resource: bucket });
  expect(compiledDocument(stored, 'identity').statements[0]?.place.sid).toBe('Idle');
});

it('a trust policy has principals and actions of STS, and no resources', () => {
  const trust = { Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { Service: 'ec2.amazonaws.com' } };
  const check = (part: object) => () => checkDocument(documentOf({ ...trust, ...part }), 'trust');
  expect(check(withKey('sts:ExternalId'))).not.toThrow();
  expect(check({ Resource: '*' })).toThrow('must not have a Resource');
  expect(check({ Action: 's3:GetObject' })).toThrow('only actions of STS');
  expect(check({ Principal: undefined })).toThrow('Principal');
  expect(check({ Principal: { Federated: '*' } })).toThrow('Invalid principal');
});

it('a document has at most 256 actions with wildcards, in all its statements', () => {
  const half = { ...plain, Action: Array(128).fill('s3:Get*') };
  expect(() => checkDocument(documentOf(half, half, plain), 'session')).not.toThrow();
  expect(() => checkDocument(documentOf(half, half, { ...plain, Action: '*' }), 'session')).toThrow(
    'at most 256',
  );
});
