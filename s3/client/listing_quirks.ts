/** Ways around the listings of stores that differ from S3. */
import {
  RemoteError,
  type RemoteBucket,
  type RemoteHeaders,
  type RemoteListing,
  type RemotePage,
} from '../../backend/remotes/remote.ts';
import { given } from '../../base/given.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';

export const fullPageKeys = 1000;
const headsAtOnce = 8;

/** Returns whether MinIO has refused a prefix that none of its keys can have. */
export function isImpossiblePrefix(prefix: string, error: unknown): boolean {
  const isRefused = error instanceof RemoteError && /^XMinioInvalid(?:Object|Resource)Name$/.test(error.code);
  return isRefused && (/[/\\]\.{1,2}[/\\]|\/\//.test(`/${prefix}`) || prefix.includes('\0'));
}

export function isSeaweedFs(headers: RemoteHeaders): boolean {
  return headers['server']?.startsWith('SeaweedFS') === true;
}

/**
 * Corrects the `null` versions in a page of SeaweedFS. It lists them with an ETag computed from its own chunks, which
 * differs from the real one for empty, large and multipart objects.
 */
export async function withRealEtags(
  page: RemotePage,
  { bucket, request }: { readonly bucket: RemoteBucket; readonly request: RemoteListing },
): Promise<RemotePage> {
  const doubtful = new Set(
    page.versions.filter(({ versionId, deleteMarker }) => versionId === 'null' && !deleteMarker),
  );
  if (doubtful.size === 0) return page;
  const objects = new Map((await bucket.listObjects(request)).versions.map(({ key, etag }) => [key, etag]));
  const versions = await mapConcurrently(page.versions, headsAtOnce, async (version) => {
    const { key, versionId } = version;
    if (!doubtful.has(version) || objects.get(key) === version.etag) return version;
    try {
      // Without the ID, the answer may be about a newer version: SeaweedFS lists `null` as the latest beside it.
      const { etag } = await bucket.head({ key, versionId, signal: request.signal });
      return { ...version, etag };
    } catch (error) {
      // A version that can't be read must not hide the others. Whoever reads it gets the refusal.
      if (error instanceof RemoteError && !error.isTransient) return version;
      throw error;
    }
  });
  return { ...page, versions };
}

/** A change of its lock gives a version of SeaweedFS the present time. Its ID still begins with the first one, inverted. */
export function withCreationTimes(page: RemotePage): RemotePage {
  const versions = page.versions.map((version) => {
    if (!/^[4-7][\da-f]{31}$/.test(version.versionId)) return version;
    const createdNs = 2n ** 63n - 1n - BigInt(`0x${version.versionId.slice(0, 16)}`);
    // It is compared with the listed time of a `null` version, which has whole seconds.
    return { ...version, createdMs: Number(createdNs / 10n ** 9n) * 1000 };
  });
  return { ...page, versions };
}

/**
 * Cuts a full page of SeaweedFS to `maxKeys` entries, and to its first half if it is truncated, because it may lack keys
 * near its end. SeaweedFS fills a page in the order of its directories, where `a-` comes before `a`, and sorts it
 * afterwards. The next page then skips what was left out.
 */
export function reliableStart(page: RemotePage, maxKeys: number): RemotePage {
  const count = page.next === undefined ? maxKeys : Math.min(maxKeys, fullPageKeys / 2);
  const entries = [...page.versions, ...page.prefixes.map((key) => ({ key, versionId: undefined }))];
  const kept = entries.sort((a, b) => Buffer.compare(Buffer.from(a.key), Buffer.from(b.key))).slice(0, count);
  const last = kept.at(-1);
  if (last === undefined || kept.length === entries.length) return page;
  return {
    versions: kept.filter((entry) => entry.versionId !== undefined),
    prefixes: kept.filter((entry) => entry.versionId === undefined).map(({ key }) => key),
    next: { keyMarker: last.key, ...given({ versionIdMarker: last.versionId }) },
  };
}

/**
 * Recognizes a marker of SeaweedFS, which isn't encoded although the keys are. It names the last file or directory of
 * the page, with U+FFFD for characters that XML can't have.
 */
export function unencodedMarker(marker: string, { versions, prefixes }: RemotePage): string | undefined {
  const names = [...versions.slice(-1).flatMap(({ key }) => [key, `${key}.versions`]), ...prefixes.slice(-1)];
  return names.find((name) => name.replace(/[^\t\n\r -\uffff]/g, '\ufffd') === marker);
}
