import { given } from '../../../base/given.ts';
import type { StageContentRequest, StagedContent } from '../../backend.ts';
import { keyBytes } from '../../content/encryption/wrapping.ts';
import { checksumField, discard, storeVerified } from '../content/ingest.ts';
import type { EngineContext } from '../context.ts';
import { contentIdOf, mintId } from '../ids.ts';
import { readBucket } from '../read_bucket.ts';

/**
 * Verifies a body, and keeps it in the data store without any metadata. After a crash, the audit deletes it like the content
 * of any unfinished write. It is encrypted with a key that is only in memory, because it may become encrypted objects.
 */
export async function stageContent(
  context: EngineContext,
  request: StageContentRequest,
): Promise<StagedContent> {
  const { body, signal } = request;
  await readBucket(context, request);
  const contentId = contentIdOf(request.bucket, '', mintId(context));
  const encrypt = { customerKey: context.randomBytes(keyBytes) };
  const content = await storeVerified(
    context,
    { contentId, body, algorithms: [], signal },
    (id, stream, options) => context.vault.write(id, stream, { ...options, encrypt }),
  );
  const { sizeBytes, written } = content;
  return {
    sizeBytes,
    etag: Buffer.from(content.md5).toString('hex'),
    ...given({ checksum: body.checksum && checksumField(content, body.checksum.algorithm).checksum }),
    async *read() {
      if (sizeBytes === 0) return;
      const stored = {
        contentId,
        sizeBytes,
        locator: written.locator,
        sealed: await written.seal?.(encrypt),
      };
      yield* await context.vault.read(stored, {
        range: { offset: 0, lengthBytes: sizeBytes },
        ...encrypt,
        signal,
      });
    },
    [Symbol.asyncDispose]: () => discard(context, content),
  };
}
