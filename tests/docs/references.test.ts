import { expect, test } from 'vitest';
import { findBrokenPageNames, findBrokenReferences, findUnlistedPages } from './references.ts';

function check(text: string): string[] {
  const texts: Readonly<Record<string, string>> = {
    'docs/A.md': text,
    'docs/B.md': '# B\n\n## What `it` is, and why\n',
    'README.md': '',
    'wal/testdata/a.txt': '',
    'wal/log.ts': '',
  };
  const repository = { files: Object.keys(texts), read: (file: string) => texts[file] ?? '' };
  return findBrokenReferences('docs/A.md', repository).map(({ line, text: found }) => `${line}: ${found}`);
}

test('links and paths that lead somewhere are left alone', () => {
  const links =
    '[a](B.md) [b](../README.md) [c](B.md#what-it-is-and-why) [d](../wal/) [e](https://example.org/x) [f](#a)';
  const paths =
    '`wal/log.ts` `wal/` `wal/testdata/*.txt` `other/file.ts` `s3://bucket/key` `aws s3 ls wal/x`';
  expect(
    check(`# A\n${links}\n${paths}\n\`[x](nothing)\`\n\`\`\`\n[a](nothing) \`wal/nothing\`\n\`\`\`\n`),
  ).toEqual([]);
});

test('each of the others is named with its line', () => {
  expect(check('[a](C.md)\n\n`wal/lag.ts` and [b](B.md#nothing)\n`wal/*.md`\n[c](../../README.md)')).toEqual([
    '1: the link C.md leads to nothing',
    "3: the link B.md#nothing names a heading that docs/B.md doesn't have",
    "3: wal/lag.ts doesn't exist",
    "4: wal/*.md doesn't exist",
    '5: the link ../../README.md leads to nothing',
  ]);
});

const texts: Readonly<Record<string, string>> = {
  'docs/SUMMARY.md': '- [Keys](use/keys.md)',
  'docs/use/keys.md': '# Keys\n\n## New keys\n',
  'docs/use/forgotten.md': '',
  'wal/FORMAT.md': '',
  'good.ts':
    '// docs/use/keys.md, "New keys"; use/keys.md#new-keys; ../FORMAT.md; notes.md; https://a.example/GONE.md',
  'alerts.yml': 'see docs/use/key.md\nsee KEYS.md\ndocs/use/keys.md, "Old keys" or use/keys.md#old',
};
const manual = { files: Object.keys(texts), read: (file: string) => texts[file] ?? '' };

test('pages and headings that messages and comments name must exist', () => {
  expect(findBrokenPageNames('good.ts', manual)).toEqual([]);
  expect(findBrokenPageNames('alerts.yml', manual)).toEqual([
    { line: 1, text: 'docs/use/key.md leads to nothing' },
    { line: 2, text: 'KEYS.md leads to nothing' },
    { line: 3, text: 'docs/use/keys.md, "Old keys" leads to nothing' },
    { line: 3, text: 'use/keys.md#old leads to nothing' },
  ]);
});

test('a page that the table of contents lacks is found', () => {
  expect(findUnlistedPages(manual)).toEqual(['docs/use/forgotten.md']);
});
