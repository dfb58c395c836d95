import { expect, test } from 'vitest';
import { visibleText } from './visible_text.ts';

test('visibleText shows characters that change how a text looks, and leaves all others', () => {
  expect(visibleText('\u001b[2Jann\r')).toBe('\\u001b[2Jann\\u000d');
  expect(visibleText('\u009b31m \u007f')).toBe('\\u009b31m \\u007f');
  expect(visibleText('photo\u202egpj.exe')).toBe('photo\\u202egpj.exe');
  expect(visibleText('a\u200bb\u2066c\ufeff')).toBe('a\\u200bb\\u2066c\\ufeff');
  const plain = 'a\tb\nZürich 東京 שלום 👨\u200d👩\u200d👧 \\ <&>';
  expect(visibleText(plain)).toBe(plain);
  const json = JSON.stringify({ key: 'a\u202eb' });
  expect(JSON.parse(visibleText(json))).toEqual({ key: 'a\u202eb' });
});
