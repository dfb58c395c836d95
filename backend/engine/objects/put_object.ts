import type { ObjectWritten, PutObjectRequest } from '../../backend.ts';
import { checksumField, ingest } from '../content/ingest.ts';
import type { EngineContext } from '../context.ts';
import { commitContent, ownershipOf } from './commit_content.ts';
import { contentIdOf, mintId } from '../ids.ts';
import { checkKey } from '../object_keys.ts';
import { checkForeign } from '../versions/insert_version.ts';
import { checkLockAsked } from '../versions/object_lock.ts';
import { checkWritePreconditions } from './preconditions.ts';
import { protectionOf } from '../content/protection.ts';
import { storageClassOf } from './storage_classes.ts';
import { readTarget } from '../versions/targets.ts';
import { checkNotBlocked } from '../content/blocked_encryption.ts';
import { ingestCiphertext } from '../content/ciphertext.ts';

const defaultAlgorithm = 'CRC64NVME';

/** Stores the content first. Then a single batch writes the metadata that references it. */
export async function putObject(context: EngineContext, request: PutObjectRequest): Promise<ObjectWritten> {
  checkKey(request.key);
  const storageClass = storageClassOf(context, request);
  const target = await readTarget(context, request);
  checkWritePreconditions(request.preconditions, target.current?.row);
  // Refuse what the bucket doesn't allow before the client sends the body.
  ownershipOf(request, target.bucket.row);
  checkLockAsked(context, request.lock, target.bucket.row);
  if (request.foreign !== undefined) await checkForeign(context, target, request.foreign);
  const { ciphertext, body, signal } = request;
  if (ciphertext !== undefined) checkNotBlocked(target.bucket.row, { type: 'customer' }, request.foreign);
  const algorithm = (ciphertext ?? body).checksum?.algorithm ?? defaultAlgorithm;
  const incoming = {
    contentId: contentIdOf(request.bucket, request.key, mintId(context)),
    body,
    storageClass,
    signal,
  };
  const content = ciphertext
    ? await ingestCiphertext(context, { ...incoming, ciphertext })
    : await ingest(context, {
        ...incoming,
        isForeign: request.foreign !== undefined,
        algorithms: [algorithm],
        protection: await protectionOf(context, {
          asked: request.encryption,
          writer: request.owner,
          bucket: target.bucket.row,
          storageClass,
          metadata: request.metadata,
          foreign: request.foreign,
        }),
      });
  return commitContent(context, {
    ...request,
    event: request.isForm === true ? 'ObjectCreated:Post' : 'ObjectCreated:Put',
    storageClass,
    target,
    content,
    ...checksumField(content, algorithm),
  });
}
