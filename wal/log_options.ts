import { randomBytes } from 'node:crypto';
import { RecordInvalidError } from './errors.ts';
import { minDirectBytes } from '../base/files/direct_io.ts';
import type { FileSystem } from '../base/files/file_system.ts';
import { NodeFileSystem } from '../base/files/node_file_system.ts';

const MIB = 1024 * 1024;
/** Maximum size of a segment. It must be below 4 GiB, because offsets have 32 bits. */
const MAX_SEGMENT_BYTES = 2048 * MIB;

export interface SummaryOptions {
  /** Types of the records that the summary of a segment holds. With none, the log has no summaries. */
  readonly types: readonly number[];
  /** Called when a summary can't be written, read or removed. The log goes on without it. */
  readonly onError: (error: unknown) => void;
}

export interface LogOptions {
  /** Directory of the log. Created if it does not exist. */
  readonly directory: string;
  readonly fileSystem?: FileSystem;
  /** Size at which a segment is sealed. An append never spans two segments. Default 256 MiB, at most 2 GiB. */
  readonly segmentSizeBytes?: number;
  /** Reserve of free disk space. When less is free, only essential appends are accepted. Default 64 MiB. */
  readonly reserveBytes?: number;
  /**
   * How many bytes may wait to be written before `ready` delays producers. At about four times as many, appends are
   * refused. Default 64 MiB.
   */
  readonly maxWaitingBytes?: number;
  /** Maximum size of a group commit, unless a single append is larger. Default 16 MiB. */
  readonly maxGroupBytes?: number;
  /** Maximum bytes that are written without a sync. Recovery may have to write them again. Default 32 MiB. */
  readonly maxUnsyncedBytes?: number;
  /** What `Log.seeks` answers. With `measure`, it is true until the disk has synced quickly. Default false. */
  readonly seeks?: boolean | 'measure';
  /** Number of zeros by which the file grows ahead of small groups if `seeks` is true, for cheaper syncs. Default 0. */
  readonly preallocatedBytes?: number;
  /** Size from which a group is padded to a block boundary. Default 128 KiB. */
  readonly minPaddedBytes?: number;
  /** Time after which a call to the disk that hasn't returned fails the log. Default 60 s. */
  readonly stallTimeoutMs?: number;
  /**
   * Number of different places at which reads fail with EIO, with no successful read in between, that fails the log.
   * Default: no limit, so that every such error counts as damage of a record.
   */
  readonly maxUnreadablePlaces?: number;
  /** Maximum number of idle file descriptors kept for reading. Default 64. */
  readonly maxOpenFiles?: number;
  /** Default: none. */
  readonly summaries?: SummaryOptions;
  readonly randomBytes?: (count: number) => Uint8Array;
}

/**
 * Fills in the defaults of missing options.
 * @throws RecordInvalidError for an option outside its limits.
 */
export function withDefaults(options: LogOptions): Required<LogOptions> {
  const full = {
    fileSystem: new NodeFileSystem(),
    segmentSizeBytes: 256 * MIB,
    reserveBytes: 64 * MIB,
    maxWaitingBytes: 64 * MIB,
    maxGroupBytes: 16 * MIB,
    maxUnsyncedBytes: 32 * MIB,
    seeks: false,
    preallocatedBytes: 0,
    minPaddedBytes: minDirectBytes,
    stallTimeoutMs: 60_000,
    maxUnreadablePlaces: Infinity,
    maxOpenFiles: 64,
    summaries: { types: [], onError: () => undefined },
    randomBytes,
    ...options,
  };
  if (full.segmentSizeBytes < 4096 || full.segmentSizeBytes > MAX_SEGMENT_BYTES) {
    throw new RecordInvalidError(
      `segmentSizeBytes: from 4096 to ${MAX_SEGMENT_BYTES} expected, got ${full.segmentSizeBytes}`,
    );
  }
  return full;
}
