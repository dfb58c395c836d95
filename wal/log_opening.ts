import { createSegment, type ActiveSegment } from './active_segment.ts';
import type { LogIdentity } from './format.ts';
import type { LogOptions } from './log_options.ts';
import {
  listSegments,
  loadIdentity,
  recoverNewest,
  sequenceBehind,
  type RecoveryReport,
} from './recovery.ts';
import { SegmentFiles } from './segment_files.ts';
import { measureAtOpening } from './segment_sizes.ts';
import { Summaries } from './summaries.ts';

/** State of a log after recovery, from which a `Log` object is created. */
export interface OpenParts {
  readonly options: Required<LogOptions>;
  readonly identity: LogIdentity;
  readonly files: SegmentFiles;
  readonly summaries: Summaries | undefined;
  readonly active: ActiveSegment;
  readonly sequence: number;
  readonly recovery: RecoveryReport;
}

/** Recovers the log in a directory that the caller has locked. Opens its newest segment or creates one. */
export async function openLocked(options: Required<LogOptions>): Promise<OpenParts> {
  const { fileSystem, directory, maxOpenFiles } = options;
  const found = await listSegments(options);
  const identity = await loadIdentity(options, { segments: found, randomBytes: options.randomBytes });
  const last = found.at(-1);
  const newest = last === undefined ? undefined : await recoverNewest(options, { identity, segment: last });
  // If the creation of the newest segment was interrupted, the segment before it was already sealed and needs no
  // recovery.
  const ids = newest === undefined ? found.slice(0, -1) : found;

  const files = new SegmentFiles({ fileSystem, directory, maxOpenFiles });
  for (const id of ids) {
    if (id === newest?.segment) {
      files.add({ id, sizeBytes: newest.sizeBytes, sealed: newest.sealed });
    } else {
      files.add({ id, sizeBytes: options.segmentSizeBytes, sealed: true, isEstimated: true });
    }
  }
  await measureAtOpening(options, files);

  const sequence = newest?.nextSequence ?? (await sequenceBehind(options, { identity, segments: ids }));
  const segment = newest === undefined ? undefined : files.get(newest.segment);
  const active =
    segment === undefined
      ? await createSegment(options, { id: (found.at(-1) ?? 0) + 1, firstSequence: sequence, identity })
      : { segment, file: await fileSystem.open(files.pathOf(segment.id), 'write') };
  if (segment === undefined) files.add(active.segment);
  const recovery: RecoveryReport = {
    created: found.length === 0,
    segments: ids.length,
    records: newest?.records ?? 0,
    rewrittenBytes: newest?.rewrittenBytes ?? 0,
    cut: newest?.cut ?? [],
    damaged: newest?.damaged ?? [],
  };
  const summaries =
    options.summaries.types.length === 0
      ? undefined
      : await Summaries.open({
          ...options.summaries,
          fileSystem,
          directory: `${directory}/summaries`,
          files,
          logId: identity.id,
          reserveBytes: options.reserveBytes,
        });
  return { options, identity, files, summaries, active, sequence, recovery };
}
