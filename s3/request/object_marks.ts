import { given } from '../../base/given.ts';
import type {
  Authorize,
  Bucket,
  DecideOwnership,
  ExistingObject,
  ObjectLock,
  Owner,
  Preconditions,
  Tags,
} from '../../backend/backend.ts';
import { headerAcl } from '../access/acl_request.ts';
import { decideOwnership, requireAcls } from '../access/ownership.ts';
import { authorize, authorizeConditional } from '../authorization.ts';
import type { Call } from '../exchange.ts';
import { refusedToTheAuthorized } from './encryption.ts';
import { lockHeaders } from './object_lock.ts';
import { taggingHeader } from './tags.ts';

/** ACL, tags and object lock for a new version, and the permission check for the whole write. */
export interface MarksRequest {
  readonly ownership: DecideOwnership;
  readonly tags?: Tags;
  readonly lock?: ObjectLock;
  readonly authorize: Authorize;
}

/**
 * Reads ACL, tags and object lock from the headers of a write. Each needs its own permission, in addition to
 * `s3:PutObject`. An ACL that gives nobody but the owner access is the default, and needs none.
 * @throws S3Error InvalidArgument, InvalidTag, and the errors of `s3/access/acl_request.ts`.
 */
export async function objectMarks(
  call: Call,
  options: { readonly preconditions: Preconditions | undefined; readonly ignoreTags?: boolean },
): Promise<MarksRequest> {
  const requestTags = options.ignoreTags === true ? undefined : taggingHeader(call.headers);
  const requestLock = lockHeaders(call.headers, call.services.dialect());
  const subject = { requestTags, requestLock };
  const { idleAcls, plainWriteRights } = call.services.dialect();
  const actions = [
    's3:PutObject',
    ...(requestTags === undefined || requestTags.size === 0 || plainWriteRights
      ? []
      : ['s3:PutObjectTagging']),
    ...(requestLock?.retention === undefined ? [] : ['s3:PutObjectRetention']),
    ...(requestLock?.legalHold === undefined ? [] : ['s3:PutObjectLegalHold']),
  ];
  const checks = actions.map((action) => authorize(call, action, subject));
  const checkAll: Authorize = (...found) => {
    for (const check of checks) check(...found);
  };
  const checkWrite = authorizeConditional(call, checkAll, options);
  const checkAcl = authorize(call, 's3:PutObjectAcl', { ...subject, isNew: true });
  // Only callers who may set an ACL learn which accounts exist.
  const mayNameGrantees: Authorize = (bucket, object) => {
    checkWrite(bucket, object);
    requireAcls(bucket);
    const { owner } = decideOwnership(call.caller, undefined)(bucket);
    checkAcl(bucket, newObject(call, { owner, replaced: object }));
  };
  const asked = idleAcls
    ? undefined
    : await refusedToTheAuthorized(call, mayNameGrantees, () =>
        headerAcl(call.headers, call.services.accounts),
      );
  const ownership = decideOwnership(call.caller, asked);
  return {
    ownership,
    ...given({ tags: requestTags, lock: requestLock }),
    authorize: (bucket: Bucket, object?: ExistingObject) => {
      checkWrite(bucket, object);
      const { owner, acl } = ownership(bucket);
      if (acl !== undefined) checkAcl(bucket, newObject(call, { owner, replaced: object }));
    },
  };
}

/**
 * Returns the new object for the permission check of its ACL. The ACL of the object that it replaces doesn't count,
 * because it gives no access to the new one.
 */
function newObject(
  call: Call,
  made: { readonly owner: Owner; readonly replaced: ExistingObject | undefined },
): ExistingObject {
  const { owner, replaced } = made;
  return { key: call.key, owner, versionId: 'null', ...given({ tags: replaced?.tags }) };
}
