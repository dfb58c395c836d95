import { expect, test, vi } from 'vitest';
import { UnavailableError, UnknownOutcomeError } from '../../../s3db/errors.ts';
import { StartCheck } from './start_check.ts';

function checkOf(verify: () => Promise<void>): StartCheck {
  return new StartCheck({ verify, logger: { warn: () => undefined }, sleep: () => Promise.resolve() });
}

test('the check is repeated while the database is slow, also after a write with an unknown outcome', async () => {
  const verify = vi
    .fn<() => Promise<void>>()
    .mockRejectedValueOnce(new UnavailableError('no leader'))
    .mockRejectedValueOnce(new UnknownOutcomeError('the deadline passed after the write was sent'))
    .mockResolvedValue();
  await checkOf(verify).run();
  expect(verify).toHaveBeenCalledTimes(3);
});

test('any other error ends the check', async () => {
  await expect(checkOf(() => Promise.reject(new Error('wrong key'))).run()).rejects.toThrow('wrong key');
});
