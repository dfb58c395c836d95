/** Compares the checksums in a CompleteMultipartUpload request with those of the object and its parts. */
import type { Checksum, CompleteUploadRequest } from '../../backend.ts';
import { refuse, type EngineContext } from '../context.ts';
import type { PartRow, UploadRow } from '../rows/upload_rows.ts';

/** @throws BackendError BadDigest, InvalidRequest */
export function checkObjectChecksum(
  context: Pick<EngineContext, 'dialect'>,
  request: CompleteUploadRequest,
  checksum: Checksum,
): void {
  const expected = request.checksum;
  const type = expected?.type ?? request.checksumType;
  const isWrongType = type !== undefined && type !== checksum.type;
  if (isWrongType && (expected !== undefined || !context.dialect().completionChecksums)) {
    refuse(
      'BadDigest',
      `The upload was created using the ${checksum.type} checksum mode. The complete request must use the same checksum mode.`,
    );
  }
  if (expected === undefined) return;
  if (expected.algorithm !== checksum.algorithm) {
    refuse(
      'InvalidRequest',
      `The upload was created using the ${checksum.algorithm.toLowerCase()} checksum algorithm. The complete request must use the same checksum algorithm.`,
    );
  }
  // Clients send composite checksums with or without the number of parts.
  if (expected.value !== checksum.value && expected.value !== checksum.value.split('-')[0]) {
    refuse(
      'BadDigest',
      `The ${checksum.algorithm.toLowerCase()} you specified did not match the calculated checksum.`,
    );
  }
}

interface ListedPart {
  readonly request: CompleteUploadRequest;
  /** The part as the request lists it, and as it is stored. */
  readonly named: CompleteUploadRequest['parts'][number];
  readonly part: PartRow;
  readonly upload: UploadRow;
}

/**
 * Checks each checksum that the request lists for a part. It need not list any: the ETag identifies the part.
 * @throws BackendError InvalidPart for a wrong value; BadDigest for another algorithm than the one that was chosen
 */
export function checkPartChecksums(
  context: Pick<EngineContext, 'dialect'>,
  { request, named, part, upload }: ListedPart,
): void {
  const { partNumber, checksum = [], moreChecksums = [] } = named;
  const listed = [checksum, moreChecksums].flat();
  const own = listed.find(({ algorithm }) => algorithm === (part.algorithm ?? upload.checksum.algorithm));
  if (own !== undefined && own.value !== Buffer.from(part.checksum).toString('base64'))
    refuseParts(request, partNumber);
  for (const { algorithm, value } of listed.filter((one) => one !== own)) {
    if (context.dialect().completionChecksums) {
      if (upload.checksumChosen && own === undefined) refuseParts(request, partNumber);
    } else if (upload.checksumChosen) {
      refuse(
        'BadDigest',
        `The ${algorithm.toLowerCase()} you specified for part ${partNumber} did not match what we received.`,
      );
    } else if (part.sent !== undefined && part.sent[algorithm] !== value) refuseParts(request, partNumber);
  }
}

export function refuseParts(request: CompleteUploadRequest, partNumber: number): never {
  return refuse(
    'InvalidPart',
    "One or more of the specified parts could not be found. The part may not have been uploaded, or the specified entity tag may not match the part's entity tag.",
    { UploadId: request.uploadId, PartNumber: String(partNumber) },
  );
}
