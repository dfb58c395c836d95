/** Ways around the listings of stores that differ from S3. */
import { RemoteError, type RemoteHeaders, type RemotePage } from '../../backend/remotes/remote.ts';
import { given } from '../../base/given.ts';

export const fullPageKeys = 1000;

/** Returns whether MinIO has refused a prefix that none of its keys can have. */
export function isImpossiblePrefix(prefix: string, error: unknown): boolean {
  const isRefused = error instanceof RemoteError && /^XMinioInvalid(?:Object|Resource)Name$/.test(error.code);
  return isRefused && (/[/\\]\.{1,2}[/\\]|\/\//.test(`/${prefix}`) || prefix.includes('\0'));
}

/**
 * Returns whether a truncated page of versions may lack keys near its end. SeaweedFS fills a page in the order of its
 * directories, where `a-` comes before `a`, and sorts it afterwards. The next page then skips what was left out.
 */
export function hasUnreliableEnd(headers: RemoteHeaders): boolean {
  return headers['server']?.startsWith('SeaweedFS') === true;
}

/** Cuts a full page of such a store to `maxKeys` entries, and to its first half if it is truncated. */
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
