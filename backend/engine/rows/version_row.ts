import { given } from '../../../base/given.ts';
import type { ChecksumAlgorithm, ChecksumType, ObjectLock, Owner, Tags } from '../../backend.ts';
import type {
  AclWrite,
  ChangeTimes,
  ReplacedVersion,
  VersionIdentity,
  Withdrawal,
} from '../../requests/foreign.ts';
import { arrayOf, boolean, integer, mapOf, optional, text } from '../../state/fields.ts';
import {
  CorruptRecordError,
  decodeRecord,
  encodeRecord,
  RecordFields,
} from '../../../base/bytes/cbor_record.ts';
import { algorithmOf, marksOf, marksRecord, ownerOf, typeOf } from './shared_fields.ts';

const VERSION = 1;
/** Record version of the rows that a program without format version 3 would misread. It refuses them instead. */
const EXTENDED = 2;
const replicationStatuses = ['PENDING', 'COMPLETED', 'FAILED', 'REPLICA'] as const;

export const aclWritesField = arrayOf(
  mapOf<AclWrite>({ writer: text, atMs: integer, isReplaced: optional(boolean), acl: optional(text) }),
);

export const withdrawnField = mapOf<Withdrawal>({ atMs: integer, sequence: optional(integer) });
const removedAboveField = arrayOf(mapOf<RemovedVersion>({ versionId: text, revivedMs: optional(integer) }));

/** Identifies a version that a client has deleted. */
export type RemovedVersion = Pick<VersionRow, 'versionId' | 'revivedMs'>;

/**
 * Row of a version, with what listings and access decisions need. The rest is in the content row. Each version has a
 * row in `versions`. The row of an object's newest version has a second copy, the *head*: in `objects`, or under
 * `markerKey` if it is a delete marker.
 */
export interface VersionRow {
  readonly bucketId: Uint8Array;
  /** ID of the content row. Empty in delete markers. */
  readonly contentId: Uint8Array;
  /** ID of the version. The text `null` if versioning wasn't enabled when the version was written. */
  readonly versionId: string;
  readonly deleteMarker?: true;
  /** Creation time by the clock of the gateway. Never earlier than that of the object's previous version. */
  readonly mtimeMs: number;
  /**
   * Rank among the key's versions with the same time. A version with it has a tie-breaker in its row key, and an entry in
   * the index of IDs. A version without it is the only one of its millisecond, and counts as 0.
   */
  readonly sequence?: number;
  /** Creation time by the store's clock (`GlobalState.timeMs`), if it differs from `mtimeMs`. */
  readonly storedMs?: number;
  /** When a rename, an undo or replication brought the version to this key. */
  readonly placedMs?: number;
  /** Present if an undo has brought the version back: when it had first come to the key. */
  readonly firstMs?: number;
  readonly sizeBytes: number;
  readonly etag: string;
  readonly owner: Owner;
  readonly storageClass: string;
  readonly checksum?: { readonly algorithm: ChecksumAlgorithm; readonly type: ChecksumType };
  /** ACL, if it isn't the default. */
  readonly acl?: string;
  /** What `acl` follows from, by the rules of `acl_writes.ts`. Only in buckets that are or were paired. */
  readonly aclWrites?: readonly AclWrite[];
  readonly tags?: Tags;
  readonly lock?: ObjectLock;
  /**
   * Creation time of the object's `null` version, if an older version is the `null` version. Only in heads (see
   * `VersionRow`).
   */
  readonly nullMtimeMs?: number;
  /** `sequence` of that `null` version. Only in heads. */
  readonly nullSequence?: number;
  /**
   * Number of versions that were inserted below the newest one. Only in heads. It makes such an insertion fail the
   * batches that rely on the history as it was, such as one that makes the second version the newest.
   */
  readonly insertions?: number;
  /** `REPLICA`, or else the worst status of `copies`. */
  readonly replication?: (typeof replicationStatuses)[number];
  readonly copies?: readonly Copy[];
  readonly changedMs?: ChangeTimes;
  /** Whether this is a delete marker that a lifecycle rule made. Such markers aren't replicated. */
  readonly isExpiry?: true;
  /** Version that such a marker was put on. The marker hides no newer one. Absent before release 0.10. */
  readonly expired?: VersionIdentity;
  /** Whether a rule removed a newer version that had been replicated, while this one still waited. */
  readonly isOvertaken?: true;
  /** Present if the version is [withdrawn](../versions/withdrawn.ts). `mtimeMs` and `sequence` are then its place, and not its time. */
  readonly withdrawn?: Withdrawal;
  /** When a client last made the version current again. It outranks the markers of rules from before then. */
  readonly uncoveredMs?: number;
  /** When a client last took back the version's deletion. It outranks the deletions that haven't seen this. */
  readonly revivedMs?: number;
  /** The last replicated versions that clients have deleted right above this one. No restore of a paired site brings them back. */
  readonly removedAbove?: readonly RemovedVersion[];
  /** Whether the bytes are still at the source of a migration. */
  readonly isAtSource?: true;
  /** Whether a migration brought the version. */
  readonly isImported?: true;
  /** The object that this version has overwritten or deleted. See `replaced_versions.ts`. */
  readonly replaces?: ReplacedVersion;
  /** Whether a client or a rule has overwritten or deleted this version while it was current. */
  readonly isReplaced?: true;
}

