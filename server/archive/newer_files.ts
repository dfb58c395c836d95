import { buffer } from 'node:stream/consumers';
import { diskArchiveRow } from '../../backend/state/archive_rows.ts';
import { ArchiveFiles } from '../../s3db/backup/archive/archive_files.ts';
import { ArchiveDamagedError } from '../../s3db/backup/archive/archive_store.ts';
import { hasDiverged } from '../../s3db/backup/archive/archiver.ts';
import { catalogOf, timeText } from '../../s3db/backup/archive/catalog.ts';
import { decodeLogPage } from '../../s3db/backup/archive/feed_messages.ts';
import { readSegment } from '../../s3db/backup/archive/segments.ts';
import { beyondTheLog } from './histories.ts';
import type { ArchiverPorts } from './ports.ts';

/** A crash leaves a file or two without rows, and writes that fail are reported within seconds. More than this is neither. */
const leftovers = { files: 3, spanMs: 5000 };

/**
 * Returns how the archive on the disks shows that the database is an older copy; undefined if it doesn't. Such a
 * database names the history, but has no rows for its later files.
 */
export async function examineArchive(
  ports: Pick<ArchiverPorts, 'state' | 'disks' | 'source' | 'clusterId'>,
): Promise<string | undefined> {
  const { state, disks, source, clusterId } = ports;
  const pageAfter = async (index: number) => decodeLogPage(await buffer(source.page(index)));
  const history = (await diskArchiveRow.read(state))?.history;
  if (history === undefined) return undefined;
  const { store, unreadable } = await disks.history(history).unrecorded();
  // The row is read again, because a running archiver has gone on meanwhile.
  const report = await diskArchiveRow.read(state);
  const newest = catalogOf(await store.list()).segments.at(-1);
  const times = unreadable.map(({ writtenMs }) => writtenMs).filter((ms) => ms > (report?.atMs ?? Infinity));
  const [firstMs = 0, lastMs = 0] = [times[0], times.at(-1)];
  const areMany = times.length >= leftovers.files && lastMs - firstMs > leftovers.spanMs;
  if (report?.history !== history || (newest === undefined && !areMany)) return undefined;
  // A restored database has another ID, and lacks later files by an operator's choice.
  if ((await pageAfter(beyondTheLog)).database !== report.database) return undefined;
  const reason = (untilMs: number): string => `the archive on the disks goes on until ${timeText(untilMs)}`;
  if (areMany || newest === undefined) return reason(lastMs);
  try {
    const { head } = await readSegment(new ArchiveFiles(store, clusterId), newest);
    return hasDiverged(head, await pageAfter(head.last)) ? reason(head.untilMs) : undefined;
  } catch (error) {
    // A file whose write was cut short proves nothing.
    if (error instanceof ArchiveDamagedError) return undefined;
    throw error;
  }
}
