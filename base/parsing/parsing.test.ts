import { encode } from 'cborg';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { parseCbor } from './cbor.ts';
import { checkShape } from './check_shape.ts';
import { parseJson } from './json.ts';
import { TooManyValuesError } from './limits.ts';

test('values are counted, and what stands in a string is not', () => {
  const few = { text: '\\",{['.repeat(100), list: [1, 2, 3], ending: '\\' };
  expect(parseJson(JSON.stringify(few), 10)).toEqual(few);
  expect(parseCbor(encode(few), 10)).toEqual(few);
  for (const many of [Array(11).fill(0), [[[[[[[[[[[0]]]]]]]]]]], ['\\', ...Array<object>(10).fill({})]]) {
    expect(() => parseJson(JSON.stringify(many), 10)).toThrow(TooManyValuesError);
    expect(() => parseCbor(encode(many), 10)).toThrow(TooManyValuesError);
  }
});

test('a small document gets all its problems, and a large one only the first', () => {
  const schema = z.array(z.strictObject({ name: z.string().min(2), size: z.int().default(1) }));
  const small = [{}, { name: 'a', other: 1 }];
  expect(checkShape(schema, small).issues).toEqual(schema.safeParse(small).error?.issues);
  const large = (item: object): object[] => Array<object>(20_000).fill(item);
  expect(checkShape(schema, large({})).issues).toMatchObject([{ path: [0, 'name'] }]);
  expect(checkShape(schema, large({ name: 'a' })).issues).toHaveLength(10_000);
  expect(checkShape(schema, large({ name: 'ab' })).data).toEqual(large({ name: 'ab', size: 1 }));
});
