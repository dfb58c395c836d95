import { given } from '../../../base/given.ts';
import type { Authorize, ObjectMetadata, ObjectSource, Tags } from '../../../backend/backend.ts';
import { BackendError } from '../../../backend/errors.ts';
import { authorize, authorizeSource, copyingObject, renewCaller, uploaderOf } from '../../authorization.ts';
import { checkTagsAsMinio } from '../../dialect/refusals.ts';
import { invalidArgument, S3Error } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { expirationHeader, quoted } from '../../request/object_headers.ts';
import { keepAliveXmlReply } from '../../keep_alive_reply.ts';
import type { Operation } from '../../operation.ts';
import { checksumElements, parseAlgorithm } from '../../request/checksums.ts';
import { fallbackType } from '../../request/content_type.ts';
import { copySource } from '../../request/copy_source.ts';
import {
  encryptionHeaders,
  encryptionRequest,
  refusedToTheAuthorized,
  transportOf,
} from '../../request/encryption.ts';
import { readMetadata, readRedirect } from '../../request/metadata.ts';
import { originOf } from '../../request/origin.ts';
import { lockHeaders } from '../../request/object_lock.ts';
import { objectMarks } from '../../request/object_marks.ts';
import { writePreconditions } from '../../request/preconditions.ts';
import { taggingHeader } from '../../request/tags.ts';
import { element, isoTime, root } from '../../xml/write.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_CopyObject.html */
export const copyObject: Operation = {
  name: 'CopyObject',
  async handle(call) {
    const range = call.headers.get('x-amz-copy-source-range');
    // Ignoring it would store the whole source where the client expects a piece.
    if (range !== undefined)
      throw invalidArgument('x-amz-copy-source-range', range, 'Only UploadPartCopy can copy a range.');
    const owner = uploaderOf(call);
    const newTags = checkDirective(call, 'x-amz-tagging-directive') === 'REPLACE';
    const preconditions = writePreconditions(call.headers);
    const marks = await objectMarks(call, { preconditions, ignoreTags: !newTags });
    const asked = await refusedToTheAuthorized(call, marks.authorize, () => ({
      source: copySource(call),
      encryption: encryptionRequest(call.headers, transportOf(call)),
      fallbackTags: newTags ? undefined : tagsInMetadata(call),
    }));
    const { encryption, fallbackTags } = asked;
    const { source, authorize: check } = newTags
      ? { source: asked.source, authorize: marks.authorize }
      : copyingTags(call, { source: asked.source, authorize: marks.authorize, fallbackTags });
    const metadata = newMetadata(call);
    const websiteRedirectLocation = readRedirect(call.headers);
    const algorithm = call.headers.get('x-amz-checksum-algorithm');
    const copying = call.services.backend.copyObject({
      bucket: call.bucket,
      key: call.key,
      owner,
      source,
      ...marks,
      authorize: check,
      ...(newTags && !call.headers.has('x-amz-tagging') ? { tags: new Map() } : {}),
      origin: originOf(call),
      renewCaller: () => renewCaller(call),
      signal: call.signal,
      ...given({
        storageClass: call.headers.get('x-amz-storage-class'),
        metadata,
        websiteRedirectLocation,
        checksumAlgorithm: algorithm === undefined ? undefined : parseAlgorithm(algorithm),
        preconditions,
        encryption,
        fallbackTags,
      }),
    });
    return keepAliveXmlReply(call, asCopyRefusal(call, copying), (written) => ({
      headers: {
        ...encryptionHeaders(written.encryption, call),
        ...given({ 'x-amz-version-id': written.versionId }),
        ...expirationHeader(written.expiration),
        ...(call.services.dialect().answerFields && { etag: quoted(written.etag) }),
        ...given({ 'x-amz-copy-source-version-id': written.sourceVersionId }),
      },
      root: root(
        'CopyObjectResult',
        element('LastModified', isoTime(written.lastModifiedMs)),
        element('ETag', quoted(written.etag)),
        checksumElements(written.checksum),
      ),
    }));
  },
};

/** MinIO takes `x-amz-tagging` for a part of the new metadata, and a policy may rely on these tags. */
function tagsInMetadata(call: Call): Tags | undefined {
  const { headers, services } = call;
  if (!services.dialect().tagsInMetadata || headers.get('x-amz-metadata-directive') !== 'REPLACE')
    return undefined;
  const tags = taggingHeader(headers);
  checkTagsAsMinio(call, tags);
  return tags;
}

/**
 * Adds the permission checks for copying tags, which are needed only if the source has tags: one for reading them, and
 * one for setting them on the new object.
 */
function copyingTags(
  call: Call,
  copy: {
    readonly source: ObjectSource;
    readonly authorize: Authorize;
    readonly fallbackTags: Tags | undefined;
  },
): { readonly source: ObjectSource; readonly authorize: Authorize } {
  const { source } = copy;
  const { key, versionId } = source;
  const action = versionId === undefined ? 's3:GetObjectTagging' : 's3:GetObjectVersionTagging';
  const mayRead = authorizeSource(call, action, { key, versionId });
  const needsRights = !call.services.dialect().plainWriteRights;
  let target: Parameters<Authorize> | undefined;
  let tags: Tags = new Map();
  const checkTarget = (): void => {
    if (target === undefined || tags.size === 0) return;
    const subject = { requestTags: tags, requestLock: lockHeaders(call.headers, call.services.dialect()) };
    authorize(call, 's3:PutObject', subject)(...target);
    if (needsRights) authorize(call, 's3:PutObjectTagging', subject)(...target);
  };
  return {
    // The backend asks for the target first, and again whenever its rows have changed.
    authorize: (...found) => {
      copy.authorize(...found);
      target = found;
      checkTarget();
    },
    source: {
      ...source,
      authorize: (bucket, object) => {
        source.authorize(bucket, object);
        tags = object?.tags ?? new Map();
        if (tags.size > 0 && needsRights) mayRead(bucket, object);
        if (tags.size === 0) tags = copy.fallbackTags ?? tags;
        checkTarget();
      },
    },
  };
}

/**
 * Turns NotModified into PreconditionFailed, because status 304 only makes sense for a client that reads an object to
 * refresh its cache.
 */
export async function asCopyRefusal<T>(call: Call, copying: Promise<T>): Promise<T> {
  try {
    return await copyingObject(call, copying);
  } catch (error) {
    if (error instanceof BackendError && error.code === 'NotModified')
      throw new S3Error('PreconditionFailed');
    throw error;
  }
}

/**
 * Returns the metadata for the new object, or undefined if the source's metadata is copied.
 * @throws S3Error InvalidArgument for an unknown directive.
 */
function newMetadata(call: Call): ObjectMetadata | undefined {
  if (checkDirective(call, 'x-amz-metadata-directive') !== 'REPLACE') return undefined;
  const metadata = readMetadata(call.headers);
  const contentType = metadata.system.contentType ?? fallbackType(call);
  return { ...metadata, system: { ...metadata.system, contentType } };
}

function checkDirective(call: Call, header: string): string | undefined {
  const directive = call.headers.get(header);
  if (directive === undefined || directive === 'COPY' || directive === 'REPLACE') return directive;
  throw invalidArgument(header, directive, `Unknown ${header.replace('x-amz-', '').replace('-', ' ')}.`);
}
