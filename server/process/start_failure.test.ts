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

test('a full disk comes with advice', () => {
  const cause = coded('LEVEL_IO_ERROR', 'IO error: /data/state/MANIFEST-000011: No space left on device');
  const text = describeFailure(coded('LEVEL_DATABASE_NOT_OPEN', 'Database failed to open', cause));
  expect(text).toMatch(/^IO error: .* on device; free space on that disk/);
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
