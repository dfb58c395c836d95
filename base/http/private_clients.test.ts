import type { IncomingMessage } from 'node:http';
import { expect, test } from 'vitest';
import { isPrivateRequest } from './private_clients.ts';
import { setRequestClient } from './request_client.ts';

function requestOf(remoteAddress: string | undefined, headers = {}): IncomingMessage {
  return { headers, socket: { remoteAddress } } as unknown as IncomingMessage;
}

test.each([
  ['::ffff:172.17.0.1', {}, true],
  ['fe80::1%eth0', {}, true],
  ['::1', { 'x-forwarded-for': '10.0.0.9', 'x-forwarded-proto': 'https' }, true],
  [undefined, {}, false],
  ['2001:db8::1', {}, false],
  ['203.0.113.9', { 'x-forwarded-for': '10.0.0.9' }, false],
  ['::1', { 'x-forwarded-for': '10.0.0.9, 203.0.113.9, 10.0.0.8' }, false],
  ['::1', { 'x-forwarded-for': '10.0.0.9', 'cf-connecting-ip': '203.0.113.9' }, false],
  ['::1', { forwarded: 'for=_hidden' }, false],
  ['::1', { 'x-forwarded-proto': 'https' }, false],
])('the peer %s with %j is private: %s', (peer, headers, expected) => {
  expect(isPrivateRequest(requestOf(peer, headers))).toBe(expected);
});

test.each([
  ['10.0.0.1', '203.0.113.9'],
  ['10.0.0.1', undefined],
  ['203.0.113.9', '10.0.0.1'],
])('the trusted proxy %s with the client %s is public', (peer, address) => {
  const request = requestOf(peer);
  setRequestClient(request, { address, scheme: 'http', tls: undefined });
  expect(isPrivateRequest(request)).toBe(false);
});
