import { given } from '../../../base/given.ts';
import type {
  Checksum,
  GetObjectRequest,
  HeadObjectRequest,
  ObjectHead,
  ObjectPart,
  ObjectRead,
} from '../../backend.ts';
import { contentOf, type OpenedContent } from '../content/find_content.ts';
import { mayHaveMoved, openContent } from '../content/content_stream.ts';
import { isStaleLink, openLink } from '../content/linked_content.ts';
import { rangeBytes, rangeOf } from '../content/ranges.ts';
import type { EngineContext } from '../context.ts';
import { expirationField } from '../versions/expiration.ts';
import { findVersion } from '../versions/find_version.ts';
import { checkKey } from '../object_keys.ts';
import { checkReaderKey, encryptionField } from '../content/protection.ts';
import { checkReadPreconditions, type ConditionedObject } from './preconditions.ts';
import type { BucketRow } from '../rows/bucket_row.ts';
import { shownParts, type ContentRow, type PartOfContent } from '../rows/content_row.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { createdMs } from '../versions/withdrawn.ts';
import { versioningOf } from '../versions/versioning.ts';
import { openCiphertext } from '../content/ciphertext.ts';

const maxOpenAttempts = 4;

export async function headObject(context: EngineContext, request: HeadObjectRequest): Promise<ObjectHead> {
  return (await findObject(context, request, checkReadPreconditions)).head;
}

/**
 * Returns an object with its content. The content is opened before the response starts, so that missing content causes
 * an error and not a truncated response. If it isn't where the row says, it may have been moved or replaced. So the row
 * is read again before the content counts as lost.
 */
export async function getObject(context: EngineContext, request: GetObjectRequest): Promise<ObjectRead> {
  const { found, body } = await openObject(context, request, checkReadPreconditions);
  return { ...found.head, body };
}

export interface FoundObject {
  readonly bucket: BucketRow;
  readonly head: ObjectHead;
  readonly version: VersionRow;
  readonly content: OpenedContent;
  /** Whether the content needs a client's key, and the reader may do without it. */
  readonly isKeyless: boolean;
}

type CheckPreconditions = (conditions: HeadObjectRequest['preconditions'], object: ConditionedObject) => void;

/** Opens an object and its content, for GET and for copying. */
export async function openObject(
  context: EngineContext,
  request: GetObjectRequest,
  checkPreconditions: CheckPreconditions,
): Promise<{ readonly found: FoundObject; readonly body: AsyncIterable<Uint8Array> }> {
  for (let attempt = 1; ; attempt++) {
    const found = await findObject(context, request, checkPreconditions);
    const range = found.head.range ?? { start: 0, end: found.head.sizeBytes - 1 };
    const admitted = request.admit?.(rangeBytes(range));
    if (admitted !== undefined) {
      await admitted;
      // The object may have been replaced meanwhile.
      continue;
    }
    const { bucket, key } = request;
    const { version } = found;
    const open = version.isAtSource === true ? openLink : openContent;
    try {
      if (found.isKeyless) {
        const { sizeBytes, body } = await openCiphertext(context, found.content, request.signal);
        return { found: { ...found, head: { ...found.head, sizeBytes } }, body };
      }
      const body = await open(context, found.content, {
        version,
        range: rangeBytes(range) === 0 ? undefined : range,
        object: { bucket, key, versionId: found.head.versionId, contentId: found.content.contentId },
        customerKey: request.customerKey,
        signal: request.signal,
      });
      return { found, body };
    } catch (error) {
      if (attempt >= maxOpenAttempts) throw error;
      if (!mayHaveMoved(error) && !(await isStaleLink(context, { bucket, key, version, error }))) throw error;
      context.contents.forget(version.contentId);
      await context.sleep(attempt * 10, request.signal);
    }
  }
}

/** @throws BackendError NoSuchKey, NoSuchVersion, PreconditionFailed, NotModified, InvalidRange, InvalidPartNumber */
export async function findObject(
  context: EngineContext,
  request: HeadObjectRequest,
  checkPreconditions: CheckPreconditions,
): Promise<FoundObject> {
  checkKey(request.key);
  for (let attempt = 1; ; attempt++) {
    const { bucket, version } = await findVersion(context, request);
    checkPreconditions(request.preconditions, { ...version, mtimeMs: createdMs(version) });
    const content = await contentOf(context, version.contentId);
    if (content !== undefined) {
      const isKeyless =
        content.row.sse?.type === 'customer' &&
        request.customerKey === undefined &&
        request.mayReadKeyless?.() === true;
      const head = {
        ...headOf(request, version, isKeyless ? withoutChecksum(content.row) : content.row),
        ...(request.versionId === undefined
          ? expirationField(context, bucket.row, { key: request.key, row: version })
          : {}),
      };
      if (!isKeyless) checkReaderKey(content.row.sse, request.customerKey);
      const versioned = versioningOf(bucket.row) !== 'Never';
      return {
        bucket: bucket.row,
        version,
        content,
        isKeyless,
        head: versioned ? { ...head, versionId: version.versionId } : head,
      };
    }
    // The object was replaced and its old content removed between the two reads.
    if (attempt >= maxOpenAttempts) {
      throw new Error(`the row of content ${Buffer.from(version.contentId).toString('hex')} is missing`);
    }
  }
}

/** A checksum would let a reader without the key confirm a guess of the content. */
function withoutChecksum({ checksum: _, ...content }: ContentRow): ContentRow {
  return content;
}

function headOf(request: HeadObjectRequest, version: VersionRow, content: ContentRow): ObjectHead {
  const range = rangeOf(request, content);
  const checksum = checksumFor(request, content);
  const parts = shownParts(content);
  return {
    key: request.key,
    sizeBytes: version.sizeBytes,
    etag: version.etag,
    lastModifiedMs: createdMs(version),
    metadata: content.metadata ?? { system: {}, user: {} },
    storageClass: version.storageClass,
    ...(content.tier === undefined ? {} : { isInTier: true }),
    ...(version.withdrawn === undefined ? {} : { isWithdrawn: true }),
    ...encryptionField(content.sse),
    ...given({ tags: version.tags, lock: version.lock, replicationStatus: version.replication, checksum }),
    ...(parts === undefined ? {} : { partsCount: parts.length }),
    ...(parts === undefined || request.parts === undefined
      ? {}
      : { parts: partPage(parts, { ...request.parts, checksum }) }),
    ...given({ range }),
  };
}

/** Returns a page of an object's parts. */
export function partPage(
  parts: readonly PartOfContent[],
  asked: { readonly after: number; readonly max: number; readonly checksum: Checksum | undefined },
): ObjectPart[] {
  const { after, max, checksum } = asked;
  return parts
    .filter(({ partNumber }) => partNumber > after)
    .slice(0, max)
    .map(({ partNumber, sizeBytes, checksum: raw }) => ({
      partNumber,
      sizeBytes,
      ...(checksum === undefined || raw === undefined
        ? {}
        : { checksum: { ...checksum, value: Buffer.from(raw).toString('base64') } }),
    }));
}

/**
 * Returns the checksum of the requested part, or else of the object: clients compare it with the bytes they receive.
 */
function checksumFor(request: HeadObjectRequest, content: ContentRow): Checksum | undefined {
  if (request.partNumber === undefined || content.parts === undefined || content.checksum === undefined) {
    return content.checksum;
  }
  const raw = content.parts.find((part) => part.partNumber === request.partNumber)?.checksum;
  if (raw === undefined) return undefined;
  return { ...content.checksum, value: Buffer.from(raw).toString('base64') };
}
