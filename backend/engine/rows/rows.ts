import { given } from '../../../base/given.ts';
import type {
  BucketInfo,
  BucketSetting,
  Checksum,
  ChecksumAlgorithm,
  ChecksumType,
  ExistingUpload,
  ObjectMetadata,
  ObjectLock,
  Owner,
  SystemMetadata,
  Tags,
} from '../../backend.ts';
import type { ChangeTimes } from '../../requests/foreign.ts';
import { checksumAlgorithms } from '../../content/checksums/checksums.ts';
import { sseOf, type SseRow } from '../../content/encryption/sse_row.ts';
import { sealedOf, sealedRecord, type SealedRow } from '../../content/frames/sealed_row.ts';
import {
  CorruptRecordError,
  decodeRecord,
  encodeRecord,
  RecordFields,
} from '../../../base/bytes/cbor_record.ts';

const VERSION = 1;
/** Record version of the rows that a program without format version 3 would misread. It refuses them instead. */
const EXTENDED = 2;
const replicationStatuses = ['PENDING', 'COMPLETED', 'FAILED', 'REPLICA'] as const;

/** Row of table `buckets`. */
export interface BucketRow extends BucketInfo {
  /**
   * Unique ID of the bucket (16 bytes). It distinguishes the bucket's rows from those of an earlier bucket with the
   * same name.
   */
  readonly id: Uint8Array;
  /** Text of each setting, or a reference to it. */
  readonly settingPlaces: ReadonlyMap<BucketSetting, SettingPlace>;
  /**
   * Whether encryption at rest is shown as the bucket's default encryption. Buckets of earlier versions lack this, so that
   * tools that compare configurations see no change after an upgrade.
   */
  readonly showsAtRest?: true;
  /** Whether the bucket has or had a version whose ID has the form of another store. */
  readonly hasForeignIds?: true;
}

/** Text of a setting. For a long text, the digest with which its row in `settings` is found. */
export type SettingPlace = string | Uint8Array;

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
  readonly sizeBytes: number;
  readonly etag: string;
  readonly owner: Owner;
  readonly storageClass: string;
  readonly checksum?: { readonly algorithm: ChecksumAlgorithm; readonly type: ChecksumType };
  /** ACL, if it isn't the default. */
  readonly acl?: string;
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
  /** Whether the bytes are still at the source of a migration. */
  readonly isAtSource?: true;
  /** Whether a migration brought the version. */
  readonly isImported?: true;
}

/** State of a version at one destination of replication. It has an entry in the queue unless it is `COMPLETED`. */
export interface Copy {
  readonly remote: string;
  readonly destination: string;
  readonly status: 'PENDING' | 'COMPLETED' | 'FAILED';
  /** ID at the destination. Absent until the version has arrived. */
  readonly versionId?: string;
}

/** Object in a remote that has the stored bytes of some content. */
export interface RemotePlace {
  readonly remote: string;
  readonly bucket: string;
  readonly key: string;
  readonly versionId?: string;
  readonly etag: string;
  /** Position of the content's first byte in that object. Default: 0. */
  readonly offset?: number;
  /** Whether the object belongs to the source of a migration, where nothing is ever deleted. */
  readonly isSource?: true;
  /** Present in a tier. */
  readonly envelope?: Envelope;
}

/** Encryption that a tier's object has around the stored bytes, so that each frame that comes back can be verified. */
export interface Envelope {
  /** Random AES key of this one object. */
  readonly secret: Uint8Array;
  readonly frameBytes: number;
  /** Number of the stored bytes inside. */
  readonly sizeBytes: number;
}

/** Part of a multipart object. Its bytes have their own content row. */
export interface PartOfContent {
  readonly contentId: Uint8Array;
  readonly sizeBytes: number;
  /** Raw bytes of the part's checksum, computed with the object's algorithm. */
  readonly checksum?: Uint8Array;
  readonly partNumber: number;
}

/** Row in `objects` under the 32-byte content ID. It contains what listings don't show. */
export interface ContentRow {
  readonly sizeBytes: number;
  /** Location of the bytes. Absent if they are in parts or in a remote. */
  readonly locator?: Uint8Array;
  readonly remote?: RemotePlace;
  /** Name of the tier that has the bytes, or those of all parts. */
  readonly tier?: string;
  readonly parts?: readonly PartOfContent[];
  /** How the stored bytes were compressed and encrypted. Absent if they are stored unchanged. */
  readonly sealed?: SealedRow;
  /** Encryption as shown to clients. */
  readonly sse?: SseRow;
  readonly checksum?: Checksum;
  /** Headers and user metadata of the object. Absent in the rows of parts. */
  readonly metadata?: ObjectMetadata;
}

