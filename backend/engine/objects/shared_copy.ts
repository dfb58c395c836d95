/** Copies that write no bytes. */
import { encodeRecord } from '../../../base/bytes/cbor_record.ts';
import { given } from '../../../base/given.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import type { Owner } from '../../backend.ts';
import type { Protection } from '../content/protection.ts';
import { canShare, shareContent, stillOwns, type Share } from '../content/sharing.ts';
import type { EngineContext } from '../context.ts';
import type { BucketRow } from '../rows/bucket_row.ts';
import type { PartOfContent } from '../rows/content_row.ts';
import type { FoundObject } from './get_object.ts';

interface Copy {
  readonly found: FoundObject;
  /** For a part of an upload: the piece of the source that it consists of. */
  readonly piece?: PartOfContent;
  readonly bucket: BucketRow;
  readonly key: string;
  readonly owner: Owner;
  readonly storageClass: string;
  /** The protection that the copy would get if its bytes were written. */
  readonly protection: Protection;
  readonly round: number;
}

/**
 * Returns the source's content for a copy, with all conditions on the source. Undefined if the bytes must be copied,
 * because the copy is another account's, or is to be stored or encrypted in another way.
 */
export async function shareForCopy(context: EngineContext, copy: Copy): Promise<Share | undefined> {
  const { found, piece, bucket, storageClass, protection, round } = copy;
  const { version, content: source } = found;
  const { sse, tier, sizeBytes } = source.row;
  const isOneAccount = found.bucket.owner.id === bucket.owner.id && version.owner.id === copy.owner.id;
  const isHere = tier === undefined && version.isAtSource !== true;
  const hasSameKey =
    sse?.type !== 'customer' &&
    bytesEqual(encodeRecord(1, { sse }), encodeRecord(1, { sse: protection.sse }));
  if (!canShare(context, bucket) || !isOneAccount || !isHere || !hasSameKey || sizeBytes === 0)
    return undefined;
  const from = { bucket: found.bucket.name, key: found.head.key };
  const isOwned = await stillOwns(context, from, version);
  if (isOwned === undefined) return undefined;
  const to = { bucket: bucket.name, key: copy.key };
  const share = await shareContent(context, { source, ...given({ piece }), from, to, storageClass, round });
  // Content can be encrypted without showing it.
  const isEncrypted = protection.store.encrypt !== undefined;
  if (!share.isStoredAlike || share.pieces.some(({ sealed }) => (sealed?.key !== undefined) !== isEncrypted))
    return undefined;
  return { ...share, conditions: [isOwned, ...share.conditions] };
}
