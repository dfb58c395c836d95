import { expect, test } from 'vitest';
import { ReplicaFailedError } from '../../s3db/driver/driver_errors.ts';
import { InvariantError } from '../../s3db/raft/invariant.ts';
import { describeFailure } from './start_failure.ts';

const coded = (code: string, message: string, cause?: Error): Error =>
  Object.assign(new Error(message, { cause }), { code });

test('what a failure says already is not said again', () => {
  const cause = coded('EIO', 'EIO: i/o error, write');
  const error = new ReplicaFailedError(`the replica failed: ${cause.message}`, { cause });
  expect(describeFailure(error)).toBe('the replica failed: EIO: i/o error, write');
});

test('a bug comes with its stack', () => {
  for (const bug of [
    new TypeError('x is undefined'),
    new Error('no such thing'),
    new InvariantError('gone'),
  ]) {
    expect(describeFailure(bug)).toContain('start_failure.test.ts');
    expect(describeFailure(new ReplicaFailedError('failed', { cause: bug }))).toContain(
      'start_failure.test.ts',
    );
  }
});
