import { expect, test } from 'vitest';
import { ownKeysPolicy } from '../minio/own_keys.ts';
import { accountId, openIam, outcome } from './testing/harness.ts';

test('only the unlimited key with its name makes keys for a user from MinIO', async () => {
  const { as, users, iam } = await openIam();
  const pair = (accessKeyId: string) => ({ accessKeyId, secretAccessKey: 'the secret from MinIO' });
  const inlinePolicies = [ownKeysPolicy({ mayCreate: true })];
  await users.import(
    [{ accountId, name: 'ann', policy: [], inlinePolicies, keys: [pair('ann'), pair('job')] }],
    { overwrite: false, isDryRun: false },
  );
  await iam.createUser({ UserName: 'other' });
  const ann = as(pair('ann'));
  expect(await outcome(ann.createAccessKey())).toBe('ok');
  expect(await outcome(ann.createAccessKey({ UserName: 'other' }))).toBe('403 AccessDenied');
  expect(await outcome(as(pair('job')).createAccessKey())).toBe('403 AccessDenied');
  await users.editKey('ann', { expiresMs: Date.UTC(9000, 0) });
  expect(await outcome(ann.createAccessKey())).toBe('403 AccessDenied');
});
