import { expect, test, vi } from 'vitest';
import { ownTextId } from '../../auth/policy/minio/documents.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { memoryDirectory, testActor } from '../testing/memory_directory.ts';

test.each([
  [{ Action: 's3:ListenBucketNotification' }, undefined],
  [{ Effect: 'Allow', Action: 's3:PutObjectFanOut' }, undefined],
  [{ Principal: '*' }, undefined],
  [{}, ownTextId],
])('a policy with %j and the ID %s waits for format 10', async (fields, Id) => {
  const requireFormat = vi.fn(() => Promise.reject(new Error('an earlier release runs')));
  const { directory } = memoryDirectory({ requireFormat, dialect: () => dialects.minio });
  const usual = { Effect: 'Deny', Action: 's3:GetObject', Resource: 'arn:aws:s3:::*' };
  const add = (policy: object) => {
    const inlinePolicies = [{ name: 'p', document: JSON.stringify({ Version: '2012-10-17', ...policy }) }];
    return directory.change(testActor, (change) =>
      change.create({ kind: 'user', accountId: '1', name: 'ann' }, { inlinePolicies }),
    );
  };
  await expect(add({ Id, Statement: [{ ...usual, ...fields }] })).rejects.toThrow('an earlier release runs');
  await add({ Statement: [usual] });
  expect(requireFormat.mock.calls).toEqual([[10]]);
});
