import { given } from '../../../base/given.ts';
import type { DeleteObjectRequest } from '../../../backend/backend.ts';
import { authorize, authorizeConditional } from '../../authorization.ts';
import { S3Error } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { emptyReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { replicaRequest } from '../../replication/replica_request.ts';
import { bypass, checkingBypass } from './object_lock.ts';
import { originOf } from '../../request/origin.ts';
import { invalidArgument, numberHeader, versionId } from '../../request/parameters.ts';
import { httpDate, writePreconditions } from '../../request/preconditions.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteObject.html */
export const deleteObject: Operation = {
  name: 'DeleteObject',
  async handle(call) {
    const version = versionId(call.query);
    const preconditions = deletePreconditions(call);
    const mayDelete = authorize(call, version === undefined ? 's3:DeleteObject' : 's3:DeleteObjectVersion');
    const check = checkingBypass(call, authorizeConditional(call, mayDelete, { preconditions }));
    const deleted = await call.services.backend.deleteObject({
      bucket: call.bucket,
      key: call.key,
      authorize: check,
      ...replicaRequest(call, { authorize: check }),
      origin: originOf(call),
      signal: call.signal,
      ...given({ versionId: version }),
      ...bypass(call),
      ...given({ preconditions }),
    });
    const headers: Record<string, string> = {};
    if (deleted.versionId !== undefined) headers['x-amz-version-id'] = deleted.versionId;
    if (deleted.deleteMarker === true) headers['x-amz-delete-marker'] = 'true';
    return emptyReply(204, headers);
  },
};

/** @throws S3Error InvalidArgument, NotImplemented */
function deletePreconditions(call: Pick<Call, 'headers'>): DeleteObjectRequest['preconditions'] {
  const conditions = writePreconditions(call.headers);
  if (conditions?.ifNoneMatch !== undefined)
    throw new S3Error('NotImplemented', '', { Header: 'If-None-Match' });
  const timeHeader = 'x-amz-if-match-last-modified-time';
  const lastModifiedMs = httpDate(call.headers.get(timeHeader));
  if (call.headers.has(timeHeader) && lastModifiedMs === undefined) {
    throw invalidArgument(
      timeHeader,
      call.headers.get(timeHeader) ?? '',
      `The value of ${timeHeader} can't be read.`,
    );
  }
  const sizeBytes = numberHeader(call.headers, 'x-amz-if-match-size');
  if (lastModifiedMs === undefined && sizeBytes === undefined) return conditions;
  return { ...conditions, ...given({ lastModifiedMs, sizeBytes }) };
}
