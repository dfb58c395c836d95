import { expect, test } from 'vitest';
import { parsePostPolicy } from './post_policy.ts';

test('a form policy that has a field twice is refused, since only the last one would count', () => {
  const expiration = '"expiration":"2140-01-01T00:00:00Z"';
  const limit = '"conditions":[["content-length-range",0,10]]';
  expect(parsePostPolicy(`{${expiration},${limit}}`).maxBytes).toBe(10);
  expect(() => parsePostPolicy(`{${expiration},${limit},"conditions":[]}`)).toThrow(
    'conditions stands twice',
  );
  const fields = '{"key":"a","key":"b"}';
  expect(() => parsePostPolicy(`{${expiration},"conditions":[${fields}]}`)).toThrow('key stands twice');
});

test('a form policy does not expire on a day that does not exist', () => {
  expect(() => parsePostPolicy('{"expiration":"2031-02-30T00:00:00Z","conditions":[]}')).toThrow(
    'expiration',
  );
});
