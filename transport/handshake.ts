/**
 * Handshake that authenticates a lane. The client sends its own ID and the ID of the server that it wants (HELLO). The
 * server answers with a new nonce (CHALLENGE). The client proves that it knows the cluster's secret (PROOF). Only then
 * does the server prove the same (ACCEPT):
 *
 * ```
 * PROOF  = HMAC-SHA256(secret, "s3d lane client" 00, length of HELLO (32), HELLO, CHALLENGE)
 * ACCEPT = HMAC-SHA256(secret, "s3d lane server" 00, length of HELLO (32), HELLO, CHALLENGE)
 * ```
 *
 * HELLO contains the version, the lane, a client nonce, the cluster ID and both peer IDs. So a proof is valid only for
 * one lane between these two peers and cannot be forwarded to another node. Both nonces are new, so it cannot be
 * replayed. The inputs of the two HMACs begin with different strings, so a client's proof cannot be sent back to it as
 * the server's. No clock is involved, so a wrong clock locks nobody out.
 *
 * If the client knows the channel binding of its TLS session, its nonce is `"s3d-tls1"`, 8 random bytes, and 16 bytes of
 * HMAC-SHA256(binding, the 16 bytes before). A man in the middle has two different sessions, so the server refuses the
 * HELLO that he relays, and he can't change it without the secret. Older servers see a nonce like any other.
 */
import { Buffer } from 'node:buffer';
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { TransportError } from './errors.ts';
import { type LaneKind, laneKinds, protocolVersion } from './frame.ts';
import type { PeerId } from './transport.ts';

export const nonceBytes = 32;
/** Minimum length of the secret, in bytes. Anyone who has seen one proof could guess a shorter secret offline. */
export const minSecretBytes = 16;

const magic = Buffer.from('s3dL', 'latin1');
const boundMark = Buffer.from('s3d-tls1', 'latin1');
const fixedBytes = magic.length + 2 + 1 + nonceBytes;

export interface Hello {
  readonly kind: LaneKind;
  readonly nonce: Uint8Array;
  readonly clusterId: string;
  readonly from: PeerId;
  readonly to: PeerId;
}

/** Returns a new nonce for a HELLO, bound to the TLS session if there is a channel binding. */
export function clientNonce(binding: Uint8Array | undefined): Buffer {
  if (binding === undefined) return randomBytes(nonceBytes);
  return bound(Buffer.concat([boundMark, randomBytes(nonceBytes / 2 - boundMark.length)]), binding);
}

/** Returns whether the client bound its nonce to another TLS session than the one on which the nonce arrived. */
export function isRelayed(nonce: Uint8Array, binding: Uint8Array | undefined): boolean {
  if (!boundMark.equals(nonce.subarray(0, boundMark.length))) return false;
  return binding === undefined || !proofsEqual(nonce, bound(nonce.subarray(0, nonceBytes / 2), binding));
}

function bound(firstHalf: Uint8Array, binding: Uint8Array): Buffer {
  return Buffer.concat([firstHalf, createHmac('sha256', binding).update(firstHalf).digest()], nonceBytes);
}

export function encodeHello(hello: Hello): Buffer {
  const names = [hello.clusterId, hello.from, hello.to].map((name) => {
    const bytes = Buffer.from(name, 'latin1');
    return Buffer.concat([Buffer.from([bytes.length]), bytes]);
  });
  const fixed = Buffer.alloc(magic.length + 3);
  magic.copy(fixed);
  fixed.writeUInt16BE(protocolVersion, magic.length);
  fixed[magic.length + 2] = laneKinds.indexOf(hello.kind);
  return Buffer.concat([fixed, hello.nonce, ...names]);
}

/**
 * Decodes a HELLO.
 * @throws TransportError `protocol` if it is invalid or has an unsupported version
 */
export function decodeHello(payload: Buffer): Hello {
  if (payload.length < magic.length + 2 || !payload.subarray(0, magic.length).equals(magic)) {
    throw new TransportError('protocol', 'this is not a HELLO');
  }
  const version = payload.readUInt16BE(magic.length);
  if (version !== protocolVersion) {
    throw new TransportError('protocol', `version ${version} is not supported, only ${protocolVersion}`);
  }
  const kind = laneKinds[payload[magic.length + 2] ?? 255];
  if (payload.length < fixedBytes || kind === undefined)
    throw new TransportError('protocol', 'a broken HELLO');
  const names: string[] = [];
  let offset = fixedBytes;
  for (let i = 0; i < 3; i++) {
    const length = payload[offset] ?? 0;
    if (length === 0 || offset + 1 + length > payload.length) {
      throw new TransportError('protocol', 'a broken HELLO');
    }
    names.push(payload.toString('latin1', offset + 1, offset + 1 + length));
    offset += 1 + length;
  }
  const [clusterId = '', from = '', to = ''] = names;
  if (offset !== payload.length) throw new TransportError('protocol', 'a broken HELLO');
  return { kind, nonce: payload.subarray(magic.length + 3, fixedBytes), clusterId, from, to };
}

/** Computes the HMAC with which one side of a handshake proves that it knows the cluster's secret. */
export function prove(
  side: 'client' | 'server',
  opening: { readonly secret: Uint8Array; readonly hello: Uint8Array; readonly challenge: Uint8Array },
): Buffer {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(opening.hello.length);
  return createHmac('sha256', opening.secret)
    .update(`s3d lane ${side}\0`)
    .update(length)
    .update(opening.hello)
    .update(opening.challenge)
    .digest();
}

/** Compares two proofs in constant time. */
export function proofsEqual(given: Uint8Array, expected: Uint8Array): boolean {
  return given.length === expected.length && timingSafeEqual(given, expected);
}
