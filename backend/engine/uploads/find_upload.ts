import { given } from '../../../base/given.ts';
import type { Condition, Operation } from '../../../s3db/database.ts';
import type { ExistingUpload, UploadRequest } from '../../backend.ts';
import { refuse, type EngineContext } from '../context.ts';
import { parseUploadId } from '../ids.ts';
import { uploadKey } from '../rows/row_keys.ts';
import {
  completedUploads,
  decodeUpload,
  uploadCleanups,
  type CompletedRow,
  type UploadRow,
} from '../rows/upload_rows.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import { bucketUnchanged, readWithBucket, type ReadRow } from '../read_bucket.ts';

/** Upload in progress, as it was read. */
export interface UploadTarget {
  readonly bucket: ReadRow<LoadedBucket>;
  readonly uploadId: Uint8Array;
  readonly upload: ReadRow<UploadRow>;
}

/** @throws BackendError NoSuchUpload, NoSuchBucket, or what `authorize` throws */
export async function readUpload(context: EngineContext, request: UploadRequest): Promise<UploadTarget> {
  const { bucket, uploadId, upload } = await findUpload(context, request);
  return { bucket, uploadId, upload: upload ?? refuseUpload(request) };
}

/** The row of an upload in progress, or that of its completion a short time ago, or neither. */
interface FoundRows {
  readonly upload?: ReadRow<UploadRow>;
  readonly completed?: CompletedRow;
}

export async function findUpload(
  context: EngineContext,
  request: UploadRequest,
): Promise<Omit<UploadTarget, 'upload'> & FoundRows> {
  const uploadId = parseUploadId(request.uploadId);
  const { bucket, read } = await readWithBucket<FoundRows>(context, request, {
    read: async (inBucket) => {
      if (uploadId === undefined) return {};
      const key = uploadKey(request.bucket, { key: request.key, uploadId });
      const bytes = await context.state.get('multipart', key);
      if (bytes !== undefined) return { upload: { key, bytes, row: decodeUpload(bytes) } };
      const [found, completed] = await Promise.all([
        inBucket,
        completedUploads.at(uploadId).read(context.state),
      ]);
      if (found === undefined || completed === undefined) return {};
      return completed.key === request.key && Buffer.compare(completed.bucketId, found.id) === 0
        ? { completed }
        : {};
    },
    bucketIds: ({ upload }) => (upload === undefined ? [] : [upload.row.bucketId]),
    upload: ({ upload, completed }) =>
      upload === undefined ? completed?.upload : existingUpload(upload.row),
  });
  return { bucket, uploadId: uploadId ?? refuseUpload(request), ...read };
}

/** Returns the fields of an upload that are used for access decisions. */
export function existingUpload({ owner, acl, tags, lock, accessFacts }: UploadRow): ExistingUpload {
  return { owner, ...given({ acl, tags, lock, accessFacts }) };
}

export function refuseUpload(request: UploadRequest): never {
  return refuse(
    'NoSuchUpload',
    'The specified upload does not exist. The upload ID may be invalid, or the upload may have been aborted or completed.',
    { UploadId: request.uploadId },
  );
}

/** Returns conditions that hold as long as the upload is neither completed nor aborted, and its bucket is unchanged. */
export function uploadUnchanged(target: UploadTarget): Condition[] {
  return [
    bucketUnchanged(target.bucket),
    { table: 'multipart', key: target.upload.key, equals: target.upload.bytes },
  ];
}

/**
 * Returns the operations that end an upload. Its part rows may not fit into one batch, so a cleanup row is written. The
 * garbage worker then deletes the part rows, and the content of all parts that the object `contentId` doesn't use.
 */
export function endUpload(
  target: Pick<UploadTarget, 'upload' | 'uploadId'>,
  contentId?: Uint8Array,
): Operation[] {
  return [
    { type: 'delete', table: 'multipart', key: target.upload.key },
    uploadCleanups.at(target.uploadId).put(contentId === undefined ? {} : { contentId }),
  ];
}
