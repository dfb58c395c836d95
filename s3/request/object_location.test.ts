import { expect, test } from 'vitest';
import { dialects } from '../../base/dialect/dialect.ts';
import type { Call } from '../exchange.ts';
import { objectLocation } from './object_location.ts';

test.each([
  ['minio', 'http', 'x-forwarded-proto', 'HTTPS', 'https'],
  ['minio', 'http', 'x-forwarded-scheme', 'https', 'https'],
  ['minio', 'http', 'forwarded', 'for="[2001:db8::1]:4711";proto=https', 'https'],
  ['minio', 'http', 'x-forwarded-proto', 'javascript', 'http'],
  ['minio', 'https', 'x-forwarded-proto', 'http', 'https'],
  ['aws', 'http', 'x-forwarded-proto', 'https', 'http'],
] as const)('in the dialect %s, %s with %s: %s gives %s', (...[name, scheme, header, value, expected]) => {
  const services = { dialect: () => dialects[name] };
  const call = { services, scheme, bucket: 'docs', key: 'x', headers: new Map([[header, value]]) };
  expect(objectLocation(call as unknown as Call)).toBe(`${expected}://localhost/docs/x`);
});
