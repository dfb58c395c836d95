import { given } from '../../../base/given.ts';
import type { DeleteObjectRequest } from '../../../backend/backend.ts';
import { DELETIONS_HEADER } from '../../../backend/replication/protocol.ts';
import { authorize, authorizeConditional } from '../../authorization.ts';
import { sparingTwin } from '../../dialect/key_names.ts';
import { invalidArgument, S3Error } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { emptyReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { replicaRequest, replicatedDeletion } from '../../replication/replica_request.ts';
import { bypass, checkingBypass } from './object_lock.ts';
import { originOf } from '../../request/origin.ts';
import { numberHeader, versionId } from '../../request/parameters.ts';
import { httpDate, writePreconditions } from '../../request/preconditions.ts';
import { forceDeleteObject, isForced, refuseForceUnderLock } from '../forced_deletion.ts';
import { historyRequest } from '../../request/history.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteObject.html */
export const deleteObject: Operation = {
  name: 'DeleteObject',
  async handle(call) {
    const version = versionId(call.query);
    const preconditions = deletePreconditions(call);
    const request = { bucket: call.bucket, key: call.key, origin: originOf(call), signal: call.signal };
    const replicated = replicatedDeletion(call);
    if (replicated !== undefined) {
      if (preconditions !== undefined)
        throw new S3Error('InvalidRequest', "A replicated deletion can't have conditions.");
      await call.services.backend.deleteObject({ ...request, ...replicated });
      return emptyReply(204, { [DELETIONS_HEADER]: '1' });
    }
    const mayDelete = authorize(call, version === undefined ? 's3:DeleteObject' : 's3:DeleteObjectVersion');
    const check = checkingBypass(call, authorizeConditional(call, mayDelete, { preconditions }));
    const replica = replicaRequest(call, { authorize: check });
    if (isForced(call, 'x-minio-force-delete')) {
      if (version === undefined) {
        if (preconditions !== undefined || replica !== undefined)
          throw new S3Error('NotImplemented', "A forced deletion can't have conditions or be a replica.");
        await forceDeleteObject(call);
        return emptyReply(204);
      }
      if (call.services.dialect().strictForcedDeletions)
        refuseForceUnderLock(await call.services.backend.headBucket({ ...request, authorize: mayDelete }));
    }
    const deleted = await call.services.backend.deleteObject({
      ...request,
      authorize: await sparingTwin(call, {
        key: call.key,
        authorize: check,
        ...given({ versionId: version, preconditions }),
      }),
      ...replica,
      ...historyRequest(call),
      ...given({ versionId: version }),
      ...bypass(call),
      ...given({ preconditions }),
    });
    const headers: Record<string, string> = {};
    if (deleted.versionId !== undefined) headers['x-amz-version-id'] = deleted.versionId;
    if (deleted.deleteMarker === true && deleted.versionId !== undefined)
      headers['x-amz-delete-marker'] = 'true';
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
