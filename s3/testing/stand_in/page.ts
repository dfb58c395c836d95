/** The request and the answer of a listing. */
import type { Bucket, Version } from './bucket.ts';
import { document, encodePath, fields, group, type StandInAnswer } from './wire.ts';

export interface Listing {
  readonly isVersions: boolean;
  readonly isV2: boolean;
  readonly isEncoded: boolean;
  readonly prefix: string;
  readonly delimiter: string;
  readonly marker: string;
  readonly idMarker: string;
  readonly maxKeys: number;
}

/** Without a version, it is a common prefix. */
export interface Entry {
  readonly key: string;
  readonly version?: Version;
  readonly isLatest?: boolean;
}

export interface Page {
  readonly entries: readonly Entry[];
  /** As it is sent. Undefined on the last page. */
  readonly nextMarker: string | undefined;
}

export function readListing(query: URLSearchParams): Listing {
  const markers = ['key-marker', 'marker', 'continuation-token', 'start-after'].flatMap((name) =>
    query.getAll(name),
  );
  return {
    isVersions: query.has('versions'),
    isV2: query.has('list-type'),
    isEncoded: query.has('encoding-type'),
    prefix: query.get('prefix') ?? '',
    delimiter: query.get('delimiter') ?? '',
    marker: markers[0] ?? '',
    idMarker: query.get('version-id-marker') ?? '',
    maxKeys: Math.min(1000, Number(query.get('max-keys') ?? 1000)),
  };
}

/** Returns the common prefix that stands for a key, if there is one. */
export function folderOf(key: string, { prefix, delimiter }: Listing): string | undefined {
  const at = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length);
  return at < 0 ? undefined : key.slice(0, at + delimiter.length);
}

export function listedKey({ dialect }: Bucket, { isEncoded }: Listing, key: string): string {
  return isEncoded
    ? encodePath(key).replace(/%..|[~/]/g, (sign) => dialect.listingEscapes[sign] ?? sign)
    : key;
}

export function pageAnswer(bucket: Bucket, listing: Listing, { entries, nextMarker }: Page): StandInAnswer {
  const { isVersions, isV2, isEncoded } = listing;
  let xml = fields({
    Name: bucket.name,
    EncodingType: isEncoded ? 'url' : undefined,
    IsTruncated: nextMarker !== undefined,
  });
  if (!isVersions) xml += fields({ [isV2 ? 'NextContinuationToken' : 'NextMarker']: nextMarker });
  else if (nextMarker !== undefined)
    xml += fields({ NextKeyMarker: nextMarker, NextVersionIdMarker: entries.at(-1)?.version?.versionId });
  for (const { key, version, isLatest } of entries) {
    if (version === undefined) {
      xml += group('CommonPrefixes', { Prefix: listedKey(bucket, listing, key) });
      continue;
    }
    const { body, versionId } = version;
    const name = body === undefined ? 'DeleteMarker' : 'Version';
    xml += group(isVersions ? name : 'Contents', {
      Key: listedKey(bucket, listing, key),
      LastModified: bucket.isoTime(version.timeMs),
      ...(isVersions && { VersionId: versionId, IsLatest: isLatest }),
      ...(body && { ETag: version.etag, Size: body.length, StorageClass: 'STANDARD' }),
    });
  }
  return document(isVersions ? 'ListVersionsResult' : 'ListBucketResult', xml);
}
