import { existsSync, globSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const read = (file: string): string => readFileSync(file, 'utf8');
const rows = read('docs/internals/private-interfaces.md')
  .split('\n')
  .filter((line) => line.startsWith('| ') && !line.startsWith('| use |'))
  .map((line) => line.split(' | '));
const listed = rows.flatMap(([, files = '']) => files.replaceAll('`', '').split(', '));

const signs = [
  // A field with an underscore that is read, or named in an object or a type.
  /[\w)\]?]\._[a-z]|\['_[a-zA-Z]|'_\w+' in |(?:\{|readonly) _[a-z]\w*\??:/,
  /getOwnPropertySymbols|process\.binding|\bdlopen\b|setFlagsFromString|\bas \w+Internals\b/,
  // Code of others that is replaced.
  /\.prototype\.\w+ = |\.(?:push|emit|write) = |removeAllListeners\('|\.onLoad\(/,
  // A file inside a package.
  /(?:from |import\()'[@a-z][^']*\/[^']*\.[cm]?js'/,
];

test('the files and tests that the page of private interfaces names exist', () => {
  expect(rows.length).toBeGreaterThan(0);
  expect(listed.filter((file) => !existsSync(file))).toEqual([]);
  const missing = rows.filter(([, , , cell = '']) => {
    const [, file = '', name = ''] = /^`([^`]+)`: "(.+)"$/.exec(cell) ?? [];
    return !existsSync(file) || !read(file).includes(name);
  });
  expect(missing).toEqual([]);
});

test('each source file with the signs of a private interface is on that page', () => {
  const exclude = ['**/node_modules', '**/dist', '**/testing', 'artifacts', 'data', 'tests'];
  const users = globSync('**/*.{ts,tsx}', { exclude }).filter((file) => {
    const text = file.endsWith('.test.ts') ? '' : read(file);
    return signs.some((sign) => sign.test(text));
  });
  expect(users).toContain('base/runtime/socket_fields.ts');
  expect(users.filter((file) => !listed.includes(file))).toEqual([]);
});
