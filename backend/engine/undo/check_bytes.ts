/** Keeps an undo from bringing back an object that can't be read. */
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { endStream } from '../../../base/async/owned_stream.ts';
import { Slots } from '../../../base/async/slots.ts';
import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { given } from '../../../base/given.ts';
import { remoteReader } from '../content/remote_content.ts';
import type { Share } from '../content/sharing.ts';
import type { EngineContext } from '../context.ts';
import type { ContentRow } from '../rows/content_row.ts';

const piecesAtOnce = 4;
const longReadsAtOnce = 8;
const firstByte = { offset: 0, lengthBytes: 1 };

/** Returns whether kept content is read to its end. Without redundancy, nothing else checks it while it is kept. */
export function checksAllBytes({ data }: EngineContext): boolean {
  return data.isWhole === undefined;
}

/** @throws ContentMissingError, ContentDamagedError */
export type ByteCheck = (share: Share) => Promise<void>;

/** The check reads at least a byte of each piece, because a restored backup can have entries whose content was freed after it. */
export function byteCheck(context: EngineContext, signal: AbortSignal | undefined): ByteCheck {
  const { data } = context;
  const range = checksAllBytes(context) ? undefined : firstByte;
  const slots = new Slots(range === undefined ? longReadsAtOnce : Infinity);
  const read = async ({ locator, remote }: ContentRow): Promise<void> => {
    const stream = await (locator === undefined
      ? remote && remoteReader(context, remote, signal)(firstByte)
      : data.read(locator, given({ range, signal })));
    if (stream === undefined) return;
    try {
      for await (const chunk of stream) bufferPool.sent(chunk);
    } finally {
      await endStream(stream);
    }
  };
  return async ({ pieces }) => {
    const stored = pieces.filter(
      ({ locator, sizeBytes }) => sizeBytes > 0 && !(locator && data.isInline?.(locator)),
    );
    // A read that was aborted says nothing about the content, however it has ended.
    await mapConcurrently(stored, piecesAtOnce, (piece) => slots.run(() => read(piece))).finally(() =>
      signal?.throwIfAborted(),
    );
  };
}
