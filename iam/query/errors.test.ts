import { expect, test } from 'vitest';
import { StorageFullError, UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import { refusalOf } from './errors.ts';

test.each<[Error, string]>([
  [new UnavailableError('no leader'), 'does not answer.'],
  [new UnknownOutcomeError('no answer'), 'may have been made'],
  [new StorageFullError('nearly full'), 'disk of the metadata database is full'],
])('%s gets status 503 with its own reason', (error, reason) => {
  expect(refusalOf(error)).toMatchObject({ status: 503, message: expect.stringContaining(reason) as string });
});
