import { given } from '../../../base/given.ts';
import type { ListVersionsRequest, VersionPage, VersionSummary } from '../../backend.ts';
import type { EngineContext } from '../context.ts';
import { nullVersionMarker, timeOfVersionId } from '../ids.ts';
import { summaryOf, withDetails } from './summaries.ts';
import { checkListingText } from '../object_keys.ts';
import {
  afterAllOf,
  escapeZeros,
  keyOfOrdered,
  orderedPrefix,
  positionKey,
  positionOf,
  versionIdKey,
  versionKey,
  versionsOfKey,
} from '../rows/row_keys.ts';
import { decodeVersion, type VersionRow } from '../rows/version_row.ts';
import { headOf, readHead, readVersionTarget } from '../versions/targets.ts';
import { checkVersionId } from '../versions/version_ids.ts';
import { readBucket, readWithBucket, scanListing, sourceOf } from '../read_bucket.ts';
import { NULL_VERSION } from '../versions/versioning.ts';

/**
 * Returns one page of versions and delete markers, newest first within a key. The cost depends only on the page size. A
 * page can start in the middle of a key's versions, so its first entry isn't always the latest version.
 */
export async function listObjectVersions(
  context: EngineContext,
  request: ListVersionsRequest,
): Promise<VersionPage> {
  const { bucket, prefix, delimiter, keyMarker, maxKeys } = request;
  checkListingText('prefix', prefix);
  checkListingText('delimiter', delimiter);
  checkListingText('key marker', keyMarker);
  if (maxKeys < 1) {
    await readBucket(context, request);
    return { versions: [], prefixes: [] };
  }
  const startAfter = await startOf(context, request);
  const { read, bucket: found } = await readWithBucket(context, request, {
    read: async (inBucket) => {
      const scan = {
        table: 'versions',
        prefix: orderedPrefix(bucket, prefix),
        limit: maxKeys,
        ...(delimiter === undefined || delimiter === '' ? {} : { delimiter: escapeZeros(delimiter) }),
        ...given({ startAfter }),
      } as const;
      const page = await scanListing(context, { ...request, scan, marker: keyMarker }, inBucket);
      const rows = page.items.map(({ key, value }) => ({ key, row: decodeVersion(value) }));
      const [first] = rows;
      // Newer versions of the first key may be on an earlier page, or may have been deleted since.
      const isWithin =
        first !== undefined &&
        request.versionIdMarker !== undefined &&
        keyOfOrdered(bucket, first.key) === keyMarker;
      const newest = isWithin
        ? headOf(await readHead(context, { bucket, key: keyMarker }, inBucket))
        : undefined;
      return { page, rows, ...(isWithin ? { within: { key: keyMarker, newest: newest?.row } } : {}) };
    },
    bucketIds: ({ rows }) => rows.map(({ row }) => row.bucketId),
    isAnswer: true,
  });
  const entries = summaries(bucket, read.rows, read.within);
  const versions =
    request.withDetails === true
      ? await withDetails(context, request, { bucket: found.row, entries, rows: read.rows })
      : entries;
  const next = read.page.next;
  if (next === undefined) return { versions, prefixes: prefixesOf(bucket, read.page.prefixes) };
  const last = read.rows.at(-1)?.row;
  const nextKeyMarker = keyOfOrdered(bucket, next);
  return {
    versions,
    prefixes: prefixesOf(bucket, read.page.prefixes),
    nextKeyMarker,
    ...(last !== undefined && entries.at(-1)?.key === nextKeyMarker
      ? { nextVersionIdMarker: markerOf(last) }
      : {}),
  };
}

/**
 * Converts rows to summaries.
 * @param within object key at which the page continues, and its newest version
 */
function summaries(
  bucket: string,
  rows: readonly { readonly key: Uint8Array; readonly row: VersionRow }[],
  within: { readonly key: string; readonly newest: VersionRow | undefined } | undefined,
): VersionSummary[] {
  let before: string | undefined;
  return rows.map(({ key: rowKey, row }) => {
    const key = keyOfOrdered(bucket, rowKey);
    const isLatest = key === within?.key ? isSame(row, within.newest) : key !== before;
    before = key;
    return {
      ...summaryOf(key, row),
      versionId: row.versionId,
      isLatest,
      deleteMarker: row.deleteMarker === true,
    };
  });
}

/** The ID alone isn't enough, because a `null` version may have been replaced between two reads. */
function isSame(row: VersionRow, other: VersionRow | undefined): boolean {
  return row.versionId === other?.versionId && row.mtimeMs === other.mtimeMs;
}

/**
 * Returns the version ID marker with which a listing continues after this version. For a `null` version it contains the
 * creation time, because `null` alone would not mark a position once that version was replaced. For the same reason, a
 * version with a tie-breaker is marked by its position.
 */
function markerOf(row: VersionRow): string {
  if (row.sequence !== undefined) return `at-${positionOf(row).toString('hex')}`;
  return row.versionId === NULL_VERSION ? nullVersionMarker(row.mtimeMs) : row.versionId;
}

/**
 * Returns the row key after which the page starts.
 * @throws BackendError InvalidArgument when the marker can't be a version ID
 */
async function startOf(
  context: EngineContext,
  request: ListVersionsRequest,
): Promise<Uint8Array | undefined> {
  const { bucket, prefix, delimiter, keyMarker, versionIdMarker } = request;
  if (keyMarker === undefined || versionIdMarker === undefined) {
    return orderedStartAfter(bucket, { prefix, delimiter, marker: keyMarker });
  }
  const { row } = await readBucket(context, request);
  if (keyMarker !== '') await sourceOf(context, row)?.admit(row, { ...request, key: keyMarker });
  if (/^at-[0-9a-f]{36}$/.test(versionIdMarker)) {
    return positionKey(bucket, { key: keyMarker, position: Buffer.from(versionIdMarker.slice(3), 'hex') });
  }
  const name = { key: keyMarker, versionId: versionIdMarker };
  const indexed = await context.state.get('versions', versionIdKey(bucket, name));
  if (indexed !== undefined) return indexed;
  const mtimeMs = timeOfVersionId(versionIdMarker);
  if (mtimeMs !== undefined) return versionKey(bucket, { key: keyMarker, mtimeMs });
  checkVersionId(versionIdMarker, { bucket: row, argument: 'version-id-marker' });
  const { version } = await readVersionTarget(context, { ...request, ...name });
  return version?.key ?? versionsOfKey(bucket, keyMarker);
}

export function prefixesOf(bucket: string, prefixes: readonly Uint8Array[]): string[] {
  return prefixes.map((rowKey) => keyOfOrdered(bucket, rowKey));
}

/**
 * Returns the row key after which a listing starts. A marker that is a common prefix skips everything under it; a
 * marker that is a key skips all rows of that key.
 */
export function orderedStartAfter(
  bucket: string,
  listing: {
    readonly prefix: string;
    readonly delimiter: string | undefined;
    readonly marker: string | undefined;
  },
): Uint8Array | undefined {
  const { prefix, delimiter, marker } = listing;
  if (marker === undefined || marker === '') return undefined;
  if (delimiter !== undefined && delimiter !== '' && marker.startsWith(prefix)) {
    const at = marker.indexOf(delimiter, prefix.length);
    if (at >= 0 && at + delimiter.length === marker.length) return orderedPrefix(bucket, marker);
  }
  return afterAllOf(bucket, marker);
}
