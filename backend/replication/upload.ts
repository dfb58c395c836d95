import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { endStream, OwnedStream } from '../../base/async/owned_stream.ts';
import { given } from '../../base/given.ts';
import type { EngineContext } from '../engine/context.ts';
import { getObject } from '../engine/objects/get_object.ts';
import type { QueueEntry } from '../engine/rows/replication_rows.ts';
import { shownParts, type ContentRow, type PartOfContent } from '../engine/rows/content_row.ts';
import {
  RemoteError,
  type RemoteBody,
  type RemoteHeaders,
  type RemoteWrite,
  type RemoteWritten,
} from '../remotes/remote.ts';
import { retrying } from '../remotes/retry.ts';
import type { ReplicationRule, Route } from '../replication_configuration.ts';
import type { Destination, Subject } from './destination.ts';
import { asStore, findLocal, type KeyVersion } from './local_versions.ts';
import type { Receipts } from './receipts.ts';
import { maxSinglePutBytes } from '../write_limits.ts';
import { keyCheckHeaders } from './ciphertext_protocol.ts';
import { ciphertextToSend } from './send_ciphertext.ts';

const partPauseMs = 200;
const newPartBytes = 256 * 1024 ** 2;
const maxParts = 10_000;
/** Duration of a request after which its version is looked up again. It is far below the life of a tombstone. */
const longRequestMs = 60_000;

/** One attempt to bring a version to a destination. */
export interface Transfer extends KeyVersion, Destination {
  readonly context: EngineContext;
  readonly route: Route;
  readonly rules: readonly ReplicationRule[];
  /** Undefined if only tags and lock are sent, and no rule selects the version any more. */
  readonly rule: ReplicationRule | undefined;
  /** Whether the destination is the other site of a pair. */
  readonly isToSite: boolean;
  /** `Original.terms` for that site. */
  readonly terms?: readonly string[] | undefined;
  /** Whether that site is only asked if it has deleted the version, and gets no bytes. */
  readonly isProbe?: boolean;
  readonly receipts: Receipts;
  /** Undefined for a delete marker. */
  readonly content: ContentRow | undefined;
  /** The entry as it was before this attempt. */
  readonly entry: QueueEntry;
  /** Stores in the entry what the next attempt must know, also after a crash. */
  readonly remember: (fields: Pick<QueueEntry, 'sentAbove' | 'uploadId'>) => Promise<void>;
  readonly signal: AbortSignal;
}

interface Section {
  readonly offset: number;
  readonly sizeBytes: number;
  /** Base64. */
  readonly checksum?: string | undefined;
  /** Present for a part as it is stored here. */
  readonly contentId?: Uint8Array | undefined;
}

type Part = Omit<PartOfContent, 'contentId'> & Pick<Section, 'contentId'>;

/** Returns the parts that the version has here, or new ones if another kind of store might refuse their size. */
export function partsToSend({
  isS3d,
  content,
}: Pick<Transfer, 'isS3d' | 'content'>): readonly Part[] | undefined {
  if (
    content === undefined ||
    isS3d ||
    (content.parts ?? [content]).every((one) => one.sizeBytes <= maxSinglePutBytes)
  )
    return content && shownParts(content);
  const partBytes = Math.max(newPartBytes, Math.ceil(content.sizeBytes / maxParts));
  return Array.from({ length: Math.ceil(content.sizeBytes / partBytes) }, (_, at) => ({
    partNumber: at + 1,
    sizeBytes: Math.min(partBytes, content.sizeBytes - at * partBytes),
  }));
}

/** Writes the version to the destination. */
export async function upload(
  transfer: Transfer,
  more: Pick<RemoteWrite, 'headers' | 'lock'>,
): Promise<RemoteWritten> {
  const { remote, key, row, rule, isToSite, content, signal } = transfer;
  const headers = { ...more.headers, ...keyCheckHeaders(content) };
  const write: RemoteWrite = {
    key,
    signal,
    ...given({
      metadata: content?.metadata,
      tags: row.tags,
      lock: more.lock,
      // Each site has its own tiers, and moves versions there by its own rules.
      storageClass: isToSite && content?.tier === undefined ? row.storageClass : rule?.storageClass,
    }),
    headers: { ...headers, ...encryptionHeaders(transfer) },
  };
  const parts = partsToSend(transfer);
  if (parts !== undefined) return uploadParts(transfer, { write, parts, headers });
  const body = await bodyOf(transfer, {
    offset: 0,
    sizeBytes: row.sizeBytes,
    checksum: content?.checksum?.value,
  });
  return remote.put({ ...write, ...body, headers: { ...write.headers, ...body.headers } });
}

/** Aborts the upload that an earlier attempt may have left unfinished. */
export async function abortLeftover({ context, remote, key, entry, signal }: Transfer): Promise<void> {
  const { uploadId } = entry;
  if (uploadId === undefined) return;
  try {
    await remote.abortUpload({ key, uploadId, signal });
  } catch (error) {
    if (!(error instanceof RemoteError) || error.isTransient) throw error;
    if (error.status === 404) return;
    context.logger.warn(
      { err: error, key, uploadId },
      'an unfinished upload stays at a replication destination',
    );
  }
}

