import { archivePrefix } from '../../s3db/backup/archive/archive_store.ts';
import type { ContentId } from '../data_store.ts';

/** Samples of the objects begin after this ID, because they rely on IDs that are evenly distributed. */
export const lastArchiveId: ContentId = Buffer.concat([archivePrefix, Buffer.alloc(24, 0xff)]);

/** Returns whether content is a file of the archive on the disks, and so belongs to no object. */
export function isArchiveId(contentId: ContentId): boolean {
  return contentId.length === 32 && archivePrefix.every((byte, at) => contentId[at] === byte);
}
