import { expect, test } from 'vitest';
import { proxyField, proxyHeader } from '../../testing/proxy_header.ts';
import { maxHeaderBytes, parseProxyHeader } from './proxy_header.ts';

const ipv4 = [192, 0, 2, 7];
const tlsField = (flags: number, cipher: string): Buffer =>
  proxyField(
    0x20,
    Buffer.concat([
      Buffer.from([flags, 0, 0, 0, 0]),
      proxyField(0x21, Buffer.from('TLSv1.2')),
      proxyField(0x23, Buffer.from(cipher)),
    ]),
  );

function changed(header: Buffer, at: number, value: number): Buffer {
  return Buffer.from(header).fill(value, at, at + 1);
}

test.each([
  [proxyHeader(ipv4), { address: '192.0.2.7', isSecure: false, tls: undefined }],
  [proxyHeader([...Buffer.from('20010db8000000000000000000000001', 'hex')]), { address: '2001:db8::1' }],
  [proxyHeader([...Buffer.from('00000000000000000000ffffc0000207', 'hex')]), { address: '192.0.2.7' }],
  [proxyHeader(ipv4).subarray(0, 16).fill(0, 13), { address: undefined }],
  [
    proxyHeader(ipv4, proxyField(0xea, Buffer.alloc(9)), tlsField(1, 'AES-X')),
    { isSecure: true, tls: { version: '1.2', cipher: 'AES-X' } },
  ],
  [proxyHeader(ipv4, tlsField(1, 'a b\n')), { tls: { version: '1.2', cipher: '-' } }],
  [proxyHeader(ipv4, tlsField(0, 'AES-X')), { isSecure: false, tls: undefined }],
])('header %# is incomplete until its last byte, and then names the client', (header, client) => {
  for (let size = 0; size < header.length; size++) {
    expect(parseProxyHeader(header.subarray(0, size))).toEqual({ kind: 'incomplete' });
  }
  const parsed = parseProxyHeader(Buffer.concat([header, Buffer.from('GET')]));
  expect(parsed).toMatchObject({ kind: 'complete', sizeBytes: header.length, client });
});

test('LOCAL and other protocols name no client', () => {
  expect(parseProxyHeader(changed(proxyHeader(ipv4), 12, 0x20))).toEqual({ kind: 'complete', sizeBytes: 28 });
  expect(parseProxyHeader(Buffer.from('G'))).toEqual({ kind: 'complete', sizeBytes: 0 });
});

test.each([
  ['unknown version or command', changed(proxyHeader(ipv4), 12, 0x31)],
  ['unknown address family', changed(proxyHeader(ipv4), 13, 0x41)],
  ['too short for its addresses', changed(proxyHeader(ipv4), 13, 0x21)],
  ['more than 4096 bytes', proxyHeader(ipv4, Buffer.alloc(maxHeaderBytes)).subarray(0, 16)],
  ['a field is cut off', proxyHeader(ipv4, Buffer.from([4, 0, 1]))],
  ['a field is cut off', proxyHeader(ipv4, proxyField(0x20, Buffer.alloc(0)))],
])('refuses a header: %s', (reason, header) => {
  expect(parseProxyHeader(header)).toEqual({ kind: 'invalid', reason });
});

test('no changed byte makes the parser throw or read beyond its input', () => {
  const header = proxyHeader(ipv4, tlsField(1, 'AES-X'));
  for (let at = 0; at < header.length; at++) {
    for (let value = 0; value < 256; value++) {
      const parsed = parseProxyHeader(changed(header, at, value));
      if (parsed.kind === 'complete') expect(parsed.sizeBytes).toBeLessThanOrEqual(header.length);
    }
  }
});