/** Row of table `multipart`: an upload in progress. */
export interface UploadRow {
  readonly bucketId: Uint8Array;
  /** Owner of the final object. */
  readonly owner: Owner;
  /** Who started the upload, if it isn't the owner. */
  readonly initiator?: Owner;
  readonly acl?: string;
  readonly metadata: ObjectMetadata;
  readonly initiatedMs: number;
  /** Start time by the store's clock, if it differs from `initiatedMs`. */
  readonly storedMs?: number;
  /** Time of the key's newest version or delete marker when the upload began; 0 if there was none. */
  readonly newestMs?: number;
  readonly storageClass: string;
  /** Checksum algorithm and type of the final object, chosen by the client or by default. */
  readonly checksum: { readonly algorithm: ChecksumAlgorithm; readonly type: ChecksumType };
  /** Whether the client chose the checksum. */
  readonly checksumChosen: boolean;
  /** Facts about the request that started the upload, for later access decisions. */
  readonly accessFacts?: Readonly<Record<string, string>>;
  /** Encryption of the final object. */
  readonly sse?: SseRow;
  readonly tags?: Tags;
  readonly lock?: ObjectLock;
}

/**
 * Row of table `parts`. It must be small, because CompleteMultipartUpload has conditions on up to 10,000 such rows in
 * one batch.
 */
export interface PartRow {
  readonly contentId: Uint8Array;
  readonly sizeBytes: number;
  /** Value of the part's ETag. This is not the MD5 if the MD5 must stay secret (see `IngestedContent`). */
  readonly md5: Uint8Array;
  /** Raw bytes of the part's checksum, computed with the upload's algorithm. */
  readonly checksum: Uint8Array;
  readonly mtimeMs: number;
}

/** Row that marks content as deleted. The content row with the same ID stays until the bytes are removed. */
export interface DeletedRow {
  readonly deletedMs: number;
  /** Time of deletion by the store's clock, if it differs from `deletedMs`. */
  readonly storedMs?: number;
  /** Stored size of the content. Present once the garbage collector has looked it up. */
  readonly sizeBytes?: number;
  /** Whether all of the content is in the metadata. Looked up with the size, but not by earlier versions. */
  readonly isInline?: boolean;
  /** Whether a transition has replaced the content by a copy. */
  readonly isMoved?: true;
}

/**
 * Row for the cleanup after an upload ended: its part rows, and the content of parts that no object uses, must be
 * deleted.
 */
interface CleanupRow {
  /** Content ID of the object that was created from the parts. Absent after Abort. */
  readonly contentId?: Uint8Array;
}

/** Response of a CompleteMultipartUpload request, kept for some time for clients that repeat the request. */
export interface CompletedRow {
  readonly bucketId: Uint8Array;
  readonly key: string;
  /** SHA-256 over the list of parts in the request. */
  readonly request: Uint8Array;
  /** The facts by which access was decided, so that a repeated request gets the same decision. */
  readonly upload?: ExistingUpload;
  readonly etag: string;
  readonly lastModifiedMs: number;
  readonly sizeBytes: number;
  readonly checksum?: Checksum;
  readonly versionId?: string;
  readonly sse?: SseRow;
}

export function encodeBucket(row: BucketRow): Uint8Array {
  // An older program would answer 404 for what hasn't arrived, and would accept writes that are never replicated.
  const isExtended =
    row.hasForeignIds ?? (row.settingPlaces.has('migration') || row.settingPlaces.has('replication'));
  return encodeRecord(isExtended ? EXTENDED : VERSION, {
    id: row.id,
    name: row.name,
    owner: { ...row.owner },
    createdMs: row.createdMs,
    region: row.region,
    public: row.public,
    ...given({ showsAtRest: row.showsAtRest, hasForeignIds: row.hasForeignIds }),
    ...(row.settingPlaces.size === 0 ? {} : { settings: Object.fromEntries(row.settingPlaces) }),
  });
}

