import type { Authorize, Bucket, DeletedVersion, ForeignVersion, Tags } from '../../backend/backend.ts';
import {
  decodeDeletion,
  decodeReplica,
  deletionQueryId,
  REPLICA_HEADER,
} from '../../backend/replication/protocol.ts';
import { decodeOriginal, ORIGINAL_HEADER } from '../../backend/replication/site_protocol.ts';
import { commonAcl, decodeAcl } from '../access/acl.ts';
import { isOtherSite } from '../access/paired_sites.ts';
import { authorize, signedOwner } from '../authorization.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';

/** Operations that can carry a replica, with the action that allows it. No ACL grants these actions. */
const actionsOf: ReadonlyMap<string, string> = new Map([
  ['PutObject', 's3:ReplicateObject'],
  ['CreateMultipartUpload', 's3:ReplicateObject'],
  ['CompleteMultipartUpload', 's3:ReplicateObject'],
  ['DeleteObject', 's3:ReplicateDelete'],
  ['PutObjectTagging', 's3:ReplicateTags'],
]);

export function canCarryReplica(operation: string): boolean {
  return actionsOf.has(operation);
}

/**
 * Returns the version that another s3d sends with a write, and the permission check for it. The rights to replicate are
 * needed beside those of the plain write, so that a policy that denies writes or limits locks binds replicas too.
 * @param write the permission check and the tags of the plain write
 * @returns undefined for an ordinary request
 * @throws S3Error AccessDenied, InvalidRequest; BackendError InvalidArgument
 */
export function replicaRequest(
  call: Call,
  write: { readonly authorize: Authorize; readonly tags?: Tags },
): { readonly foreign: ForeignVersion; readonly authorize: Authorize } | undefined {
  const header = call.headers.get(REPLICA_HEADER);
  if (header === undefined) return undefined;
  // Authentication has refused the header if it is unsigned, as it does with all that begin with `x-amz-`.
  signedOwner(call);
  const foreign = { ...decodeReplica(header), ...originalOf(call) };
  const action = actionsOf.get(call.operation);
  const changedVersion = call.operation === 'PutObjectTagging' ? foreign.versionId : undefined;
  if (action === undefined || call.query.get('versionId') !== changedVersion) refuseHeader();
  const subject = { requestTags: write.tags, requestLock: foreign.lock };
  // Such a change of tags can hide the object, which the right to tag alone must not allow.
  const hides = changedVersion !== undefined && foreign.standing === 'overtaken';
  const checks = [action, ...(hides ? ['s3:ReplicateObject'] : []), ...lockActions(foreign)].map((needed) =>
    authorize(call, needed, subject),
  );
  return {
    foreign,
    authorize: (bucket, object, upload) => {
      for (const check of [write.authorize, ...checks]) check(bucket, object, upload);
      requireVersioning(bucket);
    },
  };
}

/**
 * Returns the version whose deletion another s3d sends with DeleteObject, and the permission check for it.
 * @returns undefined for any other request
 * @throws S3Error AccessDenied, InvalidRequest; BackendError InvalidArgument
 */
export function replicatedDeletion(
  call: Call,
):
  | { readonly replicated: DeletedVersion; readonly isFromSite: boolean; readonly authorize: Authorize }
  | undefined {
  const header = call.headers.get(REPLICA_HEADER);
  const replicated = header === undefined ? undefined : decodeDeletion(header);
  if (replicated === undefined) return undefined;
  signedOwner(call);
  const { versionId } = replicated;
  if (call.query.get('versionId') !== deletionQueryId(versionId)) refuseHeader();
  if (replicated.notice !== undefined && !isOtherSite(call.caller))
    throw new S3Error('AccessDenied', 'Only the other site of a pair can send this.');
  const checks = ['s3:DeleteObjectVersion', 's3:ReplicateDeleteVersion'].map((action) =>
    authorize(call, action, { versionId, ifMatch: undefined }),
  );
  return {
    replicated,
    isFromSite: isOtherSite(call.caller),
    authorize: (bucket, object) => {
      for (const check of checks) check(bucket, object);
      requireVersioning(bucket);
    },
  };
}

/** Only the other site may name an owner, and it must for a new version. Its key is valid only for paired buckets. */
function originalOf(call: Call): Pick<ForeignVersion, 'original'> {
  const header = call.headers.get(ORIGINAL_HEADER);
  // A deletion may release a legal hold first, and its sender no longer has the version's owner and ACL.
  if (header === undefined && call.operation === 'PutObjectTagging') return {};
  if (isOtherSite(call.caller))
    return { original: { ...decodeOriginal(header ?? '', (acl) => decodeAcl(acl, '')), commonAcl } };
  if (header === undefined) return {};
  throw new S3Error('AccessDenied', "Only the other site of a pair can set a replica's owner.");
}

function requireVersioning(bucket: Bucket): void {
  if (bucket.settings.get('versioning') === 'Enabled') return;
  throw new S3Error('InvalidRequest', 'Destination bucket must have versioning enabled.');
}

function refuseHeader(): never {
  throw new S3Error('InvalidRequest', `This request can't have the header ${REPLICA_HEADER}.`);
}

/** A time of change without a value removes the value, which needs the same right as setting it. */
function lockActions({ lock, changedMs }: ForeignVersion): string[] {
  return [
    ...((lock?.retention ?? changedMs?.retention) === undefined ? [] : ['s3:PutObjectRetention']),
    ...((lock?.legalHold ?? changedMs?.legalHold) === undefined ? [] : ['s3:PutObjectLegalHold']),
  ];
}
