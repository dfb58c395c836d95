import { archivePrefix } from '../../s3db/backup/archive/archive_store.ts';
import type { ContentId } from '../data_store.ts';

/** Samples of the objects begin after this ID, because they rely on IDs that are evenly distributed. */
export const lastArchiveId: ContentId = Buffer.concat([archivePrefix, Buffer.alloc(24, 0xff)]);

/** Returns whether content is a file of the archive on the disks, and so belongs to no object. */
export function isArchiveId(contentId: ContentId): boolean {
  return contentId.length === 32 && archivePrefix.every((byte, at) => contentId[at] === byte);
}

/** Returns whether a row only says where a file of the archive is, or queues work on its shards. */
export function isArchiveKey(table: string, key: Uint8Array): boolean {
  if (table === 'objects') return isArchiveId(key);
  if (table !== 'state') return false;
  const bytes = Buffer.from(key.buffer, key.byteOffset, key.length);
  return bytes.includes(archivePrefix) && /^(?:repair|crowded|retired)\//.test(bytes.toString('latin1'));
}
