import type { Bucket } from '../../backend/backend.ts';
import { decodeAcl, isOwnersAlone, type Acl } from '../access/acl.ts';
import { objectOwnerships, type ObjectOwnershipRule } from '../access/bucket_access.ts';
import { S3Error } from '../errors.ts';
import type { XmlElement } from '../xml/read.ts';
import { element, parent, root } from '../xml/write.ts';
import { documentSetting } from './operations.ts';

export const ownership = documentSetting({
  name: 'ownership',
  subresource: 'ownershipControls',
  controlsAccess: true,
  get: ['GetBucketOwnershipControls', 's3:GetBucketOwnershipControls'],
  put: ['PutBucketOwnershipControls', 's3:PutBucketOwnershipControls'],
  delete: ['DeleteBucketOwnershipControls', 's3:PutBucketOwnershipControls'],
  digestRequired: false,
  maxBytes: 16 * 1024,
  read: readOwnershipControls,
  write: ownershipControlsXml,
  absent: 'OwnershipControlsNotFoundError',
  document: {
    root: 'OwnershipControls',
    elements: { Rule: { ObjectOwnership: 'text' } },
  },
  apply: { key: 'ownership' },
  migration: {
    protects: false,
    // SeaweedFS answers with an empty rule for a bucket that has none.
    adapt: (text) => (text.includes('<ObjectOwnership><') ? undefined : text),
  },
  export: { leftOut: 'ownership controls', inUse: /BucketOwner/ },
  pair: {
    protects: true,
    rank: 4,
    stricter: (earlier, later) =>
      earlier === undefined || earlier === 'BucketOwnerEnforced' ? earlier : later,
  },
});

/**
 * Converts the document to the text that is stored in the bucket's settings. The returned function throws an error if
 * the bucket's ACL doesn't allow the setting.
 */
function readOwnershipControls(document: XmlElement): (bucket: Bucket) => string {
  const [rule, ...more] = document.all('Rule');
  const chosen = rule?.choice('ObjectOwnership', objectOwnerships);
  if (chosen === undefined || more.length > 0) throw new S3Error('MalformedXML');
  return ({ settings, owner }) => {
    checkAclGoesWith(chosen, { acl: decodeAcl(settings.get('acl'), owner.id), ownerId: owner.id });
    return chosen;
  };
}

function ownershipControlsXml(rule: string): string {
  return root('OwnershipControls', parent('Rule', element('ObjectOwnership', rule)));
}

/**
 * Refuses `BucketOwnerEnforced` if the bucket's ACL grants something to others, because the others would silently lose
 * their access.
 * @throws S3Error InvalidBucketAclWithObjectOwnership
 */
export function checkAclGoesWith(
  rule: ObjectOwnershipRule,
  bucket: { readonly acl: Acl; readonly ownerId: string },
): void {
  if (rule === 'BucketOwnerEnforced' && !isOwnersAlone(bucket.acl, bucket.ownerId)) {
    throw new S3Error('InvalidBucketAclWithObjectOwnership');
  }
}
