import { expect, test } from 'vitest';
import { ownKeysPolicy } from '../minio/own_keys.ts';
import { accountId, allow, documentOf, openIam, outcome } from './testing/harness.ts';

const pair = (accessKeyId: string) => ({ accessKeyId, secretAccessKey: 'the secret from MinIO' });

async function withAnn() {
  const { as, users, iam } = await openIam();
  const inlinePolicies = [ownKeysPolicy({ mayCreate: true })];
  await users.import(
    [{ accountId, name: 'ann', policy: [], inlinePolicies, keys: [pair('ann'), pair('job')] }],
    { overwrite: false, isDryRun: false },
  );
  return { as, users, iam, ann: as(pair('ann')) };
}

test('only the unlimited key with its name makes keys for a user from MinIO', async () => {
  const { as, users, iam, ann } = await withAnn();
  await iam.createUser({ UserName: 'other' });
  expect(await outcome(ann.createAccessKey())).toBe('ok');
  expect(await outcome(ann.createAccessKey({ UserName: 'other' }))).toBe('403 AccessDenied');
  expect(await outcome(as(pair('job')).createAccessKey())).toBe('403 AccessDenied');
  await users.editKey('ann', { expiresMs: Date.UTC(9000, 0) });
  expect(await outcome(ann.createAccessKey())).toBe('403 AccessDenied');
});

test('it still makes keys under a new path', async () => {
  const { iam, ann } = await withAnn();
  await iam.updateUser({ UserName: 'ann', NewPath: '/team/' });
  await iam.createUser({ UserName: 'joann', Path: '/ann/' });
  expect(await outcome(ann.createAccessKey())).toBe('ok');
  expect(await outcome(ann.createAccessKey({ UserName: 'joann' }))).toBe('403 AccessDenied');
});

test.each(['ann', 'job'])(
  'its login key and a disabled key are left to administrators: %s',
  async (AccessKeyId) => {
    const { iam, users, ann } = await withAnn();
    await users.setDisabled('job', true);
    expect(await outcome(ann.deleteAccessKey({ AccessKeyId }))).toBe('403 AccessDenied');
    expect(await outcome(iam.deleteAccessKey({ UserName: 'ann', AccessKeyId }))).toBe('ok');
  },
);

test('with further rights it rotates keys, and without its policy also the login key', async () => {
  const { iam, ann } = await withAnn();
  await iam.putUserPolicy({ UserName: 'ann', PolicyName: 'all', PolicyDocument: documentOf(allow('iam:*')) });
  const AccessKeyId = (await ann.createAccessKey()).AccessKey?.AccessKeyId;
  await ann.updateAccessKey({ AccessKeyId, Status: 'Inactive' });
  expect(await outcome(ann.deleteAccessKey({ AccessKeyId }))).toBe('ok');
  await iam.deleteUserPolicy({ UserName: 'ann', PolicyName: 'minio-own-keys' });
  expect(await outcome(ann.deleteAccessKey({ AccessKeyId: 'ann' }))).toBe('ok');
});
