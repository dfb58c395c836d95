import { expect, test } from 'vitest';
import { moveProgress, type MovingBucket } from './move_progress.ts';

const MiB = 1024 ** 2;
const uncounted = {
  remote: 'old',
  state: 'copying',
  paused: false,
  versions: 0,
  bytes: 0,
  checked: 0,
} as const;
const waiting: MovingBucket = {
  ...uncounted,
  total_versions: 1000,
  total_bytes: 100 * MiB,
  seconds_left: 50,
};
const half = { ...waiting, versions: 500, bytes: 50 * MiB, seconds_left: 25, bytes_per_second: 2 * MiB };
const whole = { ...waiting, versions: 1000, bytes: 100 * MiB, seconds_left: null };

test('adds up amounts and times, but not rates', () => {
  const buckets = [half, { ...half, bytes_per_second: 4 * MiB }, waiting, whole];
  expect(moveProgress(buckets)).toEqual({
    phase: 'copying',
    share: 0.5,
    text: '200 MiB of 400 MiB, 3.00 MiB/s, 1m 40s left, 2,000 of 4,000 versions',
  });
});

test('counts a finished bucket until its remote is done', () => {
  const finished = { ...whole, state: 'finished' } as const;
  expect(moveProgress([waiting, finished, { ...finished, remote: 'earlier' }])?.share).toBe(0.5);
  expect(moveProgress([finished, { ...whole, state: 'different' }])).toBeUndefined();
});

test('shows no part of a total as the whole', () => {
  expect(moveProgress([half, uncounted])).toMatchObject({
    share: undefined,
    text: '50.0 MiB of at least 100 MiB, 2.00 MiB/s, at least 25s left, 500 versions, 1 bucket not counted yet',
  });
});

test('does without the fields that an earlier gateway lacks', () => {
  expect(moveProgress([waiting])?.text).toBe('0 B of 100 MiB, 50s left, 0 of 1,000 versions');
  expect(moveProgress([uncounted])?.text).toMatch(/^0 B of an unknown total, 0 versions/);
});

test('shows the share of a verification, also beside a paused copy', () => {
  const verifying = { ...whole, state: 'verifying', checked: 500 } as const;
  expect(moveProgress([verifying, { ...whole, state: 'verified' }, { ...half, paused: true }])).toEqual({
    phase: 'verifying',
    share: 0.75,
    text: '1,500 of 2,000 versions compared with the source',
  });
});
