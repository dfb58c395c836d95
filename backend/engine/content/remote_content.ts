import type { ReadStored } from '../../data_store.ts';
import { FrameCipher } from '../../content/encryption/frame_cipher.ts';
import { readFrames } from '../../content/frames/frame_reader.ts';
import { FrameWriter } from '../../content/frames/frame_writer.ts';
import { sealedBytes } from '../../content/frames/geometry.ts';
import { RemoteError } from '../../remotes/remote.ts';
import type { EngineContext } from '../context.ts';
import type { Envelope, RemotePlace } from '../rows/content_row.ts';

/**
 * Returns the reader of stored bytes that are in a remote. If the object there was replaced, it throws RemoteError, or
 * ContentMismatchError in a tier.
 * @param place `isUrgent`: whether a client waits for the bytes (default true)
 */
export function remoteReader(
  context: Pick<EngineContext, 'remotes'>,
  place: RemotePlace & { readonly isUrgent?: boolean },
  signal: AbortSignal | undefined,
): ReadStored {
  const { key, versionId, envelope, isUrgent = true } = place;
  // An envelope proves more than an ETag, which changes when the tier's bucket is copied.
  const ifMatch = envelope === undefined ? place.etag : undefined;
  const read: ReadStored = async ({ offset, lengthBytes }) => {
    const bucket = await context.remotes.bucket(place, { isUrgent, isSource: place.isSource });
    const range = { offset: (place.offset ?? 0) + offset, lengthBytes };
    try {
      return (await bucket.get({ key, versionId, ifMatch, range, signal })).body;
    } catch (error) {
      const isAnswer = error instanceof RemoteError && error.code !== 'NoAnswer';
      if (envelope === undefined || versionId === undefined || !isAnswer) throw error;
      // A copy of the bucket has other version IDs too, and each store refuses a foreign one in its own way.
      const current = await bucket.get({ key, range, signal }).catch((second: unknown) => {
        throw error.isTransient && error.status !== 501 ? error : second;
      });
      return current.body;
    }
  };
  if (envelope === undefined) return read;
  const { secret, frameBytes, sizeBytes } = envelope;
  const row = { frameBytes, storedBytes: envelopeBytes(envelope), key: { wrapped: secret } };
  return (range) => readFrames({ sizeBytes, row, cipher: cipherOf(envelope), read }, range);
}

/** Returns the bytes of a tier's object. */
export function intoEnvelope(
  stored: AsyncIterable<Uint8Array>,
  envelope: Envelope,
): AsyncIterable<Uint8Array> {
  return new FrameWriter({ ...envelope, cipher: cipherOf(envelope), compressor: undefined }).pass(stored);
}

export function envelopeBytes({ sizeBytes, frameBytes }: Envelope): number {
  return sealedBytes(sizeBytes, frameBytes);
}

function cipherOf({ secret }: Envelope): FrameCipher {
  // No other object has this key, so the frames need no content ID.
  return new FrameCipher(secret, new Uint8Array(32));
}
