import type { Checksum } from '../../backend.ts';
import type { Checksums } from '../../content/checksums/checksums.ts';
import { ContentMismatchError, type ReadStored } from '../../data_store.ts';
import type { StoredContent } from '../../content/frames/vault.ts';
import type { EngineContext } from '../context.ts';
import { listDamage, unlistDamage, type ReadObject } from './damage_list.ts';

/** Checksum of all bytes of an object or part, computed when they were uploaded. */
export type ExpectedChecksum = Pick<Checksum, 'algorithm' | 'value'>;

/**
 * Passes on the whole content and computes its checksum. The last chunk is only yielded if the checksum is right, so no
 * reader gets wrong content in its full length.
 * @throws ContentMismatchError
 */
export async function* verified(
  stream: AsyncIterable<Uint8Array>,
  content: {
    readonly checksums: Checksums;
    readonly checksum: ExpectedChecksum;
    readonly sizeBytes: number;
    readonly onMismatch?: (error: ContentMismatchError) => Promise<void>;
  },
): AsyncGenerator<Uint8Array> {
  const { algorithm, value } = content.checksum;
  const summer = content.checksums.create(algorithm);
  let missingBytes = content.sizeBytes;
  let last: Uint8Array | undefined;
  for await (const chunk of stream) {
    summer.update(chunk);
    missingBytes -= chunk.length;
    if (missingBytes > 0) yield chunk;
    else last ??= chunk;
  }
  if (missingBytes !== 0 || Buffer.from(summer.digest()).toString('base64') !== value) {
    const error = new ContentMismatchError(
      `the content does not have the ${algorithm} checksum of its upload`,
    );
    await content.onMismatch?.(error);
    throw error;
  }
  if (last !== undefined) yield last;
}

interface Mismatch {
  readonly error: ContentMismatchError;
  readonly content: StoredContent;
  readonly checksum?: ExpectedChecksum | undefined;
  readonly customerKey?: Uint8Array | undefined;
  readonly object?: ReadObject | undefined;
}

/** Logs and lists content that was read wrong although each block had the right CRC, and lets the data store heal it. */
export async function reportMismatch(context: EngineContext, mismatch: Mismatch): Promise<void> {
  const { error, content, checksum, object } = mismatch;
  const { data, checksums, vault } = context;
  const { contentId, sizeBytes } = content;
  context.integrity.mismatches++;
  const isRemote = content.locator.length === 0;
  const canHeal =
    checksum !== undefined &&
    !isRemote &&
    data.heal !== undefined &&
    data.isInline?.(content.locator) !== true;
  context.logger.error(
    {
      err: error,
      bucket: object?.bucket,
      key: object?.key,
      contentId: Buffer.from(contentId).toString('hex'),
    },
    canHeal
      ? 'stored content is wrong; the read is aborted, and a repair looks for the wrong shards'
      : 'stored content is wrong and has no parity; the read is aborted; upload the object again',
  );
  // The repair outlives the request, whose caller may wipe its key.
  const customerKey = canHeal ? mismatch.customerKey && new Uint8Array(mismatch.customerKey) : undefined;
  // Tiers and the sources of migrations have checks of their own.
  if (object !== undefined && !isRemote)
    await listDamage(context, { ...object, partId: contentId, isMismatch: true });
  if (!canHeal) return;
  const isRight = async (source: ReadStored): Promise<boolean> => {
    try {
      const stream = await vault.read(content, {
        range: { offset: 0, lengthBytes: sizeBytes },
        customerKey,
        source,
      });
      for await (const _ of verified(stream, { checksums, checksum, sizeBytes }));
      return true;
    } catch (failure) {
      if (failure instanceof ContentMismatchError) return false;
      throw failure;
    }
  };
  data.heal?.(contentId, isRight, () => unlistDamage(context, [contentId]));
}
