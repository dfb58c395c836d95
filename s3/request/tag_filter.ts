import type { ListObjectsRequest } from '../../backend/backend.ts';
import { authorize, isPermitted } from '../authorization.ts';
import { invalidArgument, S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { taggingHeader } from './tags.ts';

/** Extension header that limits a listing to the objects with one tag. It has the format of `x-amz-tagging`. */
const header = 'x-s3d-tag-filter';
const action = 's3:GetObjectTagging';

/**
 * Returns the permission check and the tag filter of a listing. A filter reveals tags, so the caller must be allowed to
 * read tags under the prefix, and objects that a policy excepts from this are left out.
 * @throws S3Error InvalidArgument, InvalidTag
 */
export function listingAccess(call: Call, prefix: string): Pick<ListObjectsRequest, 'authorize' | 'tag'> {
  const mayList = authorize(call, 's3:ListBucket');
  if (!call.headers.has(header)) return { authorize: mayList };
  const text = call.headers.get(header) ?? '';
  const [tag, ...others] = taggingHeader(call.headers, header) ?? [];
  if (tag === undefined || others.length > 0 || !text.includes('=')) {
    throw invalidArgument(header, text, `${header} must have exactly one tag, as KEY=VALUE.`);
  }
  // This check uses no stored object, so a refusal tells nothing about them.
  const anyKey = `${prefix}*`;
  const mayReadTags = authorize(call, action, { key: anyKey, ...asGetObjectTagging });
  return {
    authorize: (bucket) => {
      mayList(bucket);
      mayReadTags(bucket, { key: anyKey, owner: bucket.owner, versionId: 'null', tags: new Map([tag]) });
    },
    tag: {
      key: tag[0],
      value: tag[1],
      isVisible: (bucket, object) =>
        isPermitted(call, action, [bucket, object], { key: object.key, ...asGetObjectTagging }),
    },
  };
}

/** A listing ignores these parts of its request, so they must not meet the conditions of a policy. */
const asGetObjectTagging = { versionId: undefined, ifMatch: undefined };

/** Returns the response header that confirms the filter. Servers that don't know the filter ignore it silently. */
export function tagFilterHeaders(call: Call): Record<string, string> {
  return call.headers.has(header) ? { [`${header}-applied`]: 'true' } : {};
}

/** @throws S3Error NotImplemented if a listing that can't be filtered has a tag filter. */
export function refuseTagFilter(call: Call): void {
  if (call.headers.has(header)) throw new S3Error('NotImplemented', '', { Header: header });
}
