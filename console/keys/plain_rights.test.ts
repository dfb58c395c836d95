import { expect, test } from 'vitest';
import { sentencesOf } from './plain_rights.ts';

test('a grant of all actions promises only those of S3', () => {
  expect(sentencesOf({ policy: [{ bucket: 'logs-*', actions: ['*'] }] })).toEqual([
    { isDenied: false, what: 'do everything with buckets and objects', where: 'bucket logs-*', when: '' },
  ]);
});

test('a statement keeps its exceptions, its conditions, and actions that have no phrase', () => {
  const Statement = {
    Effect: 'Deny',
    NotAction: ['S3:GETOBJECT', 's3:PutBucketCors'],
    NotResource: 'arn:aws:s3:::b/open/*',
    Condition: { Bool: { 'aws:SecureTransport': false } },
  };
  expect(sentencesOf({ document: JSON.stringify({ Statement }) })).toEqual([
    {
      isDenied: true,
      what: 'do everything except download, s3:PutBucketCors',
      where: 'everywhere except b/open/*',
      when: 'aws:SecureTransport Bool false',
    },
  ]);
});
