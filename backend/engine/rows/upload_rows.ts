import { given } from '../../../base/given.ts';
import type {
  Checksum,
  ChecksumAlgorithm,
  ChecksumType,
  ExistingUpload,
  ObjectMetadata,
  ObjectLock,
  Owner,
  Tags,
} from '../../backend.ts';
import { sseOf, type SseRow } from '../../content/encryption/sse_row.ts';
import { decodeRecord, encodeRecord, type RecordFields } from '../../../base/bytes/cbor_record.ts';
import { bytes, optional } from '../../state/fields.ts';
import { defineRow } from '../../state/row.ts';
import {
  algorithmOf,
  checksumOf,
  marksOf,
  marksRecord,
  metadataOf,
  metadataRecord,
  ownerIn,
  ownerOf,
  typeOf,
} from './shared_fields.ts';

const VERSION = 1;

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
  /** Whether replication or a migration writes the upload. They end it themselves, so it never counts as stale. */
  readonly isForeign?: true;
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
  /**
   * In an upload without a chosen algorithm: the checksum in another one that came with the part, if any, in Base64 by
   * its algorithm. Absent in the rows of earlier releases, which didn't keep it.
   */
  readonly sent?: Readonly<Record<string, string>>;
  /** If the part shares the bytes of its source: the content that has them. `contentId` then only has the reference. */
  readonly pieceId?: Uint8Array;
  /** Algorithm of `checksum`, if such a part has another one than the upload. */
  readonly algorithm?: ChecksumAlgorithm;
  readonly mtimeMs: number;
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
    ...(fields.has('isForeign') ? { isForeign: true } : {}),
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
    ...given({ s: row.sent, p: row.pieceId, algorithm: row.algorithm }),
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
    ...given({ sent: fields.optionalMap('s')?.texts(), pieceId: fields.optionalBytes('p') }),
    ...(fields.has('algorithm') && { algorithm: algorithmOf(fields) }),
  };
}

/** By the upload's ID. */
export const uploadCleanups = defineRow<CleanupRow>({
  key: 'engine:upload-cleanup:',
  kind: 'cleanup',
  version: VERSION,
  fields: { contentId: optional(bytes) },
});

/** By the upload's ID. It shares the codecs of its fields with the rows of uploads and versions. */
export const completedUploads = defineRow<CompletedRow>({
  key: 'engine:upload-completed:',
  encode: encodeCompleted,
  decode: decodeCompleted,
});

function encodeCompleted(row: CompletedRow): Uint8Array {
  const { upload } = row;
  return encodeRecord(VERSION, { ...row, upload: upload && given({ ...upload, ...marksRecord(upload) }) });
}

function decodeCompleted(bytes: Uint8Array): CompletedRow {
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
