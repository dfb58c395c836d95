import { win32 } from 'node:path';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ZipPaths } from './zip_paths.ts';

function pathsOf(keys: readonly string[]): string[] {
  const paths = new ZipPaths();
  return keys.map((key) => paths.add(key));
}

test.each([
  [
    ['a/b.txt', 'a/ü c', '.git/x'],
    ['a/b.txt', 'a/ü c', '.git/x'],
  ],
  [
    ['../x', '/x', 'a//b', './x'],
    ['._/x', '_/x', 'a/_/b', '_ (2)/x'],
  ],
  [
    ['..\\x', 'C:/x', 'a\0b', 'x.', 'x '],
    ['.._x', 'C_/x', 'a_b', 'x_', 'x_ (2)'],
  ],
  [
    ['a', 'a/b', 'a/c', 'a/'],
    ['a', 'a (2)/b', 'a (2)/c', 'a (2)/_'],
  ],
  [
    ['a.txt', 'a (2).txt', 'A.TXT', 'é', 'e\u0301'],
    ['a.txt', 'a (2).txt', 'A (3).TXT', 'é', 'e\u0301 (2)'],
  ],
  [
    ['NUL', 'com1.txt', 'console'],
    ['_NUL', '_com1.txt', 'console'],
  ],
  [[`${'ü'.repeat(300)}.txt`], [`${'ü'.repeat(117)}_.txt`]],
])('the keys %j become %j', (keys, paths) => {
  expect(pathsOf(keys)).toEqual(paths);
});

test('no path leaves the folder, equals another, or leads through a file', async () => {
  const unit = fc.constantFrom('/', '\\', '.', '..', 'a', 'A', '_', ' ', ':', ' (2)');
  await fc.assert(
    fc.property(fc.uniqueArray(fc.string({ unit, maxLength: 5 }), { size: 'medium' }), (keys) => {
      const files = pathsOf(keys).map((path) => win32.resolve('C:\\out', path).toLowerCase());
      expect(new Set(files).size).toBe(keys.length);
      expect(files.filter((file) => !file.startsWith('c:\\out\\'))).toEqual([]);
      expect(files.filter((file) => files.some((other) => other.startsWith(`${file}\\`)))).toEqual([]);
    }),
  );
});