export function decodeBucket(bytes: Uint8Array): BucketRow {
  const fields = decodeRecord(bytes, { kind: 'bucket', newest: EXTENDED });
  return {
    id: fields.bytes('id'),
    name: fields.text('name'),
    owner: ownerOf(fields),
    createdMs: fields.integer('createdMs'),
    region: fields.text('region'),
    public: fields.boolean('public'),
    ...(fields.has('showsAtRest') ? { showsAtRest: true } : {}),
    ...(fields.has('hasForeignIds') ? { hasForeignIds: true } : {}),
    settingPlaces: settingPlacesOf(fields.optionalMap('settings')),
  };
}

export function encodeVersion(row: VersionRow): Uint8Array {
  const isExtended = (row.sequence ?? row.nullSequence ?? row.insertions ?? row.isAtSource) !== undefined;
  return encodeRecord(isExtended ? EXTENDED : VERSION, { ...row, ...marksRecord(row) });
}

export function decodeVersion(bytes: Uint8Array): VersionRow {
  const fields = decodeRecord(bytes, { kind: 'version', newest: EXTENDED });
  const checksum = fields.optionalMap('checksum');
  const acl = fields.optionalText('acl');
  const nullMtimeMs = fields.optionalInteger('nullMtimeMs');
  const storedMs = fields.optionalInteger('storedMs');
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
    ...given({ acl }),
    ...(fields.has('deleteMarker') && fields.boolean('deleteMarker') ? { deleteMarker: true } : {}),
    ...given({
      nullMtimeMs,
      replication: replicationOf(fields, 'replication'),
      copies: fields.optionalArray('copies')?.map(copyOf),
      changedMs: changeTimesOf(fields.optionalMap('changedMs')),
    }),
    ...(fields.has('isImported') ? { isImported: true } : {}),
    ...(fields.has('isExpiry') ? { isExpiry: true } : {}),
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
    }),
    ...(fields.has('isAtSource') ? { isAtSource: true } : {}),
  };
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

function remoteOf(fields: RecordFields): RemotePlace {
  const envelope = fields.optionalMap('envelope');
  return {
    remote: fields.text('remote'),
    bucket: fields.text('bucket'),
    key: fields.text('key'),
    etag: fields.text('etag'),
    ...given({ versionId: fields.optionalText('versionId'), offset: fields.optionalInteger('offset') }),
    ...(fields.has('isSource') ? { isSource: true } : {}),
    ...(envelope && {
      envelope: {
        secret: envelope.bytes('secret'),
        frameBytes: envelope.integer('frameBytes'),
        sizeBytes: envelope.integer('sizeBytes'),
      },
    }),
  };
}

export function encodeContent(row: ContentRow): Uint8Array {
  const isExtended = (row.remote ?? row.tier ?? row.sealed?.key?.boundTo) !== undefined;
  return encodeRecord(isExtended ? EXTENDED : VERSION, {
    ...row,
    parts: row.parts?.map((part) => [
      part.contentId,
      part.sizeBytes,
      part.partNumber,
      ...(part.checksum === undefined ? [] : [part.checksum]),
    ]),
    metadata: row.metadata === undefined ? undefined : metadataRecord(row.metadata),
    sealed: row.sealed === undefined ? undefined : sealedRecord(row.sealed),
  });
}

export function decodeContent(bytes: Uint8Array): ContentRow {
  const fields = decodeRecord(bytes, { kind: 'content', newest: EXTENDED });
  const locator = fields.optionalBytes('locator');
  const parts = fields.optionalArray('parts');
  const checksum = checksumOf(fields);
  const metadata = fields.optionalMap('metadata');
  const sealed = fields.optionalMap('sealed');
  const sse = fields.optionalMap('sse');
  const remote = fields.optionalMap('remote');
  if ([locator, parts, remote].filter((place) => place !== undefined).length !== 1) {
    throw new CorruptRecordError('content row needs a locator or parts or a remote');
  }
  return {
    sizeBytes: fields.integer('sizeBytes'),
    ...given({ locator, remote: remote && remoteOf(remote), tier: fields.optionalText('tier') }),
    ...(parts === undefined ? {} : { parts: parts.map(partOf) }),
    ...(sealed === undefined ? {} : { sealed: sealedOf(sealed) }),
    ...(sse === undefined ? {} : { sse: sseOf(sse) }),
    ...given({ checksum }),
    ...(metadata === undefined ? {} : { metadata: metadataOf(metadata) }),
  };
}

