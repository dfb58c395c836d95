/** Finds what a deletion removes. Each walk is a single pass, so it ends even if nothing can be deleted. */
import { isDenial, textOf } from '../../api/http.ts';
import { decoded, objectsBelow, s3Xml, type Entry } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import { nullVersion, readVersioning, versionsIn, type Reading, type Version } from '../../api/versions.ts';

export interface Target {
  readonly kind: 'object' | 'old version' | 'delete marker' | 'unfinished upload';
  readonly key: string;
  readonly versionId?: string;
  readonly uploadId?: string;
  readonly sizeBytes: number;
  /** Time of the content that was listed. Without it, whatever the key holds is deleted. */
  readonly modified?: string | undefined;
}

export interface Walking extends Reading {
  /** Receives a sentence for each part of the bucket that the person may not list. */
  readonly gaps: Set<string>;
}

export type Walk = (walking: Walking) => AsyncIterable<Target> | Iterable<Target>;

/** Description of a deletion. It is counted again when another object is passed. */
export interface Plan {
  readonly targets: Walk;
  /** Data that is lost for good. Undefined if the deletion only adds or removes delete markers. */
  readonly lost?: Walk;
  /** Whether the lost data is only an upper bound. */
  readonly isWorstCase?: boolean;
  /** Whether the name is needed only if the count finds something. */
  readonly mayBeHarmless?: boolean;
}

export function targetOf({ key, versionId, sizeBytes, modified, isMarker, isLatest }: Version): Target {
  return {
    kind: isMarker ? 'delete marker' : isLatest ? 'object' : 'old version',
    key,
    versionId,
    sizeBytes,
    modified,
  };
}

/** Returns a text that is the same in two walks, unless the target was written in between. */
export function identityOf({ key, versionId, uploadId, sizeBytes, modified }: Target): string {
  return JSON.stringify([key, versionId, uploadId, sizeBytes, modified]);
}

/** Yields the current objects among the entries and in their folders. */
export async function* objectsIn(
  session: Session,
  { entries, ...reading }: Reading & { readonly entries: readonly Entry[] },
): AsyncGenerator<Target> {
  const found = ({ key, object }: Entry): Target => ({
    kind: 'object',
    key,
    sizeBytes: object?.sizeBytes ?? 0,
    modified: object?.modified,
  });
  for (const entry of entries.filter(({ isDeleted }) => isDeleted !== true)) {
    if (entry.object !== undefined) yield found(entry);
    else
      for await (const inner of objectsBelow(session, { ...reading, prefix: entry.key })) yield found(inner);
  }
}

/** Yields the newest version of each key after its others, so that a stopped deletion makes no old content current. */
export async function* newestLast(
  versions: AsyncIterable<Version> | Iterable<Version>,
): AsyncGenerator<Target> {
  let newest: Version | undefined;
  for await (const version of versions) {
    if (version.key === newest?.key) yield targetOf(version);
    else {
      if (newest !== undefined) yield targetOf(newest);
      newest = version;
    }
  }
  if (newest !== undefined) yield targetOf(newest);
}

/** Yields the versions that delete markers replace while versioning is suspended. */
export async function* replacedByMarkers(
  versions: AsyncIterable<Version> | Iterable<Version>,
): AsyncGenerator<Target> {
  let isLive = false;
  for await (const version of versions) {
    if (version.isLatest) isLive = !version.isMarker;
    if (isLive && version.versionId === nullVersion && !version.isMarker) yield targetOf(version);
  }
}

/** Yields the targets of a walk, and calls `instead` if its listing is denied. */
export async function* unlessDenied(
  targets: AsyncIterable<Target>,
  instead: () => AsyncIterable<Target> | Iterable<Target>,
): AsyncGenerator<Target> {
  try {
    yield* targets;
  } catch (error) {
    if (!isDenial(error)) throw error;
    yield* instead();
  }
}

/** Yields everything that keeps a bucket from being empty. */
export async function* everythingIn(session: Session, { gaps, ...reading }: Walking): AsyncGenerator<Target> {
  const all = { ...reading, entries: [{ key: '' }] };
  const skip = (things: string, action: string): Target[] => {
    gaps.add(`You may not list ${things} (${action}), so they are neither counted nor deleted.`);
    return [];
  };
  const objects = unlessDenied(objectsIn(session, all), () => skip('objects', 's3:ListBucket'));
  const versioning = await readVersioning(session, reading);
  // Naming versions needs further rights, which the user of a bucket without versions may lack.
  if (versioning === 'Never') yield* objects;
  else
    yield* unlessDenied(newestLast(versionsIn(session, all)), () => {
      skip('old versions', 's3:ListBucketVersions');
      return objects;
    });
  yield* unlessDenied(uploadsIn(session, reading), () =>
    skip('unfinished uploads', 's3:ListBucketMultipartUploads'),
  );
}

async function* uploadsIn(session: Session, reading: Reading): AsyncGenerator<Target> {
  let markers = {};
  for (;;) {
    const xml = await s3Xml(session, {
      ...reading,
      query: { uploads: '', 'encoding-type': 'url', ...markers },
    });
    for (const row of xml.querySelectorAll('Upload')) {
      const key = decoded(textOf(row, 'Key'));
      yield { kind: 'unfinished upload', key, uploadId: textOf(row, 'UploadId'), sizeBytes: 0 };
    }
    if (textOf(xml, 'IsTruncated') !== 'true') return;
    markers = {
      'key-marker': decoded(textOf(xml, 'NextKeyMarker')),
      'upload-id-marker': textOf(xml, 'NextUploadIdMarker'),
    };
  }
}
