/** These rows are as format version 13 stores them, and never change. The stores beside this file have no pair. */
import { expect, test } from 'vitest';
import { queueEntries } from '../../backend/engine/rows/replication_rows.ts';
import { decodeVersion } from '../../backend/engine/rows/version_row.ts';
import { createdMs } from '../../backend/engine/versions/withdrawn.ts';

const version =
  'Aq5kZXRhZ2FlZW93bmVyomJpZGFva2Rpc3BsYXlOYW1lYW9nbXRpbWVNcxkBomhidWNrZXRJZEEBaHNlcXVlbmNlGuJ/ZgBpY29udGVudElkQQJpcmV2aXZlZE1zB2lzaXplQnl0ZXMBaXZlcnNpb25JZGF2aXdpdGhkcmF3bqJkYXRNcwVoc2VxdWVuY2UBa3JlcGxpY2F0aW9uZ1JFUExJQ0FrdW5jb3ZlcmVkTXMGbHJlbW92ZWRBYm92ZYGiaXJldml2ZWRNcwhpdmVyc2lvbklkYXdsc3RvcmFnZUNsYXNzaFNUQU5EQVJE';
const notice =
  'AaVja2V5QWtoZGVsZXRpb26nZGV0YWdhZWZub3RpY2Vpd2l0aGRyYXduZ210aW1lTXMCaGJ1Y2tldElkQGlyZXZpdmVkTXMDaXdhc05ld2VzdPVubm90aWNlQnVja2V0SWRBAWhxdWV1ZWRNcwFpc2l6ZUJ5dGVzAGl2ZXJzaW9uSWRhdg==';

test('a withdrawn version keeps its time and what clients have done to it', () => {
  const row = decodeVersion(Buffer.from(version, 'base64'));
  expect(createdMs(row)).toBe(1_799_096_329_728);
  expect(row).toMatchObject({
    withdrawn: { atMs: 5, sequence: 1 },
    uncoveredMs: 6,
    revivedMs: 7,
    removedAbove: [{ versionId: 'w', revivedMs: 8 }],
  });
});

test('a notice stays one, and names no bucket to an earlier release', () => {
  const { deletion } = queueEntries.decode(Buffer.from(notice, 'base64'));
  expect(deletion).toMatchObject({ notice: 'withdrawn', wasNewest: true, revivedMs: 3 });
  expect([deletion?.bucketId.length, deletion?.noticeBucketId?.length]).toEqual([0, 1]);
});
