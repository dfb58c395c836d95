import { given } from '../../../base/given.ts';
import type { ChecksumAlgorithm, ChecksumType, CreateUploadRequest, UploadCreated } from '../../backend.ts';
import { defaultChecksumType, isChecksumTypeAllowed } from '../../content/checksums/checksums.ts';
import { commit } from '../commit.ts';
import { refuse, type EngineContext } from '../context.ts';
import { mintId, uploadIdText } from '../ids.ts';
import { checkKey } from '../object_keys.ts';
import { checkLockAsked, requireLockOf } from '../versions/object_lock.ts';
import { ownershipOf } from '../objects/commit_content.ts';
import { encryptionOf, type SseRow } from '../../content/encryption/sse_row.ts';
import { checkKeySpelling, defaultEncryption, protectUpload } from '../content/protection.ts';
import { uploadKey } from '../rows/row_keys.ts';
import { encodeUpload } from '../rows/upload_rows.ts';
import { storedAt } from '../store_time.ts';
import { storageClassOf } from '../objects/storage_classes.ts';
import { headOf, readHead } from '../versions/targets.ts';
import { bucketUnchanged, readBucket, sourceOf } from '../read_bucket.ts';
import { checkNotBlocked } from '../content/blocked_encryption.ts';
import { sseOfCheck } from '../content/ciphertext.ts';

export async function createMultipartUpload(
  context: EngineContext,
  request: CreateUploadRequest,
): Promise<UploadCreated> {
  checkKey(request.key);
  const storageClass = storageClassOf(context, request);
  const checksum = resolveChecksum(request.checksum);
  const uploadId = mintId(context);
  const initiatedMs = Math.floor(context.clock());
  const sse = await commit<SseRow | undefined>(context, async (round) => {
    const bucket = await readBucket(context, request);
    const { owner, acl } = ownershipOf(request, bucket.row);
    checkLockAsked(context, request.lock, bucket.row);
    if (request.foreign?.original !== undefined && request.foreign.lock !== undefined)
      requireLockOf(bucket.row);
    const ofCiphertext = request.keyCheck && sseOfCheck(request.keyCheck);
    checkNotBlocked(bucket.row, ofCiphertext ?? request.encryption, request.foreign);
    checkKeySpelling(context, request.encryption, request.owner);
    const asked = request.encryption ?? defaultEncryption(context, bucket.row, request.foreign);
    const { sse: encryption, conditions } = ofCiphertext
      ? { sse: ofCiphertext, conditions: [] }
      : await protectUpload(context, { asked, writer: request.owner }, round);
    await sourceOf(context, bucket.row)?.admit(bucket.row, request);
    const newest = headOf(await readHead(context, request, Promise.resolve(bucket.row)));
    const value = encodeUpload({
      bucketId: bucket.row.id,
      owner,
      ...(owner.id === request.owner.id ? {} : { initiator: request.owner }),
      ...given({ acl }),
      metadata: request.metadata,
      initiatedMs,
      ...storedAt(context, initiatedMs),
      newestMs: newest?.row.mtimeMs ?? 0,
      ...(request.foreign === undefined ? {} : { isForeign: true }),
      storageClass,
      checksum,
      checksumChosen: request.checksum !== undefined,
      ...given({ sse: encryption, tags: request.tags, lock: request.lock, accessFacts: request.accessFacts }),
    });
    const key = uploadKey(request.bucket, { key: request.key, uploadId });
    return {
      conditions: [bucketUnchanged(bucket), ...conditions],
      operations: [{ type: 'put', table: 'multipart', key, value }],
      result: encryption,
    };
  });
  return {
    uploadId: uploadIdText(uploadId),
    ...(sse === undefined ? {} : { encryption: encryptionOf(sse) }),
    ...(request.checksum === undefined ? {} : { checksum }),
  };
}

function resolveChecksum(asked: CreateUploadRequest['checksum']): {
  readonly algorithm: ChecksumAlgorithm;
  readonly type: ChecksumType;
} {
  const algorithm = asked?.algorithm ?? 'CRC64NVME';
  const type = asked?.type ?? defaultChecksumType(algorithm);
  if (!isChecksumTypeAllowed(algorithm, type)) {
    refuse(
      'InvalidRequest',
      `The ${type} checksum type cannot be used with the ${algorithm.toLowerCase()} checksum algorithm.`,
    );
  }
  return { algorithm, type };
}
