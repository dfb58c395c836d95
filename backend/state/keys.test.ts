import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { stateKeys } from './keys.ts';

const introduction = `# Rows of table \`state\`

<!-- Generated from backend/state/keys.ts by \`vitest run backend/state/keys.test.ts -u\`. -->

The table \`state\` of the metadata holds the store's own rows: leases, queues, progress and orders. This page lists all
their keys. Braces stand for the parts that vary, and \`\\0\` for a zero byte.

A gateway or shard node can't write a row unless its key is one of these, up to the first brace. It can read and delete
any row. A restore and users of the database's own API can write any key.
[Add a metadata row](hacking.md#add-a-metadata-row) has the steps for a new one.
`;

test('the manual lists every key', async () => {
  const sections = stateKeys.map(({ subject, format, keys }) => {
    const rows = Object.entries(keys).map(
      ([key, meaning]) => `| \`${key.replaceAll('\0', '\\0')}\` | ${meaning} |\n`,
    );
    return `\n## ${subject}\n\nValues: [${format}](../../${format}).\n\n| key | meaning |\n|---|---|\n${rows.join('')}`;
  });
  await expect(introduction + sections.join('')).toMatchFileSnapshot('../../docs/internals/state-rows.md');
});

test('the values of each subject are described', () => {
  expect(stateKeys.filter(({ format }) => !existsSync(new URL(`../../${format}`, import.meta.url)))).toEqual(
    [],
  );
});

test('no key lies under the prefix of other rows, whose scans would find it', () => {
  const patterns = stateKeys.flatMap(({ keys }) => Object.keys(keys));
  const startOf = (pattern: string): string => pattern.split('{')[0]!;
  const prefixes = patterns.filter((pattern) => pattern.includes('{')).map(startOf);
  const isBelow = (key: string): boolean =>
    prefixes.some((prefix) => key.startsWith(prefix) && !key.startsWith(`${prefix}{`));
  expect(patterns.filter(isBelow)).toEqual([]);
  expect(new Set(patterns).size).toBe(patterns.length);
});
