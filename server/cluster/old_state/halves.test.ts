import { expect, test } from 'vitest';
import { mayBeOtherHalf } from './halves.ts';

/** Each letter is a disk on the host of that name. Capitals are missing. */
test.each([
  ['aaAA', 2, 2, true],
  ['aaaA', 2, 2, false],
  ['aA', 1, 1, true],
  ['aaA', 1, 2, false],
  ['aaaaaaaaAAAA', 8, 4, false],
  ['abC', 1, 2, false],
  ['aaaabbbbCCCC', 4, 2, false],
  ['aaaabbbBCCCC', 4, 2, false],
  ['aaAAbbBBccCC', 4, 2, true],
  ['AAAAAAbc', 2, 2, false],
  ['aaBB', 2, 2, true],
  ['abCD', 2, 2, true],
  ['abcDE', 3, 2, false],
])('%s with code %i+%i: %s', (letters, data, parity, expected) => {
  const all = Array.from(letters, (letter, id) => ({ id, host: letter.toLowerCase() }));
  const missing = all.filter(({ id, host }) => letters[id] !== host);
  expect(mayBeOtherHalf(missing, { all, code: { data, parity } })).toBe(expected);
});

test('one zone of three never counts', () => {
  const all = Array.from({ length: 12 }, (_, id) => ({ id, host: `host-${id}`, zone: `zone-${id % 3}` }));
  const missing = all.filter(({ zone }) => zone === 'zone-0');
  expect(mayBeOtherHalf(missing, { all, code: { data: 4, parity: 2 } })).toBe(false);
});