/** State of a version at one destination of replication. It has an entry in the queue unless it is `COMPLETED`. */
export interface Copy {
  readonly remote: string;
  readonly destination: string;
  readonly status: 'PENDING' | 'COMPLETED' | 'FAILED';
  /** ID at the destination. Absent until the version has arrived. */
  readonly versionId?: string;
}

export function encodeVersion(row: VersionRow): Uint8Array {
  const isExtended = (row.sequence ?? row.nullSequence ?? row.insertions ?? row.isAtSource) !== undefined;
  return encodeRecord(isExtended ? EXTENDED : VERSION, { ...row, ...marksRecord(row) });
}

export function decodeVersion(bytes: Uint8Array): VersionRow {
  const fields = decodeRecord(bytes, { kind: 'version', newest: EXTENDED });
  const checksum = fields.optionalMap('checksum');
  const acl = fields.optionalText('acl');
  const aclWrites = fields.optionalArray('aclWrites');
  const nullMtimeMs = fields.optionalInteger('nullMtimeMs');
  const storedMs = fields.optionalInteger('storedMs');
  const removedAbove = fields.optionalArray('removedAbove');
  return {
    bucketId: fields.bytes('bucketId'),
    contentId: fields.bytes('contentId'),
    versionId: fields.text('versionId'),
    mtimeMs: fields.integer('mtimeMs'),
    ...given({ storedMs }),
    sizeBytes: fields.integer('sizeBytes'),
    etag: fields.text('etag'),
    owner: ownerOf(fields),
    storageClass: fields.text('storageClass'),
    ...(checksum === undefined
      ? {}
      : { checksum: { algorithm: algorithmOf(checksum), type: typeOf(checksum) } }),
    ...given({ acl, aclWrites: aclWrites && aclWritesField.read(aclWrites, { kind: 'version' }) }),
    ...(fields.has('deleteMarker') && fields.boolean('deleteMarker') ? { deleteMarker: true } : {}),
    ...given({
      nullMtimeMs,
      replication: replicationOf(fields, 'replication'),
      copies: fields.optionalArray('copies')?.map(copyOf),
      changedMs: changeTimesOf(fields.optionalMap('changedMs')),
      expired: identityOf(fields.optionalMap('expired')),
      placedMs: fields.optionalInteger('placedMs'),
      firstMs: fields.optionalInteger('firstMs'),
      uncoveredMs: fields.optionalInteger('uncoveredMs'),
      revivedMs: fields.optionalInteger('revivedMs'),
      removedAbove: removedAbove && removedAboveField.read(removedAbove, { kind: 'version' }),
    }),
    ...(fields.has('isImported') ? { isImported: true } : {}),
    ...(fields.has('isExpiry') ? { isExpiry: true } : {}),
    ...(fields.has('isOvertaken') ? { isOvertaken: true } : {}),
    ...(fields.has('isReplaced') ? { isReplaced: true } : {}),
    ...given({ replaces: replacedOf(fields.optionalMap('replaces')) }),
    ...marksOf(fields),
    ...(fields.version === EXTENDED ? extensionsOf(fields) : {}),
  };
}

function extensionsOf(fields: RecordFields): Partial<VersionRow> {
  return {
    ...given({
      sequence: fields.optionalInteger('sequence'),
      nullSequence: fields.optionalInteger('nullSequence'),
      insertions: fields.optionalInteger('insertions'),
      withdrawn: withdrawalOf(fields.optionalMap('withdrawn')),
    }),
    ...(fields.has('isAtSource') ? { isAtSource: true } : {}),
  };
}

function withdrawalOf(fields: RecordFields | undefined): Withdrawal | undefined {
  return (
    fields && { atMs: fields.integer('atMs'), ...given({ sequence: fields.optionalInteger('sequence') }) }
  );
}

function copyOf(value: unknown): Copy {
  const fields = new RecordFields('version', VERSION, value);
  const status = replicationOf(fields, 'status');
  if (status === undefined || status === 'REPLICA')
    throw new CorruptRecordError('a copy has no valid status');
  return {
    remote: fields.text('remote'),
    destination: fields.text('destination'),
    status,
    ...given({ versionId: fields.optionalText('versionId') }),
  };
}

function identityOf(fields: RecordFields | undefined): VersionIdentity | undefined {
  if (fields === undefined) return undefined;
  return {
    versionId: fields.text('versionId'),
    mtimeMs: fields.integer('mtimeMs'),
    ...given({ sequence: fields.optionalInteger('sequence') }),
  };
}

function replacedOf(fields: RecordFields | undefined): ReplacedVersion | undefined {
  return fields && { versionId: fields.text('versionId'), etag: fields.text('etag') };
}

function changeTimesOf(fields: RecordFields | undefined): ChangeTimes | undefined {
  if (fields === undefined) return undefined;
  return given({
    tags: fields.optionalInteger('tags'),
    retention: fields.optionalInteger('retention'),
    legalHold: fields.optionalInteger('legalHold'),
  });
}

function replicationOf(fields: RecordFields, field: string): VersionRow['replication'] {
  const name = fields.optionalText(field);
  const status = replicationStatuses.find((known) => known === name);
  if (status !== name) throw new CorruptRecordError(`no replication status is called ${String(name)}`);
  return status;
}
