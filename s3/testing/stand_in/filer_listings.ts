/** The listings of SeaweedFS, which walk its directories. */
import type { Version } from './bucket.ts';
import type { FilerBucket } from './filer_bucket.ts';
import { folderOf, pageAnswer, type Entry, type Listing, type Page } from './page.ts';
import { compareKeys, etagOf, noBytes, type StandInAnswer } from './wire.ts';

/** A file `k`, a directory `k/`, or the directory `k.versions`. */
interface Node {
  readonly path: string;
  readonly key: string;
  /** What the listing of versions shows. */
  readonly versions: readonly Version[];
  /** What the listing of objects shows. */
  readonly current: Version | undefined;
  readonly isCommonPrefix?: boolean;
}

export function listFiles(bucket: FilerBucket, asked: Listing): StandInAnswer {
  const prefix = asked.prefix.replace(/\/+/g, '/').replace(/^\//, '');
  const listing = { ...asked, prefix, isEncoded: asked.isEncoded && !asked.isVersions };
  const nodes = new Map<string, Node>();
  for (const node of nodesOf(bucket)) {
    if (!node.path.startsWith(prefix)) continue;
    const key = folderOf(node.key, listing);
    if (key === undefined) nodes.set(node.path, node);
    else nodes.set(key, { path: key, key, versions: [], current: undefined, isCommonPrefix: true });
  }
  const walk = [...nodes.values()].sort((a, b) => comparePaths(a.path, b.path));
  return pageAnswer(
    bucket,
    listing,
    listing.isVersions ? versionsPage(walk, listing) : objectsPage(walk, listing, bucket),
  );
}

function* nodesOf(bucket: FilerBucket): Generator<Node> {
  for (const path of bucket.directories.keys()) {
    const key = `${path}/`;
    const folder = bucket.find(key, 'null');
    // A file `a` that became a directory is listed as the object `a/` if it has a type, and never among the versions.
    const file = bucket.versions(path).find(({ versionId }) => versionId === 'null');
    const current =
      folder ?? (file?.metadata['content-type'] === 'application/octet-stream' ? undefined : file);
    yield { path: key, key, versions: folder ? [{ ...folder, etag: etagOf(noBytes) }] : [], current };
  }
  for (const [key, all] of bucket.objects) {
    const file = all.find(({ versionId }) => versionId === 'null');
    // The file is listed as the latest version, and as an object, whatever `k.versions` holds.
    if (file !== undefined && !key.endsWith('/') && !bucket.isDirectory(key))
      yield { path: key, key, versions: [{ ...file, etag: etagOfChunks(file) }], current: file };
    const versions = all.filter((version) => version !== file);
    const current = bucket.latest.get(key);
    if (versions.length > 0) yield { path: `${key}.versions`, key, versions, current };
  }
}

function etagOfChunks({ body = noBytes, etag, partSizes }: Version): string {
  if (body.length === 0) return '""';
  return partSizes?.length === 1 ? etagOf(body) : etag;
}

/** A directory comes with all that is in it before its next sibling: `a/b`, then `a-`, then `a.versions`. */
function comparePaths(a: string, b: string): number {
  return compareKeys(a.replaceAll('/', '\0'), b.replaceAll('/', '\0'));
}

/** The page is filled in the order of the walk, and sorted afterwards. The next page skips what was left out. */
function versionsPage(walk: readonly Node[], { marker, idMarker, maxKeys }: Listing): Page {
  const idOf = ({ version }: Entry): string => version?.versionId ?? '';
  const found = walk
    .flatMap(({ key, versions, current, isCommonPrefix }): Entry[] =>
      isCommonPrefix === true
        ? [{ key }]
        : versions.map((version) => ({ key, version, isLatest: version.versionId === current?.versionId })),
    )
    .filter((entry) =>
      entry.key === marker ? idMarker !== '' && idOf(entry) > idMarker : compareKeys(entry.key, marker) > 0,
    )
    .slice(0, maxKeys + 1)
    .sort((a, b) => compareKeys(a.key, b.key) || compareKeys(idOf(a), idOf(b)));
  // These keys are never encoded, and XML can't have control characters.
  const entries = found
    .slice(0, maxKeys)
    .map((entry) => ({ ...entry, key: entry.key.replace(/[^\t\n\r -\uffff]/g, '\ufffd') }));
  return { entries, nextMarker: found.length > maxKeys ? entries.at(-1)?.key : undefined };
}

/** The page isn't sorted, and its marker is a path. With suspended versioning, a key can be listed twice. */
function objectsPage(walk: readonly Node[], listing: Listing, bucket: FilerBucket): Page {
  const { marker, maxKeys, isV2 } = listing;
  const entries: Entry[] = [];
  let lastPath = '';
  let nextMarker: string | undefined;
  for (const { path, key, current, isCommonPrefix } of walk) {
    // The marker `a` skips the whole directory `a`.
    if (comparePaths(path, marker) <= 0 || path.startsWith(`${marker}/`)) continue;
    if (entries.length === maxKeys) {
      nextMarker = lastPath;
      break;
    }
    lastPath = path;
    if (isCommonPrefix === true) entries.push({ key });
    if (current?.body === undefined) continue;
    if (bucket.versioning === 'Enabled' && entries.at(-1)?.key === key) entries.pop();
    entries.push({ key, version: current });
  }
  return { entries: entries.filter(({ key }) => isV2 || key !== marker), nextMarker };
}
