import type { Bucket } from '../../backend/backend.ts';
import { decodeAcl, isOwnersAlone, type Acl } from '../access/acl.ts';
import { objectOwnerships, type ObjectOwnershipRule } from '../access/bucket_access.ts';
import { S3Error } from '../errors.ts';
import { readDocument } from '../xml/documents.ts';
import { element, parent, root } from '../xml/write.ts';

/**
 * Converts the document to the text that is stored in the bucket's settings. The returned function throws an error if
 * the bucket's ACL doesn't allow the setting.
 */
export function readOwnershipControls(xml: Uint8Array): (bucket: Bucket) => string {
  const [rule, ...more] = readDocument(xml, 'OwnershipControls').all('Rule');
  const ownership = objectOwnerships.find((name) => name === rule?.text('ObjectOwnership')?.trim());
  if (ownership === undefined || more.length > 0) throw new S3Error('MalformedXML');
  return ({ settings, owner }) => {
    checkAclGoesWith(ownership, { acl: decodeAcl(settings.get('acl'), owner.id), ownerId: owner.id });
    return ownership;
  };
}

export function ownershipControlsXml(rule: string): string {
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
