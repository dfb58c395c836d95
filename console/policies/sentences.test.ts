import { expect, test } from 'vitest';
import { sentencesOf } from './sentences.ts';

test.each([
  [
    {
      Effect: 'Allow',
      Action: ['s3:GetObject', 's3:Put*'],
      Resource: ['arn:aws:s3:::a', 'arn:aws:s3:::a/b/*'],
    },
    'may download objects and use s3:Put*. This applies to the bucket a and the objects b/* in a.',
  ],
  [
    {
      Effect: 'Deny',
      NotAction: 's3:GetObject',
      NotResource: 'arn:aws:s3:::a/*',
      Condition: { Null: { k: true } },
    },
    'may not use any action except s3:GetObject if k Null true. This applies to anything except all objects in a.',
  ],
  [
    { Effect: 'Allow', Principal: { AWS: 'arn:aws:iam::7:root' }, Action: 'sts:AssumeRole' },
    'users of account 7 whose own policies agree may assume a role.',
  ],
])('no part of a statement is left out: %#', (Statement, text) => {
  expect(sentencesOf(JSON.stringify({ Statement }))).toEqual([
    { isAllowing: Statement.Effect === 'Allow', text },
  ]);
});