/** Reads bytes of the version. They are always verified, or damage would reach the second site as good data. */
export async function readSection(transfer: Subject, section: Section): Promise<AsyncIterable<Uint8Array>> {
  const { context, route, key, row, signal } = transfer;
  if (section.sizeBytes === 0) return Readable.from([]);
  const verifying = context.integrity.verifyObjects
    ? context
    : { ...context, integrity: { verifyObjects: true, mismatches: 0 } };
  const { body } = await getObject(verifying, {
    ...asStore,
    bucket: route.bucket,
    key,
    versionId: row.versionId,
    preconditions: { ifMatch: [row.etag] },
    range: { start: section.offset, end: section.offset + section.sizeBytes - 1 },
    ...given({ signal }),
  });
  return body;
}

export async function md5Of(body: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const hash = createHash('md5');
  for await (const piece of body) hash.update(piece);
  return hash.digest();
}

async function uploadParts(
  transfer: Transfer,
  { write, parts, headers }: { write: RemoteWrite; parts: readonly Part[]; headers: RemoteHeaders },
): Promise<RemoteWritten> {
  const { remote, key, signal } = transfer;
  const kept = transfer.isS3d ? transfer.content?.checksum : undefined;
  const checksumHeaders = given({
    'x-amz-checksum-algorithm': kept?.algorithm,
    'x-amz-checksum-type': kept?.type,
  });
  const uploadId = await remote.createUpload({ ...write, headers: { ...write.headers, ...checksumHeaders } });
  await transfer.remember({ uploadId });
  const sent: { partNumber: number; etag: string }[] = [];
  const pauses = { stepMs: partPauseMs, sleep: transfer.context.sleep, signal };
  let offset = 0;
  for (const { partNumber, sizeBytes, checksum, contentId } of parts) {
    const section = {
      offset,
      sizeBytes,
      contentId,
      checksum: checksum && Buffer.from(checksum).toString('base64'),
    };
    const etag = await retrying(pauses, async () => {
      const body = await bodyOf(transfer, section);
      return remote.uploadPart({
        key,
        uploadId,
        partNumber,
        signal,
        ...body,
        headers: { ...headers, ...body.headers },
      });
    });
    sent.push({ partNumber, etag });
    offset += sizeBytes;
  }
  return remote.completeUpload({ key, uploadId, parts: sent, headers, signal });
}

/** Returns bytes with a digest for the destination to check. Not every store knows checksums, but all know Content-MD5. */
async function bodyOf(
  transfer: Transfer,
  section: Section,
): Promise<RemoteBody & Pick<RemoteWrite, 'headers'>> {
  const { checksum, contentId = transfer.row.contentId } = section;
  const ciphertext = await ciphertextToSend(transfer, { contentId, checksum });
  const open = ciphertext?.open ?? (() => readSection(transfer, section));
  const algorithm = transfer.content?.checksum?.algorithm;
  const digest =
    transfer.isS3d && ciphertext === undefined && algorithm !== undefined && checksum !== undefined
      ? { headers: { [`x-amz-checksum-${algorithm.toLowerCase()}`]: checksum } }
      : { contentMd5: await md5Of(await open()), ...given({ headers: ciphertext?.headers }) };
  const body = await open();
  return {
    ...digest,
    sizeBytes: (ciphertext ?? section).sizeBytes,
    body: new OwnedStream(unlessDeleted(transfer, body), () => endStream(body)),
  };
}

/** Fails a long request at its end if the version is gone, because the destination may have forgotten its deletion. */
async function* unlessDeleted(
  { context, route, key, row }: Transfer,
  body: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const startMs = context.monotonicMs();
  yield* body;
  if (context.monotonicMs() - startMs < longRequestMs) return;
  if ((await findLocal(context, { bucket: route.bucket, key, versionId: row.versionId })) === undefined)
    throw new Error('the version was deleted while it was sent');
}

function encryptionHeaders({ content, rule, isToSite }: Transfer): RemoteHeaders {
  const sse = content?.sse;
  if (sse?.type === 'customer') return {};
  if (sse?.type !== 'aws:kms') return given({ 'x-amz-server-side-encryption': sse?.type });
  const hasContext = sse.context.length > '{}'.length;
  return given({
    'x-amz-server-side-encryption': sse.type,
    'x-amz-server-side-encryption-aws-kms-key-id': isToSite ? sse.keyId : rule?.kmsKeyId,
    'x-amz-server-side-encryption-bucket-key-enabled': isToSite ? String(sse.bucketKey) : undefined,
    'x-amz-server-side-encryption-context': hasContext
      ? Buffer.from(sse.context).toString('base64')
      : undefined,
  });
}
