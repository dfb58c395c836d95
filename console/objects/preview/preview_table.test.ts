import { expect, test } from 'vitest';
import { decodeTable, maxColumns, maxRows, parseTable } from './preview_table.ts';

const whole = { isCut: false, isTsv: false };

test.each([
  ['a,b\n1,2\n', 'a|b 1|2'],
  ['a;b\r\n1,5;2,5\r\n\r\n;\r\n3;4', 'a|b 1,5|2,5 3|4'],
  ['a\tb\r1\t2', 'a|b 1|2'],
  ['sep=;\na,b;c\n', 'a,b|c'],
  ['title\na;b\n1;2', 'title| a|b 1|2'],
  ['a,b\n"1,""x""\n;",2', 'a|b 1,"x"\n;|2'],
  ['a\n1', 'a 1'],
])('%j has the cells %j', (text, cells) => {
  const table = parseTable(text, whole);
  expect(table.rows.map((row) => row.join('|')).join(' ')).toBe(cells);
  expect(table).toMatchObject({ hasMoreRows: false, hasMoreColumns: false, hasBadQuotes: false });
});

test.each(['a,b\n1,23', 'a,b\n1,"2\n3', 'a,b\n'])('the cut row of %j is left out', (text) => {
  const table = parseTable(text, { ...whole, isCut: true });
  expect(table).toMatchObject({ rows: [['a', 'b']], hasMoreRows: true, hasBadQuotes: false });
});

test('rows and columns are bounded, and a quote that never ends is reported', () => {
  const table = parseTable(`${'x,'.repeat(60)}\n`.repeat(300), whole);
  expect([table.rows.length, table.rows[0]?.length]).toEqual([maxRows, maxColumns]);
  expect(table).toMatchObject({ hasMoreRows: true, hasMoreColumns: true });
  expect(parseTable('a,b\n"1,2\n3,4', whole).hasBadQuotes).toBe(true);
});

test.each([
  [[0xef, 0xbb, 0xbf, 0xc3, 0xbc]],
  [[0xc3, 0xbc, 0xc3]],
  [[0xff, 0xfe, 0xfc, 0]],
  [[0xfe, 0xff, 0, 0xfc]],
  [[0xfc]],
])('the bytes %j are decoded', (bytes) => {
  expect(decodeTable(Uint8Array.from(bytes))).toBe('ü');
});
