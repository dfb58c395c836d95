import { LogFullError } from './errors.ts';
import type { File } from '../base/files/file_system.ts';
import { encodeSegmentHeader, SEGMENT_HEADER_BYTES, type LogIdentity } from './format.ts';
import type { LogOptions } from './log_options.ts';
import { SegmentFiles, type Segment } from './segment_files.ts';
import { isNoSpace } from '../base/system_errors.ts';

/** The newest segment, to which records are appended. */
export interface ActiveSegment {
  readonly segment: Segment;
  readonly file: File;
  /** Size of the file, if `preallocate` has made it longer than the segment. */
  allocatedBytes?: number;
}

/** Larger groups just make the file longer, because writing their space twice would cost more than it saves. */
const MAX_GROUP_SHARE = 1 / 8;

/**
 * Creates a segment with only its header, and makes it durable.
 * @throws LogFullError if there is no space; the file is removed then.
 */
export async function createSegment(
  options: Required<LogOptions>,
  next: { readonly id: number; readonly firstSequence: number; readonly identity: LogIdentity },
): Promise<ActiveSegment> {
  const { fileSystem, directory } = options;
  const files = new SegmentFiles(options);
  const path = files.pathOf(next.id);
  let file: File | undefined;
  try {
    file = await fileSystem.open(path, 'create');
    const header = { segment: next.id, firstSequence: next.firstSequence, logId: next.identity.id };
    await file.write([encodeSegmentHeader(header)], 0);
    await file.dataSync();
    await fileSystem.syncDirectory(directory);
  } catch (error) {
    await file?.close();
    if (!isNoSpace(error)) throw error;
    if (file !== undefined) await fileSystem.unlink(path);
    throw new LogFullError('no space left for a new segment', { cause: error });
  }
  return { segment: { id: next.id, sizeBytes: SEGMENT_HEADER_BYTES, sealed: false }, file };
}

/**
 * Puts `aheadBytes` of zeros after the segment, if a small group would otherwise make the file longer. The sync of a
 * write over them leaves the file system's journal alone, which saves one of two flushes.
 */
export async function preallocate(
  active: ActiveSegment,
  { groupBytes, aheadBytes }: { readonly groupBytes: number; readonly aheadBytes: number },
): Promise<void> {
  const { segment, file, allocatedBytes = 0 } = active;
  if (groupBytes > aheadBytes * MAX_GROUP_SHARE || segment.sizeBytes + groupBytes <= allocatedBytes) return;
  const from = Math.max(segment.sizeBytes, allocatedBytes);
  active.allocatedBytes = from + aheadBytes;
  try {
    await file.writeDurably([Buffer.alloc(aheadBytes)], from);
  } catch (error) {
    // The group itself may still fit.
    if (!isNoSpace(error)) throw error;
    await trim(active);
  }
}

/** Makes the file end with the last record, durably. */
export async function trim(active: ActiveSegment): Promise<void> {
  delete active.allocatedBytes;
  await active.file.truncate(active.segment.sizeBytes);
  await active.file.dataSync();
}
