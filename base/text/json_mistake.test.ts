import { expect, test } from 'vitest';
import { jsonMistake, whereJsonFails } from './json_mistake.ts';

test.each([
  ['{\n “a”: 1}', 'line 2, column 2: this is a typographic quote (U+201C)'],
  ['{"a”: "b"}', 'column 4: this is a typographic quote (U+201D)'],
  ['{"a": "b”\r\n}', 'line 1, column 9: this is a typographic quote'],
  ['{"a": "“b”" "c": 1}', 'column 13: expected a comma or the closing }'],
  ['{"a": [1,\n]}', 'line 1, column 9: remove the comma before the closing ]'],
  ['{"a":\u00a01}', 'column 6: this is a no-break space'],
  ['{"a": "C:\\x"}', 'column 10: write a backslash'],
  ['{"a": [\n\n', 'line 1, column 8: the text ends too early; a closing ] is missing'],
  ['{} // a', 'column 4: JSON has no comments'],
  [' ', 'the text is empty'],
])('%j fails in %s', (text, place) => {
  expect(whereJsonFails(text)).toContain(place);
});

test('it agrees with JSON.parse after every change of one character', () => {
  const valid = '{"a": [1, -0.5e+3, true, null, {}, []],\n"b\\n\\u00e9": {"c": ""}}';
  for (let at = 0; at <= valid.length; at++) {
    for (const added of ['', ...'{}[]",:\\0e.-x \t\n'.split('')]) {
      for (const rest of [valid.slice(at), valid.slice(at + 1), '']) {
        const text = valid.slice(0, at) + added + rest;
        const parsing = expect(() => JSON.parse(text) as unknown, text);
        (jsonMistake(text) === undefined ? parsing.not : parsing).toThrow();
      }
    }
  }
});
