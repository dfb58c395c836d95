import { expect, test } from 'vitest';
import { linkLine } from './brief_lines.ts';

test.each([
  ['0.0.0.0', 'S3       http://127.0.0.1:9000  (and on all other addresses of this machine)'],
  ['::', 'S3       http://[::1]:9000  (and on all other addresses of this machine)'],
  ['10.0.0.7', 'S3       http://10.0.0.7:9000'],
])('a listener on %s gets a link that a browser can open', (host, line) => {
  expect(linkLine('S3', { isSecure: false, host, port: 9000 })).toBe(line);
});
