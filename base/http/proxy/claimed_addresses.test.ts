import type { IncomingMessage } from 'node:http';
import { expect, test } from 'vitest';
import { setRequestClient } from '../request_client.ts';
import { claimedAddresses } from './claimed_addresses.ts';

function requestWith(headers: IncomingMessage['headers']): IncomingMessage {
  return { headers, socket: { remoteAddress: '10.0.0.1' } } as unknown as IncomingMessage;
}

test.each([
  [{}, []],
  [{ 'x-forwarded-for': '10.0.0.9,192.0.2.7:443', 'x-real-ip': '192.0.2.7' }, ['10.0.0.9', '192.0.2.7']],
  [{ forwarded: 'For="[2001:DB8::1]:80";proto=https, for=192.0.2.7' }, ['2001:db8::1', '192.0.2.7']],
  [{ forwarded: 'proto=https' }, []],
  [{ 'x-real-ip': 'unknown' }, [undefined]],
  [{ 'x-forwarded-for': `${'10.0.0.9, '.repeat(99)}192.0.2.7` }, ['10.0.0.9', undefined, '192.0.2.7']],
])('the headers of case %# claim their addresses', (headers, addresses) => {
  expect(claimedAddresses(requestWith(headers))).toEqual(addresses);
});

test('claims count until a trusted proxy names the client', () => {
  const request = requestWith({ 'x-real-ip': '192.0.2.7' });
  setRequestClient(request, { address: '10.0.0.1', scheme: 'http', tls: undefined });
  expect(claimedAddresses(request)).toEqual(['192.0.2.7']);
  setRequestClient(request, { address: '192.0.2.8', scheme: 'http', tls: undefined });
  expect(claimedAddresses(request)).toEqual([]);
});
