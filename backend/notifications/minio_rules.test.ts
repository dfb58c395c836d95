import { expect, test } from 'vitest';
import { brokerTypes, findDestination, ruleMatches } from './configuration.ts';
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

test.each(['Delete', 'DeleteMarkerCreated'])("only in MinIO's format, an expiry is a removal: %s", (kind) => {
  const change = { event: `LifecycleExpiration:${kind}`, key: 'k' };
  const matches = (type: string, more = {}): boolean =>
    ruleMatches({ ...plain, arn: `arn:s3d:sqs::1:${type}`, ...more }, change);
  expect(brokerTypes.filter((type) => !matches(type))).toEqual([]);
  expect(['webhook', 'nats'].filter((type) => matches(type))).toEqual([]);
  expect(matches('webhook', { isMinio: true })).toBe(true);
  expect(matches('kafka', { events: [`s3:ObjectRemoved:${kind}`] })).toBe(true);
  expect(matches('kafka', { events: ['s3:LifecycleExpiration:*'] })).toBe(true);
});

test('a destination of another type with the same name gets nothing', () => {
  const types = new Map([['1', 'amqp']]);
  expect(findDestination(rule, types)).toBeUndefined();
  expect(findDestination(rule, types.set('1-kafka', 'kafka'))).toBe('1-kafka');
});
