import { expect, test } from 'vitest';
import { grantWarnings } from './user_warnings.ts';

test.each([
  ['Logs', "write 'logs'"],
  ['logs ', "write 'logs'"],
  ['logs/*', "write 'logs'"],
  ['s3://logs-*/', "write 'logs-*'"],
  ['arn:aws:s3:::logs', "write 'logs'"],
  ['arn:aws:s3:::*', "write '*'"],
  ['logs/home/*', 'only an IAM document or a bucket policy can grant a prefix'],
  ...['logs,backups', 'my_logs', '??', '-*', 'a'.repeat(64)].map((bucket) => [bucket, 'names one bucket']),
])('a grant on %j can never match', (bucket = '', fix = '') => {
  expect(grantWarnings([{ bucket, actions: ['s3:*'] }])).toEqual([expect.stringContaining(fix)]);
});

test.each(['*', 'logs', 'a*', '*-*', '???', '*.example.com', '10.0.0.*', `${'a'.repeat(63)}*`])(
  'a grant on %j can match',
  (bucket) => {
    expect(grantWarnings([{ bucket, actions: ['s3:*'] }])).toEqual([]);
  },
);

test('an action without a bucket needs a grant on all buckets', () => {
  const actions = ['s3:ListBucket', 's3:ListAllMyBuckets'];
  expect(grantWarnings(['logs', '*'].map((bucket) => ({ bucket, actions })))).toEqual([
    "s3:ListAllMyBuckets has no effect on 'logs'; it needs a grant on '*'",
  ]);
});
