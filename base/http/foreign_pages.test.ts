import { expect, test } from 'vitest';
import { isFromForeignPage } from './foreign_pages.ts';

test.each([
  undefined,
  ...[
    'http://192.168.1.2:3000',
    'http://[::1]:3000',
    'http://0.0.0.0:8000',
    'http://localhost',
    'http://web',
  ],
  ...['https://a.test', 'http://nas.local.', 'http://a.home.arpa', 'https://app.example.com'],
  ...['capacitor://localhost', 'app://notes.md', 'file://'],
])('%s is no foreign page', (origin) => {
  expect(isFromForeignPage({ origin, host: '10.0.0.1' })).toBe(false);
});

test.each([
  ...['null', '', 'https://other.com', 'http://203.0.113.9', 'http://[2001:db8::1]', 'ipfs://page'],
  ...['http://localhost.other.com', 'http://10.0.0.1.other.com', 'https://myexample.com'],
  ...['blob:https://other.com/1', 'http://localhost, https://other.com'],
])("'%s' is a foreign page", (origin) => {
  expect(isFromForeignPage({ origin, host: '10.0.0.1' })).toBe(true);
});

test.each([
  ['https://firm.com', 'docs.S3.firm.com:9000', undefined, false],
  ['http://app.firm.co.uk', 's3.firm.co.uk', 'cross-site', false],
  ['http://other.co.uk', 's3.firm.co.uk', 'cross-site', true],
  ['http://page.other.com', 'points-inside.other.com:9000', undefined, true],
  ['http://rebound.other.com:9000', 'rebound.other.com:9000', undefined, true],
  ['http://203.0.113.9', '203.0.113.9:9000', undefined, false],
  ['http://203.0.113.9', '10.0.113.9', undefined, true],
  ['https://app.firm.com', 'minio:9000', 'same-site', false],
  ['https://other.shared.net', 'firm.shared.net', 'cross-site', true],
])('%s at the host %s, which the browser calls %s, is foreign: %s', (origin, host, verdict, expected) => {
  expect(isFromForeignPage({ origin, host, 'sec-fetch-site': verdict })).toBe(expected);
});

test('a pattern counts only if it fixes the site', () => {
  const exact = ['https://app.firm.com:81', 'https://*.firm.com:81', 'https://app.firm.com:*'];
  const others = ['*', 'https://*', 'https:*', '*.com:81', '*firm.com:81', 'https://app.*', '*.other.com:81'];
  const headers = { origin: 'https://app.firm.com:81' };
  expect([...exact, ...others].filter((one) => !isFromForeignPage(headers, [one]))).toEqual(exact);
});

test("without HTTPS, a browser's GET counts as coming from a page at its Host", () => {
  const get = { host: 'rebound.other.com:9000', 'user-agent': 'Mozilla/5.0' };
  expect(isFromForeignPage(get)).toBe(true);
  expect(isFromForeignPage(get, ['http://rebound.other.com:9000'])).toBe(false);
  expect(isFromForeignPage({ ...get, 'sec-fetch-site': 'none' })).toBe(false);
  expect(isFromForeignPage({ ...get, 'user-agent': 'Boto3/1.35' })).toBe(false);
  for (const host of ['localhost:9000', 'minio:9000', 'nas.lan', '10.0.0.1', '203.0.113.9'])
    expect(isFromForeignPage({ ...get, host })).toBe(false);
});
