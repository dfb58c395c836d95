import { given } from '../../base/given.ts';
import { findCiphertext, openCiphertext } from '../engine/content/ciphertext.ts';
import { contentOf } from '../engine/content/find_content.ts';
import type { ContentRow } from '../engine/rows/content_row.ts';
import type { RemoteHeaders } from '../remotes/remote.ts';
import { encodeSeal } from './ciphertext_protocol.ts';
import type { Destination, Subject } from './destination.ts';

/** The destination can't take an object under a client's key. That changes only if it is upgraded or replaced. */
export class CustomerKeyError extends Error {}

/** @throws CustomerKeyError */
export function checkTaken(content: ContentRow | undefined, destination: Destination): void {
  if (content?.sse?.type !== 'customer' || destination.takesCiphertext) return;
  throw new CustomerKeyError(
    destination.isS3d
      ? 'objects with SSE-C need release 0.20 or later at the destination'
      : 'objects with SSE-C reach only another s3d, because only their client has the key',
  );
}

/** Bytes that can be read more than once, and the headers that describe them. */
interface Sendable {
  readonly sizeBytes: number;
  readonly headers: RemoteHeaders;
  readonly open: () => Promise<AsyncIterable<Uint8Array>>;
}

/**
 * Returns the stored bytes of an object or a part, if it has SSE-C.
 * @param piece.checksum that of the plaintext, in base64
 */
export async function ciphertextToSend(
  { context, content, signal }: Subject & { readonly content: ContentRow | undefined },
  piece: { readonly contentId: Uint8Array; readonly checksum?: string | undefined },
): Promise<Sendable | undefined> {
  if (content?.sse?.type !== 'customer') return undefined;
  const { sizeBytes, sealed, open } = await findCiphertext(context, piece.contentId, signal);
  const checksum =
    content.checksum === undefined || piece.checksum === undefined
      ? undefined
      : { ...content.checksum, value: piece.checksum };
  return {
    sizeBytes: sealed.storedBytes,
    headers: encodeSeal({ sizeBytes, sealed, ...given({ checksum }) }),
    open,
  };
}

/** Returns what a keyless GET of the version's copy must return, if it has SSE-C. */
export async function ciphertextToCompare({
  context,
  row,
  signal,
}: Subject): Promise<AsyncIterable<Uint8Array> | undefined> {
  const content = await contentOf(context, row.contentId);
  return content?.row.sse?.type === 'customer'
    ? (await openCiphertext(context, content, signal)).body
    : undefined;
}
