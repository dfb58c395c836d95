import { ApiError, isDenial, textOf } from './http.ts';
import { headersOf } from './object.ts';
import { decoded, s3Xml, type Entry, type ObjectName, type PageRequest } from './s3.ts';
import type { Session } from './session.ts';
import { readBucket } from '../buckets/summary.ts';

/** `Unknown` means that the person may not read the setting, or that it excludes prefixes. */
export type Versioning = 'Never' | 'Enabled' | 'Suspended' | 'Unknown';

/** ID of a version that was written while versioning was off or suspended. The next such write of its key replaces it. */
export const nullVersion = 'null';

export interface Version {
  readonly key: string;
  readonly versionId: string;
  readonly isLatest: boolean;
  readonly isMarker: boolean;
  readonly sizeBytes: number;
  readonly modified: string;
  readonly etag: string;
}

export interface VersionPage {
  /** Sorted by key, and newest first within a key. */
  readonly versions: readonly Version[];
  readonly folders: readonly string[];
  readonly next: string | undefined;
}

/** A bucket, and the signal that ends the reading of it. */
export interface Reading {
  readonly bucket: string;
  readonly signal: AbortSignal;
}

export async function readVersioning(session: Session, reading: Reading): Promise<Versioning> {
  try {
    const xml = await s3Xml(session, { ...reading, query: { versioning: '' } });
    // With excluded prefixes it depends on the key, so no dialog may promise that nothing is lost.
    if (xml.querySelector('ExcludedPrefixes') !== null) return 'Unknown';
    const status = textOf(xml, 'Status');
    return status === 'Enabled' || status === 'Suspended' ? status : 'Never';
  } catch (error) {
    if (!isDenial(error)) throw error;
  }
  // Whoever has any right in a bucket may learn this from its summary.
  try {
    const { versioning } = await readBucket(session, reading.bucket);
    return versioning === 'Off' ? 'Never' : (versioning ?? 'Unknown');
  } catch (error) {
    if (isDenial(error)) return 'Unknown';
    throw error;
  }
}

/** Throws unless versioning is still on. Work for which a dialog promised that nothing is lost begins with this. */
export async function requireVersioning(session: Session, reading: Reading): Promise<void> {
  if ((await readVersioning(session, reading)) !== 'Enabled')
    throw new Error('Versioning is no longer on, so data could be lost. Close this dialog, and begin again.');
}

export function wouldReplaceVersion(): Error {
  return new Error(
    "Versioning is suspended, or isn't known to be on for this file. This would then destroy the file's version “null”. Turn versioning on first.",
  );
}

/** Throws if writing or deleting a key would destroy a `null` version that isn't its current one. */
export async function protectOldVersion(
  session: Session,
  { versioning, ...object }: ObjectName & Reading & { readonly versioning: Versioning },
): Promise<void> {
  if (versioning === 'Enabled' || versioning === 'Never') return;
  const look = async (version: Pick<ObjectName, 'versionId'>) => {
    try {
      const { 'x-amz-version-id': id = nullVersion } = await headersOf(session, { ...object, ...version });
      return id === nullVersion ? 'null' : 'other';
    } catch (error) {
      // A delete marker gives 405.
      if (error instanceof ApiError && [404, 405].includes(error.status)) return 'absent';
      if (isDenial(error)) return 'denied';
      throw error;
    }
  };
  const current = await look({});
  if (current === 'null') return;
  const old = await look({ versionId: nullVersion });
  // Somebody who may not read versions can still write new keys.
  if (old === 'null' || (old === 'denied' && current === 'other')) throw wouldReplaceVersion();
}

/** Returns the token of the page that begins after a version, or without `versionId` after all versions of the key. */
export function tokenAfter(key: string, versionId = ''): string {
  return `${versionId}/${key}`;
}

export function keyOfToken(token: string): string {
  return token.slice(token.indexOf('/') + 1);
}

/** Returns one page of versions and delete markers. The empty token stands for the first page. */
export async function listVersions(session: Session, request: PageRequest): Promise<VersionPage> {
  const { bucket, prefix, delimiter, token, signal, maxKeys = 1000 } = request;
  const query = {
    versions: '',
    'encoding-type': 'url',
    'max-keys': String(maxKeys),
    'key-marker': keyOfToken(token),
    'version-id-marker': token.split('/', 1).join(),
    prefix,
    delimiter,
  };
  const xml = await s3Xml(session, { bucket, query, signal });
  const nextKey = decoded(textOf(xml, 'NextKeyMarker'));
  return {
    versions: Array.from(xml.querySelectorAll('Version, DeleteMarker'), (row) => ({
      key: decoded(textOf(row, 'Key')),
      versionId: textOf(row, 'VersionId'),
      isLatest: textOf(row, 'IsLatest') === 'true',
      isMarker: row.localName === 'DeleteMarker',
      sizeBytes: Number(textOf(row, 'Size')),
      modified: textOf(row, 'LastModified'),
      etag: textOf(row, 'ETag'),
    })),
    folders: Array.from(xml.querySelectorAll('CommonPrefixes'), (row) => decoded(textOf(row, 'Prefix'))),
    next: nextKey === '' ? undefined : tokenAfter(nextKey, textOf(xml, 'NextVersionIdMarker')),
  };
}

/** Returns one page of the versions of a single key. */
export async function listVersionsOf(
  session: Session,
  request: Omit<PageRequest, 'prefix' | 'delimiter'> & { readonly key: string },
): Promise<VersionPage> {
  const page = await listVersions(session, { ...request, prefix: request.key, delimiter: '' });
  // A key sorts before all keys that begin with it.
  const versions = page.versions.filter(({ key }) => key === request.key);
  return { versions, folders: [], next: versions.length < page.versions.length ? undefined : page.next };
}

/** Yields all versions of objects and of everything in folders, in one pass. */
export async function* versionsIn(
  session: Session,
  { entries, ...reading }: Reading & { readonly entries: readonly Entry[] },
): AsyncGenerator<Version> {
  for (const { key, object } of entries) {
    for (let token: string | undefined = ''; token !== undefined;) {
      const page: VersionPage = await (object === undefined
        ? listVersions(session, { ...reading, token, prefix: key, delimiter: '' })
        : listVersionsOf(session, { ...reading, token, key, maxKeys: 100 }));
      yield* page.versions;
      token = page.next;
    }
  }
}
