import { given } from '../../../base/given.ts';
import type { Operation } from '../../../s3db/database.ts';
import type { Checksum, ObjectMetadata } from '../../backend.ts';
import { sseOf, type SseRow } from '../../content/encryption/sse_row.ts';
import { sealedOf, sealedRecord, type SealedRow } from '../../content/frames/sealed_row.ts';
import {
  CorruptRecordError,
  decodeRecord,
  encodeRecord,
  type RecordFields,
} from '../../../base/bytes/cbor_record.ts';
import { checksumOf, metadataOf, metadataRecord } from './shared_fields.ts';

const VERSION = 1;
/** Record version of the rows that a program without format version 3 would misread. It refuses them instead. */
const EXTENDED = 2;
/** The same for format version 16. An older program would free pieces that the row only shares. */
const SHARED = 3;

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
  /** Value of the part's ETag, which a copy of the part gets too. Absent in a store without undo. */
  readonly md5?: Uint8Array;
  /** If the part was copied: the content row that the object owns in its place, and that has the reference to it. */
  readonly holderId?: Uint8Array;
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
  /** Content that owns the parts, if this row only has a reference to it. */
  readonly sharedFrom?: Uint8Array;
  /** Whether the only part is an object that was written at once. Clients then see no parts. */
  readonly isWhole?: true;
  /** How the stored bytes were compressed and encrypted. Absent if they are stored unchanged. */
  readonly sealed?: SealedRow;
  /** Encryption as shown to clients. */
  readonly sse?: SseRow;
  readonly checksum?: Checksum;
  /** Headers and user metadata of the object. Absent in the rows of parts. */
  readonly metadata?: ObjectMetadata;
}

export function encodeContent(row: ContentRow): Uint8Array {
  const isExtended = (row.remote ?? row.tier ?? row.sealed?.key?.boundTo) !== undefined;
  const isShared = (row.sharedFrom ?? row.isWhole) !== undefined || row.parts?.some((part) => part.holderId);
  return encodeRecord(isShared === true ? SHARED : isExtended ? EXTENDED : VERSION, {
    ...row,
    parts: row.parts?.map(({ contentId, sizeBytes, partNumber, checksum, md5, holderId }) => {
      const fields = [contentId, sizeBytes, partNumber, checksum ?? null, md5 ?? null, holderId ?? null];
      return fields.slice(0, fields.findLastIndex((field) => field !== null) + 1);
    }),
    metadata: row.metadata === undefined ? undefined : metadataRecord(row.metadata),
    sealed: row.sealed === undefined ? undefined : sealedRecord(row.sealed),
  });
}

export function putContent(contentId: Uint8Array, row: ContentRow): Operation {
  return { type: 'put', table: 'objects', key: contentId, value: encodeContent(row) };
}

/** Returns the parts that clients see. */
export function shownParts(row: Pick<ContentRow, 'parts' | 'isWhole'>): ContentRow['parts'] {
  return row.isWhole === true ? undefined : row.parts;
}

/** Returns the content rows that go when this one goes. */
export function ownedParts({ parts = [], sharedFrom }: ContentRow): Uint8Array[] {
  return sharedFrom === undefined ? parts.map(({ contentId, holderId }) => holderId ?? contentId) : [];
}

export function decodeContent(bytes: Uint8Array): ContentRow {
  const fields = decodeRecord(bytes, { kind: 'content', newest: SHARED });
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
    ...given({ checksum, sharedFrom: fields.optionalBytes('sharedFrom') }),
    ...(fields.has('isWhole') ? { isWhole: true } : {}),
    ...(metadata === undefined ? {} : { metadata: metadataOf(metadata) }),
  };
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

function partOf(value: unknown): PartOfContent {
  if (!Array.isArray(value)) throw new CorruptRecordError('content row has a wrong part');
  const [contentId, sizeBytes, partNumber, ...more] = value as readonly unknown[];
  if (!(contentId instanceof Uint8Array) || typeof sizeBytes !== 'number' || typeof partNumber !== 'number') {
    throw new CorruptRecordError('content row has a wrong part');
  }
  const [checksum, md5, holderId] = more.slice(0, 3).map((field) => {
    if (field === null || field instanceof Uint8Array) return field ?? undefined;
    throw new CorruptRecordError('content row has a wrong part');
  });
  return { contentId, sizeBytes, partNumber, ...given({ checksum, md5, holderId }) };
}
