import { expect, it } from 'vitest';
import { accessPolicies } from './condition_keys.ts';
import { mayDeliver } from './log_delivery.ts';

const owner = { id: '111', displayName: 'ann' };
const service = { Service: 'logging.s3.amazonaws.com' };
const allow = (Principal: unknown) => ({
  Effect: 'Allow',
  Principal,
  Action: 's3:PutObject',
  Resource: 'arn:aws:s3:::logs/*',
});

it.each([
  ['names only everybody', [allow('*')], false],
  ['names everybody and then the service', [allow('*'), allow(service)], true],
  ['names the service and then everybody', [allow(service), allow('*')], true],
  ['names both in one statement', [allow({ AWS: '*', ...service })], true],
  ['names the service and denies everybody', [allow(service), { ...allow('*'), Effect: 'Deny' }], false],
])('decides about logs for a bucket whose policy %s', (_, statements, expected) => {
  const settings = new Map([['policy', JSON.stringify({ Statement: statements })] as const]);
  const target = { name: 'logs', owner, region: 'r', createdMs: 0, public: false, settings };
  const delivery = { source: { bucket: 'b', owner }, prefix: 'b/', policies: accessPolicies() };
  expect(mayDeliver(target, delivery)).toBe(expected);
});
