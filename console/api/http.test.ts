import { expect, test } from 'vitest';
import { ApiError, unlessRefused } from './http.ts';

test('only a refusal with a named code counts as no answer', async () => {
  const refusal = new ApiError('denied', { status: 403, code: 'AccessDenied' });
  expect(await unlessRefused(Promise.resolve(1), 'AccessDenied')).toBe(1);
  await expect(unlessRefused(Promise.reject(refusal), 'NoSuchKey', 'AccessDenied')).resolves.toBeUndefined();
  await expect(unlessRefused(Promise.reject(refusal), 'NoSuchKey')).rejects.toBe(refusal);
});
