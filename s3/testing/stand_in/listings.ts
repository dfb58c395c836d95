/** Listings of objects and of versions. */
import type { Bucket, Version } from './bucket.ts';
import { compareKeys, document, encodePath, fields, group, isoTime, type Call, type StandInAnswer } from './wire.ts';

/** Without a version, it is a common prefix. */
interface Entry {
  readonly key: string;
  readonly version?: Version;
}

export function list(bucket: Bucket, { query }: Call): StandInAnswer {
  const isVersions = query.has('versions');
  const entries = afterMarker(entriesOf(bucket, query), query);
  const page = entries.slice(0, Math.min(1000, Number(query.get('max-keys') ?? 1000)));
  const last = page.length < entries.length ? page.at(-1) : undefined;
  const encoding = query.get('encoding-type') ?? undefined;
  const encode = encoding === undefined ? String : encodePath;
  let xml = fields({ Name: bucket.name, EncodingType: encoding, IsTruncated: last !== undefined });
  if (last !== undefined) {
    if (isVersions) xml += fields({ NextKeyMarker: encode(last.key), NextVersionIdMarker: last.version?.versionId });
    else xml += fields(query.has('list-type') ? { NextContinuationToken: last.key } : { NextMarker: encode(last.key) });
  }
  for (const { key, version } of page) {
    if (version === undefined) {
      xml += group('CommonPrefixes', { Prefix: encode(key) });
      continue;
    }
    const { body, versionId } = version;
    const name = body === undefined ? 'DeleteMarker' : 'Version';
    xml += group(isVersions ? name : 'Contents', {
      Key: encode(key),
      LastModified: isoTime(version.timeMs, bucket.has('listsWholeSeconds') ? 1000 : 1),
      ...(isVersions && { VersionId: versionId, IsLatest: isListedAsLatest(bucket, key, version) }),
      ...(body && { ETag: version.etag, Size: body.length, StorageClass: 'STANDARD' }),
    });
  }
  return document(isVersions ? 'ListVersionsResult' : 'ListBucketResult', xml);
}

function isListedAsLatest(bucket: Bucket, key: string, version: Version): boolean {
  return version === bucket.find(key) || (version.versionId === 'null' && bucket.has('nullStaysLatest'));
}

function entriesOf(bucket: Bucket, query: URLSearchParams): Entry[] {
  const prefix = query.get('prefix') ?? '';
  const delimiter = query.get('delimiter') ?? '';
  const keys = [...bucket.objects.keys()].filter((key) => key.startsWith(prefix)).sort(compareKeys);
  const entries: Entry[] = [];
  for (const key of keys) {
    if (bucket.has('objectHidesFolder') && keys.some((other) => key.startsWith(`${other}/`))) continue;
    const all = bucket.versions(key);
    const versions = query.has('versions') ? all : all.slice(0, 1).filter(({ body }) => body !== undefined);
    const at = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length);
    const folder = key.slice(0, at + delimiter.length);
    if (at < 0) entries.push(...versions.map((version) => ({ key, version })));
    else if (versions.length > 0 && entries.at(-1)?.key !== folder) entries.push({ key: folder });
  }
  return entries;
}

function afterMarker(entries: readonly Entry[], query: URLSearchParams): Entry[] {
  const marker = query.get('key-marker') ?? query.get('marker') ?? query.get('continuation-token') ?? query.get('start-after') ?? '';
  const versionId = query.get('version-id-marker');
  const at = entries.findIndex(({ key, version }) => key === marker && version?.versionId === versionId);
  return at < 0 ? entries.filter(({ key }) => compareKeys(key, marker) > 0) : entries.slice(at + 1);
}
