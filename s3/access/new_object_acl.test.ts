import { expect, it } from 'vitest';
import { openHarness } from '../testing/harness.ts';

it('WRITE in the ACL of a bucket allows an ACL for new objects only, unless the policy denies it', async () => {
  const { send } = await openHarness();
  await send({ method: 'PUT', target: '/bkt', headers: { 'x-amz-acl': 'public-read-write' } });
  await send({ method: 'PUT', target: '/bkt/private' });
  const publish = async (target: string) =>
    (await send({ method: 'PUT', target, headers: { 'x-amz-acl': 'public-read' }, as: null })).status;
  expect([await publish('/bkt/new'), await publish('/bkt/private?acl')]).toEqual([200, 403]);
  const Statement = {
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:PutObjectAcl',
    Resource: 'arn:aws:s3:::bkt/*',
  };
  await send({ method: 'PUT', target: '/bkt?policy', body: JSON.stringify({ Statement }) });
  expect(await publish('/bkt/other')).toBe(403);
});
