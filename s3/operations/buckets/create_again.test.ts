import { expect, it } from 'vitest';
import { createHarness } from '../../testing/harness.ts';
import { openRecordedBackend } from '../../testing/recorded_backend.ts';

it('creates a bucket again in us-east-1, unless it lacks the object lock that is asked for', async () => {
  const region = 'us-east-1';
  const s3 = createHarness({ region, backend: await openRecordedBackend(region) });
  const create = async (target: string, isLocked: boolean): Promise<number> => {
    const headers = { 'x-amz-bucket-object-lock-enabled': String(isLocked) };
    return (await s3.send({ method: 'PUT', target, headers, region })).status;
  };
  expect([await create('/locked', true), await create('/locked', true)]).toEqual([200, 200]);
  expect([await create('/plain', false), await create('/plain', false)]).toEqual([200, 200]);
  expect(await create('/plain', true)).toBe(409);
});
