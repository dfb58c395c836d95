import type { IncomingHttpHeaders } from 'node:http';
import { expect, test } from 'vitest';
import type { RequestClient } from '../request_client.ts';
import { forwardedClient, forwardedHeaders, restoreHost, type ForwardedHeader } from './forwarded_headers.ts';
import { networkMatcher } from '../networks.ts';

const isTrusted = networkMatcher(['10.0.0.0/24', 'fd00::8']);
const proxy: RequestClient = { address: '10.0.0.1', scheme: 'https', tls: { version: '1.3', cipher: 'X' } };

function clientOf(
  headers: IncomingHttpHeaders,
  read: readonly ForwardedHeader[] = forwardedHeaders,
): RequestClient {
  return forwardedClient({ headers }, { proxy, isTrusted, headers: read });
}

test.each([
  ['192.0.2.7', '192.0.2.7'],
  ['198.51.100.1, 192.0.2.7', '192.0.2.7'],
  ['10.0.0.9, 192.0.2.7, fd00::8,10.0.0.2', '192.0.2.7'],
  ['10.0.0.3, 10.0.0.2', '10.0.0.3'],
  ['192.0.2.7:4711', '192.0.2.7'],
  ['[2001:DB8:0::1]:4711', '2001:db8::1'],
  ['192.0.2.7, ::ffff:a00:2', '192.0.2.7'],
  [`${'x,'.repeat(100)}192.0.2.7`, '192.0.2.7'],
  ['192.0.2.7, unknown', undefined],
  ['192.0.2.7,', undefined],
  ['fe80::1%eth0', undefined],
  [`192.0.2.7${',10.0.0.2'.repeat(17)}`, undefined],
])('the client of X-Forwarded-For %# is %s', (list, address) => {
  expect(clientOf({ 'x-forwarded-for': list }).address).toBe(address);
});

test("the last X-Forwarded-Proto counts, and hides the proxy's own TLS", () => {
  expect(clientOf({})).toEqual(proxy);
  expect(clientOf({ 'x-forwarded-proto': 'https, http' })).toMatchObject({ scheme: 'http', tls: undefined });
  expect(clientOf({ 'x-forwarded-proto': 'HTTPS' })).toMatchObject({ scheme: 'https', tls: undefined });
});

test('headers that are not listed are not read', () => {
  const headers = { 'x-forwarded-for': '192.0.2.7', 'x-forwarded-proto': 'http' };
  expect(clientOf(headers, ['x-forwarded-for'])).toEqual({ ...proxy, address: '192.0.2.7' });
});

test.each([
  ['upstream', 'claimed, b.s3.test:8443', 'b.s3.test:8443'],
  ['upstream', '[::1]:80', '[::1]:80'],
  ['B.s3.test:8443', 'b.s3.test', 'B.s3.test:8443'],
  ['upstream', 'a/b@c', 'upstream'],
])('Host %s with X-Forwarded-Host %s becomes %s', (host, forwarded, expected) => {
  const request = {
    headers: { host, 'x-forwarded-host': forwarded },
    rawHeaders: ['A', 'host', 'Host', host],
  };
  restoreHost(request);
  expect([request.headers.host, request.rawHeaders]).toEqual([expected, ['A', 'host', 'Host', expected]]);
});
