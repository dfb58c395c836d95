import { expect, test } from 'vitest';
import { sentencesOf } from './sentences.ts';

const none = { who: '', where: '', when: '' };

test('a grant of all actions promises only those of S3', () => {
  const [what, where] = ['do everything with buckets and objects', 'buckets logs-* with their objects'];
  expect(sentencesOf({ policy: [{ bucket: 'logs-*', actions: ['*'] }] })).toEqual([
    { ...none, isAllowing: true, what, where },
  ]);
});

test.each([
  [
    {
      Effect: 'Allow',
      Action: ['s3:GetObject', 's3:Put*'],
      Resource: ['arn:aws:s3:::a', 'arn:aws:s3:::a/b/*'],
    },
    { what: 'download objects, s3:Put*', where: 'bucket a, a/b/*' },
  ],
  [
    {
      Effect: 'Deny',
      NotAction: ['S3:GETOBJECT', 's3:PutBucketCors'],
      NotResource: 'arn:aws:s3:::b/open/*',
      Condition: { Bool: { 'aws:SecureTransport': false }, StringNotEquals: { k: ['a', 'b'] } },
    },
    {
      what: 'do anything except download objects, s3:PutBucketCors',
      where: 'everywhere except b/open/*',
      when: 'aws:SecureTransport Bool false, and k StringNotEquals a and b',
    },
  ],
  [
    {
      Effect: 'Allow',
      Principal: { AWS: 'arn:aws:iam::7:root', Federated: 'id.example' },
      Action: 'sts:AssumeRole',
    },
    { who: 'users of account 7 whose own policies agree, id.example', what: 'assume a role' },
  ],
])('no part of a statement is left out: %#', (Statement, parts) => {
  expect(sentencesOf({ document: JSON.stringify({ Statement }) })).toEqual([
    { ...none, isAllowing: Statement.Effect === 'Allow', ...parts },
  ]);
});