export function encodeUpload(row: UploadRow): Uint8Array {
  return encodeRecord(VERSION, {
    ...row,
    metadata: metadataRecord(row.metadata),
    ...marksRecord(row),
  });
}

export function decodeUpload(bytes: Uint8Array): UploadRow {
  const fields = decodeRecord(bytes, { kind: 'upload', newest: VERSION });
  const checksum = fields.map('checksum');
  const initiator = fields.optionalMap('initiator');
  const sse = fields.optionalMap('sse');
  const storedMs = fields.optionalInteger('storedMs');
  return {
    bucketId: fields.bytes('bucketId'),
    ...existingUploadOf(fields),
    ...(initiator === undefined ? {} : { initiator: ownerIn(initiator) }),
    metadata: metadataOf(fields.map('metadata')),
    initiatedMs: fields.integer('initiatedMs'),
    ...given({ storedMs, newestMs: fields.optionalInteger('newestMs') }),
    storageClass: fields.text('storageClass'),
    checksum: { algorithm: algorithmOf(checksum), type: typeOf(checksum) },
    checksumChosen: fields.boolean('checksumChosen'),
    ...(sse === undefined ? {} : { sse: sseOf(sse) }),
  };
}

export function encodePart(row: PartRow): Uint8Array {
  return encodeRecord(VERSION, {
    id: row.contentId,
    n: row.sizeBytes,
    m: row.md5,
    c: row.checksum,
    t: row.mtimeMs,
  });
}

export function decodePart(bytes: Uint8Array): PartRow {
  const fields = decodeRecord(bytes, { kind: 'part', newest: VERSION });
  return {
    contentId: fields.bytes('id'),
    sizeBytes: fields.integer('n'),
    md5: fields.bytes('m'),
    checksum: fields.bytes('c'),
    mtimeMs: fields.integer('t'),
  };
}

export function encodeDeleted(row: DeletedRow): Uint8Array {
  return encodeRecord(VERSION, { ...row });
}

export function decodeDeleted(bytes: Uint8Array): DeletedRow {
  const fields = decodeRecord(bytes, { kind: 'deleted', newest: VERSION });
  const storedMs = fields.optionalInteger('storedMs');
  const sizeBytes = fields.optionalInteger('sizeBytes');
  const isInline = fields.has('isInline') ? fields.boolean('isInline') : undefined;
  return {
    deletedMs: fields.integer('deletedMs'),
    ...given({ storedMs, sizeBytes, isInline }),
    ...(fields.has('isMoved') ? { isMoved: true } : {}),
  };
}

export function encodeCleanup(row: CleanupRow): Uint8Array {
  return encodeRecord(VERSION, { ...row });
}

export function decodeCleanup(bytes: Uint8Array): CleanupRow {
  const contentId = decodeRecord(bytes, { kind: 'cleanup', newest: VERSION }).optionalBytes('contentId');
  return contentId === undefined ? {} : { contentId };
}

export function encodeCompleted(row: CompletedRow): Uint8Array {
  const { upload } = row;
  return encodeRecord(VERSION, { ...row, upload: upload && given({ ...upload, ...marksRecord(upload) }) });
}

export function decodeCompleted(bytes: Uint8Array): CompletedRow {
  const fields = decodeRecord(bytes, { kind: 'completed', newest: VERSION });
  const checksum = checksumOf(fields);
  const versionId = fields.optionalText('versionId');
  const sse = fields.optionalMap('sse');
  return {
    bucketId: fields.bytes('bucketId'),
    key: fields.text('key'),
    request: fields.bytes('request'),
    ...(fields.has('upload') ? { upload: existingUploadOf(fields.map('upload')) } : {}),
    etag: fields.text('etag'),
    lastModifiedMs: fields.integer('lastModifiedMs'),
    sizeBytes: fields.integer('sizeBytes'),
    ...given({ checksum, versionId }),
    ...(sse === undefined ? {} : { sse: sseOf(sse) }),
  };
}

function existingUploadOf(fields: RecordFields): ExistingUpload {
  return {
    owner: ownerOf(fields),
    ...given({ acl: fields.optionalText('acl'), accessFacts: fields.optionalMap('accessFacts')?.texts() }),
    ...marksOf(fields),
  };
}

/** Tags and lock of a version. */
interface Marks {
  readonly tags?: Tags;
  readonly lock?: ObjectLock;
}

