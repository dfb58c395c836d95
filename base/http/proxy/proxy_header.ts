/**
 * Parses the header of the PROXY protocol, version 2, which a proxy sends before the client's bytes.
 *
 *     0   signature, 12 bytes
 *     12  version (high 4 bits: 2) and command (0: LOCAL, 1: PROXY)
 *     13  address family (high 4 bits; 1: IPv4, 2: IPv6, 3: Unix) and transport
 *     14  length of the rest, 2 bytes, big-endian
 *     16  source address, destination address, both ports; then fields of type (1 byte), length (2 bytes) and value
 */
import type { TlsSession } from '../request_client.ts';
import { canonicalAddress } from '../networks.ts';

const signature = Buffer.from('\r\n\r\n\0\r\nQUIT\n', 'latin1');
const fixedBytes = 16;
/** The protocol allows 64 KiB. Proxies send a few hundred bytes. */
export const maxHeaderBytes = 4096;
/** Size of the addresses and ports, by address family. */
const addressBytes: readonly number[] = [0, 12, 36, 216];
const fieldTypes = { tls: 0x20, tlsVersion: 0x21, tlsCipher: 0x23 } as const;
/** The TLS field begins with a byte of flags and four bytes about the client's certificate. */
const tlsFixedBytes = 5;

/** Client of a connection, as a PROXY header describes it. */
export interface ProxiedClient {
  /** Undefined if the client has no IP address. */
  readonly address: string | undefined;
  /** Whether the proxy ended the client's TLS. */
  readonly isSecure: boolean;
  readonly tls: TlsSession | undefined;
}

type ParsedHeader =
  | { readonly kind: 'incomplete' }
  | { readonly kind: 'invalid'; readonly reason: string }
  /** Without `client`, the peer speaks for itself: it sent no header (`sizeBytes` is 0) or the command LOCAL. */
  | { readonly kind: 'complete'; readonly sizeBytes: number; readonly client?: ProxiedClient };

/** Parses the first bytes of a connection. */
export function parseProxyHeader(bytes: Buffer): ParsedHeader {
  const start = bytes.subarray(0, signature.length);
  if (!start.equals(signature.subarray(0, start.length))) return { kind: 'complete', sizeBytes: 0 };
  if (bytes.length < fixedBytes) return { kind: 'incomplete' };
  const command = bytes.readUInt8(12);
  if (command !== 0x20 && command !== 0x21) return invalid('unknown version or command');
  const sizeBytes = fixedBytes + bytes.readUInt16BE(14);
  if (sizeBytes > maxHeaderBytes) return invalid(`more than ${maxHeaderBytes} bytes`);
  if (bytes.length < sizeBytes) return { kind: 'incomplete' };
  if (command === 0x20) return { kind: 'complete', sizeBytes };

  const family = bytes.readUInt8(13) >> 4;
  const body = bytes.subarray(fixedBytes, sizeBytes);
  const fieldsAt = addressBytes[family];
  if (fieldsAt === undefined) return invalid('unknown address family');
  if (body.length < fieldsAt) return invalid('too short for its addresses');
  const fields = parseFields(body.subarray(fieldsAt));
  const tlsField = fields?.get(fieldTypes.tls) ?? Buffer.alloc(tlsFixedBytes);
  const tlsFields = parseFields(tlsField.subarray(tlsFixedBytes));
  if (fields === undefined || tlsFields === undefined || tlsField.length < tlsFixedBytes) {
    return invalid('a field is cut off');
  }
  const isSecure = (tlsField.readUInt8(0) & 1) === 1;
  const tls = isSecure ? tlsSessionOf(tlsFields) : undefined;
  return { kind: 'complete', sizeBytes, client: { address: sourceAddress(body, family), isSecure, tls } };
}

function invalid(reason: string): ParsedHeader {
  return { kind: 'invalid', reason };
}

function sourceAddress(body: Buffer, family: number): string | undefined {
  if (family === 1) return body.subarray(0, 4).join('.');
  if (family !== 2) return undefined;
  return canonicalAddress(
    Array.from({ length: 8 }, (_, i) => body.readUInt16BE(2 * i).toString(16)).join(':'),
  );
}

/** Returns the values by their types, or undefined if the last one is cut off. */
function parseFields(bytes: Buffer): ReadonlyMap<number, Buffer> | undefined {
  const fields = new Map<number, Buffer>();
  for (let at = 0; at < bytes.length;) {
    if (at + 3 > bytes.length) return undefined;
    const end = at + 3 + bytes.readUInt16BE(at + 1);
    if (end > bytes.length) return undefined;
    fields.set(bytes.readUInt8(at), bytes.subarray(at + 3, end));
    at = end;
  }
  return fields;
}

function tlsSessionOf(fields: ReadonlyMap<number, Buffer>): TlsSession | undefined {
  const text = (type: number): string => fields.get(type)?.toString('latin1') ?? '';
  const [, version] = /^TLSv(1(?:\.\d)?)$/.exec(text(fieldTypes.tlsVersion)) ?? [];
  const cipher = text(fieldTypes.tlsCipher);
  // Both are written to access logs, whose fields are separated by spaces.
  return version === undefined ? undefined : { version, cipher: /^[\w-]{1,64}$/.test(cipher) ? cipher : '-' };
}
