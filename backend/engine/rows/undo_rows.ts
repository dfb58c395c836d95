/** Rows of what a bucket's undo window keeps. docs/internals/undo.md has the rules. */
import {
  arrayOf,
  boolean,
  bytes,
  converted,
  integer,
  mapOf,
  nullable,
  oneOf,
  optional,
  text,
} from '../../state/fields.ts';
import { defineRow, type StateRow } from '../../state/row.ts';
import { decodeBucket, encodeBucket, type BucketRow } from './bucket_row.ts';
import { escapeZeros, keyOfOrdered } from './row_keys.ts';
import { decodeVersion, encodeVersion, type VersionRow } from './version_row.ts';

const bucketIdBytes = 16;

/** When something ended: by the gateway's clock, and by the store's if that differs. */
export interface Ending {
  readonly endedMs: number;
  readonly storedMs?: number | undefined;
}

/** A state of one key that has ended. */
export interface UndoEntry extends Ending {
  readonly bucket: string;
  /**
   * `deleted` and `overwritten`: the version is gone, and the entry owns its content. `retagged`: the version had these tags.
   * `absent`: the key had no object until an undo brought one back.
   */
  readonly kind: 'deleted' | 'overwritten' | 'retagged' | 'absent';
  /** When the version came to the key. */
  readonly sinceMs: number;
  readonly version?: VersionRow | undefined;
}

export const undoEntries = defineRow<UndoEntry>({
  key: 'engine:undo:entry:',
  kind: 'undo entry',
  version: 1,
  format: 'list',
  fields: {
    bucket: text,
    kind: oneOf(['deleted', 'overwritten', 'retagged', 'absent']),
    sinceMs: integer,
    endedMs: integer,
    storedMs: nullable(integer),
    version: optional(converted(bytes, { read: decodeVersion, write: encodeVersion })),
  },
});

/** Returns the entries of all keys with this prefix, in the order of their keys. */
export function entriesUnder(bucketId: Uint8Array, prefix: string): StateRow<UndoEntry> {
  return undoEntries.at(bucketId, escapeZeros(prefix));
}

/** Returns the entries of one key, the oldest first. */
export function entriesOf(bucketId: Uint8Array, key: string): StateRow<UndoEntry> {
  return entriesUnder(bucketId, key).at('\0\0');
}

export function keyOfEntry(rowKey: Uint8Array): string {
  return keyOfOrdered('', rowKey.subarray(undoEntries.key.length + bucketIdBytes - 1));
}

export function bucketIdOfEntry(rowKey: Uint8Array): Uint8Array {
  return rowKey.subarray(undoEntries.key.length, undoEntries.key.length + bucketIdBytes);
}

/** Returns the version or delete marker that the entry keeps in its place. */
export function keptVersion({ kind, version }: UndoEntry): VersionRow | undefined {
  return kind === 'deleted' || kind === 'overwritten' ? version : undefined;
}

/** Returns the version whose content the entry owns. */
export function keptObject(entry: UndoEntry): VersionRow | undefined {
  const version = keptVersion(entry);
  return version?.deleteMarker === true ? undefined : version;
}

/** A deleted bucket. Its row has no settings, because those of long texts were in rows of their own. */
export interface DeletedBucket extends Ending {
  readonly bucket: BucketRow;
  readonly settings: readonly { readonly name: string; readonly text: string }[];
}

const deletedBucketRows = defineRow<DeletedBucket>({
  key: 'engine:undo:bucket:',
  kind: 'deleted bucket',
  version: 1,
  fields: {
    bucket: converted(bytes, { read: decodeBucket, write: encodeBucket }),
    settings: arrayOf(mapOf({ name: text, text })),
    endedMs: integer,
    storedMs: optional(integer),
  },
});

/** Returns the deleted buckets that had a name, the oldest first, or all of them. A bucket's ID completes the key. */
export function deletedBuckets(name?: string): StateRow<DeletedBucket> {
  return name === undefined ? deletedBucketRows : deletedBucketRows.at(name, '\0');
}

/** The summary of a bucket's entries. Each batch that lets entries expire requires this row to be unchanged. */
export interface UndoLog {
  /** Entries that ended after this time are all there. */
  readonly horizonMs: number;
  /** Grows when a window is set or a job begins. Expiry then looks at both again. */
  readonly revision: number;
  /** Kept versions and their size at the last count. */
  readonly versions: number;
  readonly bytes: number;
  /** Whether disks were nearly full then, and the window didn't yield. */
  readonly holdsScarceSpace: boolean;
}

export const emptyLog: UndoLog = {
  horizonMs: 0,
  revision: 0,
  versions: 0,
  bytes: 0,
  holdsScarceSpace: false,
};

/** By the bucket's ID. */
export const undoLogs = defineRow<UndoLog>({
  key: 'engine:undo:log:',
  kind: 'undo log',
  version: 1,
  fields: {
    horizonMs: integer,
    revision: integer,
    versions: integer,
    bytes: integer,
    holdsScarceSpace: boolean,
  },
});

/** The changes of an undo. All but `versions` count keys. */
export interface UndoCounts {
  /** Deleted objects that come back. */
  readonly restored: number;
  /** Overwritten objects that get their former content. */
  readonly reverted: number;
  readonly retagged: number;
  /** Objects that an earlier undo has brought back, and that go again. */
  readonly removed: number;
  /** Versions and delete markers that come back in a versioned bucket. */
  readonly versions: number;
  /** Changes that can't be made. */
  readonly failed: number;
}

/** Which objects an undo reads, and where it puts them. */
export interface UndoOrder {
  readonly bucket: string;
  readonly bucketId: Uint8Array;
  readonly prefix: string;
  /** Whether `prefix` is one key. */
  readonly isExact: boolean;
  readonly toMs: number;
  /** Whether objects that an undo has brought back since the moment go again. */
  readonly takesBack: boolean;
  readonly target: string;
  /** Empty in the preview of a bucket that doesn't exist yet. */
  readonly targetId: Uint8Array;
  /** Whether the target is a copy of that moment. It gets neither older versions nor locks. */
  readonly isCopy: boolean;
  /** Whether the target is open to the same callers, so that the objects keep their owners and ACLs. */
  readonly keepsAccess: boolean;
}

export interface UndoJob extends UndoOrder {
  readonly state: 'running' | 'finished' | 'cancelled';
  readonly startedMs: number;
  /** The last key that is done. */
  readonly after?: string | undefined;
  readonly counts: UndoCounts;
  /** The first failures. */
  readonly problems: readonly string[];
  /** Why the job doesn't advance. */
  readonly waiting?: string | undefined;
}

/** The last job that has read a bucket's entries, by the bucket's ID. While it runs, the entries that it needs stay. */
export const undoJobs = defineRow<UndoJob>({
  key: 'engine:undo:job:',
  kind: 'undo job',
  version: 1,
  fields: {
    ...{ bucket: text, bucketId: bytes, prefix: text, isExact: boolean, toMs: integer, takesBack: boolean },
    ...{ target: text, targetId: bytes, isCopy: boolean, keepsAccess: boolean },
    state: oneOf(['running', 'finished', 'cancelled']),
    startedMs: integer,
    after: optional(text),
    counts: mapOf<UndoCounts>({
      ...{ restored: integer, reverted: integer, retagged: integer },
      ...{ removed: integer, versions: integer, failed: integer },
    }),
    problems: arrayOf(text),
    waiting: optional(text),
  },
});