function marksRecord(row: Marks): Readonly<Record<string, unknown>> {
  const { tags, lock } = row;
  return {
    tags: tags === undefined || tags.size === 0 ? undefined : [...tags],
    lock:
      lock === undefined
        ? undefined
        : {
            ...given({ legalHold: lock.legalHold }),
            ...(lock.retention === undefined ? {} : { ...lock.retention }),
          },
  };
}

function marksOf(fields: RecordFields): Marks {
  const tags = fields.optionalArray('tags');
  const lock = fields.optionalMap('lock');
  return {
    ...(tags === undefined ? {} : { tags: new Map(tags.map(pairOf)) }),
    ...(lock === undefined ? {} : { lock: lockOf(lock) }),
  };
}

function lockOf(fields: RecordFields): ObjectLock {
  const mode = fields.optionalText('mode');
  if (mode !== undefined && mode !== 'GOVERNANCE' && mode !== 'COMPLIANCE') {
    throw new CorruptRecordError(`no retention mode is called ${mode}`);
  }
  return {
    ...(fields.has('legalHold') ? { legalHold: fields.boolean('legalHold') } : {}),
    ...(mode === undefined ? {} : { retention: { mode, untilMs: fields.integer('untilMs') } }),
  };
}

function metadataRecord(metadata: ObjectMetadata): Readonly<Record<string, unknown>> {
  const present = Object.entries(metadata.system).filter(([, value]) => value !== undefined);
  // Store pairs, because a client can name a header `__proto__`.
  return { system: Object.fromEntries(present), user: Object.entries(metadata.user) };
}

function metadataOf(fields: RecordFields): ObjectMetadata {
  // Only this code writes the names of system headers. Unknown ones come from a newer version of s3d and are kept.
  const system: SystemMetadata = fields.map('system').texts();
  return { system, user: Object.fromEntries((fields.optionalArray('user') ?? []).map(pairOf)) };
}

function pairOf(value: unknown): [string, string] {
  if (Array.isArray(value)) {
    const [name, text] = value as readonly unknown[];
    if (typeof name === 'string' && typeof text === 'string') return [name, text];
  }
  throw new CorruptRecordError('a pair of names and values in the row is invalid');
}

function ownerOf(fields: RecordFields): Owner {
  return ownerIn(fields.map('owner'));
}

function ownerIn(owner: RecordFields): Owner {
  return { id: owner.text('id'), displayName: owner.text('displayName') };
}

function checksumOf(fields: RecordFields): Checksum | undefined {
  const checksum = fields.optionalMap('checksum');
  if (checksum === undefined) return undefined;
  return { algorithm: algorithmOf(checksum), type: typeOf(checksum), value: checksum.text('value') };
}

function algorithmOf(fields: RecordFields): ChecksumAlgorithm {
  const name = fields.text('algorithm');
  const algorithm = checksumAlgorithms.find((known) => known === name);
  if (algorithm === undefined) throw new CorruptRecordError(`no checksum algorithm is called ${name}`);
  return algorithm;
}

function typeOf(fields: RecordFields): ChecksumType {
  const name = fields.text('type');
  if (name === 'FULL_OBJECT' || name === 'COMPOSITE') return name;
  throw new CorruptRecordError(`no checksum type is called ${name}`);
}

function partOf(value: unknown): PartOfContent {
  if (!Array.isArray(value)) throw new CorruptRecordError('content row has a wrong part');
  const [contentId, sizeBytes, partNumber, checksum] = value as readonly unknown[];
  if (
    !(contentId instanceof Uint8Array) ||
    typeof sizeBytes !== 'number' ||
    typeof partNumber !== 'number' ||
    !(checksum === undefined || checksum instanceof Uint8Array)
  ) {
    throw new CorruptRecordError('content row has a wrong part');
  }
  return { contentId, sizeBytes, partNumber, ...given({ checksum }) };
}

/**
 * Returns the settings of a bucket. Their names need no check, because only s3d writes them. Unknown names come from a
 * newer version of s3d and are kept.
 */
function settingPlacesOf(fields: RecordFields | undefined): ReadonlyMap<BucketSetting, SettingPlace> {
  return fields === undefined
    ? new Map()
    : (fields.textsOrBytes() as ReadonlyMap<BucketSetting, SettingPlace>);
}
