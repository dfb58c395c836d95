import { describe, expect, it } from 'vitest';
import { repeatedName } from './repeated_name.ts';

describe('repeatedName', () => {
  it('finds a name that one object has twice, however it is written', () => {
    expect(repeatedName('{"a":1,"b":[{"c":1,"c":2}]}')).toBe('c');
    expect(repeatedName('{"a":{"x":1},"a":{"y":2}}')).toBe('a');
    expect(repeatedName('{"a":1,"\\u0061":2}')).toBe('a');
    expect(repeatedName('{ "" : 1 , "" : 2 }')).toBe('');
    expect(repeatedName('{"\\"":1,"\\"":2}')).toBe('"');
  });

  it('accepts the same name in different objects, and text that looks like JSON', () => {
    for (const text of [
      '{"a":{"a":{"a":1}},"b":{"a":1}}',
      '[{"a":1},{"a":2}]',
      '{"a":"a","b":"\\"a\\":{","c":["a","a","a:"]}',
      '{"A":1,"a":2,"__proto__":3}',
      '"a"',
      'null',
    ]) {
      expect([text, repeatedName(text)]).toEqual([text, undefined]);
    }
  });
});
