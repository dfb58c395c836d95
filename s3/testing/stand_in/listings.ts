/** Listings in the order of keys. */
import type { Bucket } from './bucket.ts';
import { FilerBucket } from './filer_bucket.ts';
import { listFiles } from './filer_listings.ts';
import { folderOf, listedKey, pageAnswer, readListing, type Entry, type Listing } from './page.ts';
import { compareKeys, refuse, type Call, type StandInAnswer } from './wire.ts';

const markerSuffix = '[minio_cache:v2,return:]';

export function list(bucket: Bucket, { query }: Call): StandInAnswer {
  const listing = readListing(query);
  if (bucket instanceof FilerBucket) return listFiles(bucket, listing);
  const { prefix, maxKeys } = listing;
  const suffix = bucket.has('ownMarkers') ? markerSuffix : '';
  const marker = listing.marker.replace(suffix, '');
  if (bucket.has('ownMarkers') && marker !== '' && !marker.startsWith(prefix))
    return refuse('501 NotImplemented');
  const all = afterMarker(entriesOf(bucket, listing), { ...listing, marker });
  const entries = all.slice(0, maxKeys);
  const isOneKey =
    !listing.isVersions && maxKeys === 1 && all[0]?.key === prefix && bucket.has('takesPrefixForKey');
  const last = entries.length < all.length && !isOneKey ? entries.at(-1) : undefined;
  const nextMarker = last && (listing.isV2 ? last.key : listedKey(bucket, listing, last.key + suffix));
  return pageAnswer(bucket, listing, { entries, nextMarker });
}

function entriesOf(bucket: Bucket, listing: Listing): Entry[] {
  const keys = [...bucket.objects.keys()].filter(
    (key) => key.startsWith(listing.prefix) && !isHidden(bucket, key),
  );
  const entries: Entry[] = [];
  for (const key of keys.sort(compareKeys)) {
    const all = bucket.versions(key);
    const versions = listing.isVersions ? all : all.slice(0, 1).filter(({ body }) => body !== undefined);
    const folder = folderOf(key, listing);
    if (folder === undefined)
      entries.push(...versions.map((version, i) => ({ key, version, isLatest: i === 0 })));
    else if (entries.at(-1)?.key !== folder) entries.push({ key: folder });
  }
  return entries;
}

function isHidden(bucket: Bucket, key: string): boolean {
  return (
    bucket.has('objectHidesFolder') &&
    key.matchAll(/\/./g).some(({ index }) => bucket.objects.has(key.slice(0, index)))
  );
}

function afterMarker(entries: readonly Entry[], { marker, idMarker }: Listing): Entry[] {
  const at = entries.findIndex(({ key, version }) => key === marker && version?.versionId === idMarker);
  if (at >= 0) return entries.slice(at + 1);
  // If the marker's version is gone, its key begins again.
  return entries.filter(({ key }) => compareKeys(key, marker) > 0 || (key === marker && idMarker !== ''));
}
