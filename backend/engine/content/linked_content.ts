/** Keeps the read of a link going when a migration has copied the version, and its source has deleted it. */
import { endStream, OwnedStream } from '../../../base/async/owned_stream.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import { RemoteError } from '../../remotes/remote.ts';
import type { EngineContext } from '../context.ts';
import { findBucket } from '../read_bucket.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { readOneVersion } from '../versions/targets.ts';
import { openContent, type OpenContentOptions } from './content_stream.ts';
import type { ReadObject } from './damage_list.ts';
import { contentOf, type OpenedContent } from './find_content.ts';
import { rangeBytes, type ByteRange } from './ranges.ts';

interface Link {
  readonly bucket: string;
  readonly key: string;
  readonly version: VersionRow;
}

interface LinkRead extends OpenContentOptions {
  readonly version: VersionRow;
  readonly object: ReadObject;
}

/**
 * Like `openContent`, for a version that is at the source. Content that moves keeps its ID, but the copy of a link gets
 * a new one. So if the source fails, it is the version's row that is read again.
 */
export async function openLink(
  context: EngineContext,
  content: OpenedContent,
  read: LinkRead,
): Promise<AsyncIterable<Uint8Array>> {
  const { range } = read;
  if (range === undefined) return openContent(context, content, read);
  let stream: AsyncIterable<Uint8Array>;
  try {
    stream = await openContent(context, content, read);
  } catch (error) {
    return openCopy(context, read, error);
  }
  return new OwnedStream(readOn(context, stream, { ...read, range }), () => endStream(stream));
}

/** Returns whether the error comes from the source of a link that has been replaced or deleted since it was read. */
export async function isStaleLink(
  context: EngineContext,
  { error, ...link }: Link & { readonly error: unknown },
): Promise<boolean> {
  if (link.version.isAtSource !== true || !(error instanceof RemoteError)) return false;
  const now = await readAgain(context, link);
  return now === undefined || !bytesEqual(now.contentId, link.version.contentId);
}

async function* readOn(
  context: EngineContext,
  stream: AsyncIterable<Uint8Array>,
  read: LinkRead & { readonly range: ByteRange },
): AsyncGenerator<Uint8Array> {
  const { range } = read;
  let { start } = range;
  try {
    for await (const piece of stream) {
      start += piece.length;
      yield piece;
    }
  } catch (error) {
    const rest = { ...range, start };
    if (rangeBytes(rest) <= 0) throw error;
    yield* await openCopy(context, { ...read, range: rest }, error);
  }
}

/** @throws `failure` unless it comes from the source, and the same version now has its content here */
async function openCopy(
  context: EngineContext,
  read: LinkRead,
  failure: unknown,
): Promise<AsyncIterable<Uint8Array>> {
  if (!(failure instanceof RemoteError)) throw failure;
  const { version, object } = read;
  const now = await readAgain(context, { ...object, version });
  if (now === undefined || !isCopyOf(now, version)) throw failure;
  const copy = await contentOf(context, now.contentId);
  if (copy === undefined) throw failure;
  return openContent(context, copy, { ...read, object: { ...object, contentId: copy.contentId } });
}

/** Reads the version with the link's ID from the database. Access was checked when the read began. */
async function readAgain(
  context: EngineContext,
  { bucket, key, version: { versionId } }: Link,
): Promise<VersionRow | undefined> {
  const found = await findBucket(context, bucket);
  const name = { bucket, key, versionId, authorize: (): void => undefined };
  return (await readOneVersion(context, name, Promise.resolve(found?.row)))?.row;
}

/** The ID alone proves nothing, because a client's write replaces the version `null`. */
function isCopyOf(now: VersionRow, link: VersionRow): boolean {
  return (
    now.isAtSource !== true &&
    now.isImported === true &&
    now.deleteMarker !== true &&
    now.mtimeMs === link.mtimeMs &&
    now.etag === link.etag &&
    now.sizeBytes === link.sizeBytes &&
    bytesEqual(now.bucketId, link.bucketId)
  );
}
