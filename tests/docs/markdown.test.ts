import { expect, test } from 'vitest';
import { findBlocks } from './markdown.ts';

const fence = '```';

test('blocks come with their language and the line on which they begin', () => {
  const markdown = `# Title\n\n${fence}\nmake run\n\nls\n${fence}\n\n- item\n  ${fence}TS\n  a\n    b\n  ${fence}\n`;
  expect(findBlocks(markdown)).toEqual([
    { language: '', text: 'make run\n\nls', line: 4, notRun: [], continues: false },
    { language: 'ts', text: 'a\n  b', line: 11, notRun: [], continues: false },
  ]);
});

test('comments right before a block belong to it alone', () => {
  const marks = [
    '<!-- not run: needs three hosts -->',
    '<!-- not run: `make test`: CI has done it -->',
    '<!-- run in: store -->',
    '<!-- continues -->',
    '<!-- disks: /mnt/a,/mnt/b -->',
    '<!-- something else -->',
  ];
  const markdown = `${marks.join('\n')}\n\n${fence}sh\na\n${fence}\n\n${fence}\nb\n${fence}\n<!-- run in: x -->\ntext\n${fence}\nc\n${fence}`;
  const [marked, ...others] = findBlocks(markdown);
  expect(marked).toMatchObject({
    notRun: [{ reason: 'needs three hosts' }, { command: 'make test', reason: 'CI has done it' }],
    folder: 'store',
    disks: ['/mnt/a', '/mnt/b'],
    continues: true,
  });
  expect(others).toEqual([
    { language: '', text: 'b', line: 13, notRun: [], continues: false },
    { language: '', text: 'c', line: 18, notRun: [], continues: false },
  ]);
});

test('a comment that is meant as a mark and is none is refused with its line', () => {
  for (const wrong of ['not run', 'not run:', 'not-run: because', 'run in: /tmp/x', 'continue']) {
    expect(() => findBlocks(`text\n<!-- ${wrong} -->\n${fence}\n${fence}`)).toThrow(
      `line 2: '${wrong}' is none of`,
    );
  }
  expect(() => findBlocks(`text\n${fence}\nls`)).toThrow('line 2: the block has no end');
});
