import { given } from '../../../base/given.ts';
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
