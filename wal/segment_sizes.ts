import { readSmallFile, type FileSystem } from '../base/files/file_system.ts';
import { hasCode, isNoSpace } from '../base/system_errors.ts';
import type { SegmentFiles } from './segment_files.ts';

/** Number of newest segments whose size is read at once, so that a small log never shows an estimate. */
const MEASURED_AT_OPENING = 16;
/**
 * Exists while the older segments are opened. Without it, a shard node with a segment that fails or hangs would serve for
 * a moment after each attempt. It would then never be down long enough for its shards to be rebuilt elsewhere.
 */
const MARK_FILE = 'checking';

interface Place {
  readonly fileSystem: FileSystem;
  readonly directory: string;
}

/** Reads the sizes of the newest segments, or of all if the last `measureOlder` has failed. */
export async function measureAtOpening({ fileSystem, directory }: Place, files: SegmentFiles): Promise<void> {
  const mark = `${directory}/${MARK_FILE}`;
  const hasFailed = (await readSmallFile(fileSystem, mark)) !== undefined;
  for (const segment of files.list().slice(hasFailed ? 0 : -MEASURED_AT_OPENING))
    await files.measure(segment);
  if (hasFailed) await fileSystem.unlink(mark);
}

/**
 * Reads the sizes that are still estimates.
 * @throws system errors, and the reason of an aborted `signal`
 */
export async function measureOlder(
  place: Place,
  { files, signal }: { readonly files: SegmentFiles; readonly signal: AbortSignal },
): Promise<void> {
  const older = files.list().filter(({ isEstimated }) => isEstimated);
  const isMarked = older.length > 0 && (await leaveMark(place));
  for (const segment of older) {
    if (signal.aborted) break;
    if (files.get(segment.id) !== undefined) await files.measure(segment);
  }
  if (isMarked) await place.fileSystem.unlink(`${place.directory}/${MARK_FILE}`);
  signal.throwIfAborted();
}

/** Returns false if the disk is full. The mark isn't synced, because it only has to outlast the process. */
async function leaveMark({ fileSystem, directory }: Place): Promise<boolean> {
  try {
    await (await fileSystem.open(`${directory}/${MARK_FILE}`, 'create')).close();
  } catch (error) {
    if (isNoSpace(error)) return false;
    if (!hasCode(error, 'EEXIST')) throw error;
  }
  return true;
}
