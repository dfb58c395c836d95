import { expect, test } from 'vitest';
import { findDestination, ruleMatches } from './configuration.ts';
import { passesFilter } from './minio_rules.ts';

const plain = {
  id: '',
  kind: 'queue',
  arn: 'arn:minio:sqs::1:kafka',
  events: ['s3:ObjectRemoved:*'],
  prefix: '',
  suffix: '',
} as const;
const rule = { ...plain, isMinio: true } as const;

test.each([
  ['a/*/in/', '*.jpg', 'a/b/in/c.jpg', true],
  ['a/*/in/', '', 'a/in/c.jpg', false],
  ['ab', 'bc', 'abc', false],
])('the filter %s and %s for %s', (prefix, suffix, key, passes) => {
  expect(passesFilter(key, { prefix, suffix })).toBe(passes);
});

test("only MinIO's rules take an expiry for a removal", () => {
  const change = { event: 'LifecycleExpiration:Delete', key: 'k' };
  expect([ruleMatches(rule, change), ruleMatches(plain, change)]).toEqual([true, false]);
});

test('a destination of another type with the same name gets nothing', () => {
  const types = new Map([['1', 'amqp']]);
  expect(findDestination(rule, types)).toBeUndefined();
  expect(findDestination(rule, types.set('1-kafka', 'kafka'))).toBe('1-kafka');
});
