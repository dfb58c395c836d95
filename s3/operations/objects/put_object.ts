import { typeOfName } from '../../../base/bytes/file_type.ts';
import { given } from '../../../base/given.ts';
import type { Authorize, IncomingBody, ObjectMetadata } from '../../../backend/backend.ts';
import { writerOf } from '../../access/ownership.ts';
import { renewCaller } from '../../authorization.ts';
import type { Call } from '../../exchange.ts';
import { expirationHeader, quoted } from '../../request/object_headers.ts';
import { emptyReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { replicaRequest } from '../../replication/replica_request.ts';
import { writeChecksum } from '../../request/checksums.ts';
import { sniffContentType } from '../../request/content_type.ts';
import {
  encryptionHeaders,
  encryptionRequest,
  refusedToTheAuthorized,
  transportOf,
} from '../../request/encryption.ts';
import { defaultContentType, newMetadata } from '../../request/metadata.ts';
import { objectMarks } from '../../request/object_marks.ts';
import { objectBody } from '../../request/object_body.ts';
import { originOf } from '../../request/origin.ts';
import { writePreconditions } from '../../request/preconditions.ts';
import { historyRequest } from '../../request/history.ts';
import { ciphertextOf } from '../../request/ciphertext.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObject.html */
export const putObject: Operation = {
  name: 'PutObject',
  async handle(call) {
    const { headers } = await storeObject(call, (plainBytes) => objectBody(call, plainBytes));
    return emptyReply(200, headers);
  },
};

/**
 * Stores an object for PutObject and for the upload of a form.
 * @param bodyOf returns the body; called after all other input was checked.
 */
export async function storeObject(
  call: Call,
  bodyOf: (plainBytes?: number) => IncomingBody,
): Promise<{
  readonly etag: string;
  readonly lastModifiedMs: number;
  readonly headers: Record<string, string>;
}> {
  const preconditions = writePreconditions(call.headers);
  const marks = await objectMarks(call, { preconditions });
  const replica = replicaRequest(call, marks);
  const ciphertext = ciphertextOf(call);
  const encryption = await refusedToTheAuthorized(call, marks.authorize, () =>
    ciphertext ? undefined : encryptionRequest(call.headers, transportOf(call)),
  );
  const { metadata, body } = await withContentType(call, {
    metadata: newMetadata(call),
    body: bodyOf(ciphertext?.sizeBytes),
    authorize: (replica ?? marks).authorize,
  });
  const written = await call.services.backend.putObject({
    bucket: call.bucket,
    key: call.key,
    owner: writerOf(call.caller),
    metadata,
    body,
    ...marks,
    ...replica,
    ...historyRequest(call),
    origin: originOf(call),
    isForm: call.operation === 'PostObject',
    renewCaller: () => renewCaller(call),
    signal: call.signal,
    ...given({
      storageClass: call.headers.get('x-amz-storage-class'),
      preconditions,
      encryption,
      ciphertext,
    }),
  });
  const headers: Record<string, string> = {
    etag: quoted(written.etag),
    ...encryptionHeaders(written.encryption, call),
    ...expirationHeader(written.expiration),
  };
  writeChecksum(written.checksum, headers);
  if (written.versionId !== undefined) headers['x-amz-version-id'] = written.versionId;
  return { etag: written.etag, lastModifiedMs: written.lastModifiedMs, headers };
}

/**
 * Sets the content type if the client sent none. Guessing it reads from the body. So if the client waits for
 * `100 Continue`, the caller's permission is checked first: a refusal must come before the client sends the body.
 */
async function withContentType(
  call: Call,
  object: {
    readonly metadata: ObjectMetadata;
    readonly body: IncomingBody;
    readonly authorize: Authorize;
  },
): Promise<{ readonly metadata: ObjectMetadata; readonly body: IncomingBody }> {
  const { metadata, body } = object;
  if (metadata.system.contentType !== undefined) return object;
  const typed = (contentType: string): ObjectMetadata => ({
    ...metadata,
    system: { ...metadata.system, contentType },
  });
  if (call.operation === 'PostObject' && call.services.dialect().formTypes)
    return { metadata: typed(typeOfName(call.key) ?? 'application/octet-stream'), body };
  if (!call.services.detectsContentType) return { metadata: typed(defaultContentType), body };
  if (call.headers.has('expect')) {
    await call.services.backend.headBucket({
      bucket: call.bucket,
      authorize: object.authorize,
      signal: call.signal,
    });
  }
  const { contentType, stream } = await sniffContentType(body.stream, call.key);
  return { metadata: typed(contentType), body: { ...body, stream } };
}
