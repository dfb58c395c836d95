import type { ArchiveFiles } from './archive_files.ts';
import { segmentName, type Segment } from './catalog.ts';
import { joinSegments, readSegment, writeSegment, type SegmentContents } from './segments.ts';

/** So many neighbours below a size are merged. With two levels, a large file isn't written again for a few small ones. */
const levels = [
  { belowBytes: 32 * 1024, count: 16 },
  { belowBytes: 1024 * 1024, count: 48 },
];
const mergedBytes = 4 * 1024 * 1024;

/** Returns groups of small neighbours that are worth merging. The newest segment, which archivers continue, is in none. */
export function groupsToMerge(segments: readonly Segment[], sizes: ReadonlyMap<string, number>): Segment[][] {
  const groups: Segment[][] = [];
  const taken = new Set<Segment>();
  for (const { belowBytes, count } of levels) {
    let group: Segment[] = [];
    let bytes = 0;
    for (const segment of segments.slice(0, -1)) {
      const size = sizes.get(segmentName(segment)) ?? Infinity;
      const fits = size < belowBytes && !taken.has(segment);
      const follows = group.some(({ chain, last }) => chain === segment.chain && segment.after <= last);
      if (!fits || !follows) [group, bytes] = [[], 0];
      if (!fits) continue;
      group.push(segment);
      bytes += size;
      if (group.length < count && bytes < mergedBytes) continue;
      groups.push(group);
      for (const one of group) taken.add(one);
      group = [];
    }
  }
  return groups;
}

/**
 * Replaces segments by one. A segment is deleted only for a durable one that covers more, so neither an interruption nor
 * a second archiver can leave a gap.
 */
export async function mergeSegments(files: ArchiveFiles, group: readonly Segment[]): Promise<void> {
  const contents: SegmentContents[] = [];
  for (const segment of group) contents.push(await readSegment(files, segment));
  const merged = contents.reduce(joinSegments);
  const names = new Set(group.map(segmentName));
  // After an interrupted merge, its result is among the sources.
  if (!names.delete(segmentName(merged.head))) await writeSegment(files, merged);
  for (const name of names) await files.store.delete(name);
}
