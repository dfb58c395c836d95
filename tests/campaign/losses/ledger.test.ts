import { expect, test } from 'vitest';
import { objectionTo } from './ledger.ts';

test.each([
  ['stored in time', { storedMs: 1 }, 'key', ['there']],
  ['deleted in time', { storedMs: 1, deletedMs: 2 }, 'key', ['absent']],
  ['deleted late', { storedMs: 1, deletedMs: 9 }, 'key', ['there', 'absent']],
  ['stored late', { storedMs: 9 }, '', ['there', 'absent', 'older']],
  ['stored late and named', { storedMs: 9 }, 'key', ['there', 'absent', 'older', 'unreadable']],
])('what may become of something that was %s', (_, times, printed, expected) => {
  const allowed = ['there', 'absent', 'older', 'unreadable', 'wrong'].filter(
    (found) => objectionTo(found, { name: 'key', ...times }, { safeUntilMs: 5, printed }) === undefined,
  );
  expect(allowed).toEqual(expected);
});
