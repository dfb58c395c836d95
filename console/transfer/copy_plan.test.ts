import { expect, test } from 'vitest';
import { typedPrefix } from '../api/s3.ts';
import { checkRoots, checkSteps, maxObjects } from './copy_plan.ts';

const same = { isSameBucket: true };
const other = { isSameBucket: false };

test('a typed folder becomes a prefix', () => {
  expect(['', '/', 'a', 'a/b/'].map(typedPrefix)).toEqual(['', '', 'a/', 'a/b/']);
});

test.each([
  [{ from: 'a', to: 'a', isFolder: false }, 'same as the source'],
  [{ from: 'a/', to: 'a/', isFolder: true }, 'same as the source'],
  [{ from: 'a/', to: 'a/b/a/', isFolder: true }, 'into itself'],
])('%j is refused within one bucket', (root, message) => {
  expect(() => checkRoots([root], same)).toThrow(message);
  expect(() => checkRoots([root], other)).not.toThrow();
});

test('a target may begin like its source, but must have a name', () => {
  expect(() => checkRoots([{ from: 'a', to: 'a/a', isFolder: false }], same)).not.toThrow();
  expect(() => checkRoots([{ from: 'a/', to: '', isFolder: false }], other)).toThrow('needs a name');
});

test('a folder that moves up may not overwrite one of its own objects', () => {
  const steps = ['a/a/x', 'a/a/a/x'].map((from) => ({ from, to: from.slice(2), sizeBytes: 1 }));
  expect(() => checkSteps(steps, same)).toThrow('a/a/x is both a source and a target');
  expect(() => checkSteps(steps, other)).not.toThrow();
});

test('a listing that was cut at the limit is refused', () => {
  const steps = Array.from({ length: maxObjects + 1 }, () => ({ from: 'a', to: 'b', sizeBytes: 1 }));
  expect(() => checkSteps(steps, other)).toThrow('more than 100,000 objects');
});
