import { isDenial } from '../../api/http.ts';
import { ifUnchanged } from '../../api/object.ts';
import { inParallel } from '../../api/parallel.ts';
import { s3, type Entry } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import { readBucket } from '../../buckets/summary.ts';
import { copyObject } from '../../transfer/copy.ts';
import type { Progress } from '../../ui/progress.ts';
import {
  nullVersion,
  readVersioning,
  versionsIn,
  wouldReplaceVersion,
  type Version,
} from '../../api/versions.ts';

const batchSize = 100;
/** A key with more delete markers on top is restored by a copy. */
const maxMarkers = 100;

/** The state to return to: one version, a time, or with neither the last content of each deleted file. */
export interface Goal {
  readonly versionId?: string;
  readonly at?: string;
}

interface Restoration {
  readonly latest: Version;
  wanted?: Version;
  /** Delete markers above the wanted version, oldest first. Undefined if other versions are above it too. */
  markers: Version[] | undefined;
  /** Whether another version has the ID `null`. */
  hasNullVersion: boolean;
}

/** Yields the keys whose current state differs from the goal. Keys that didn't exist then are left alone. */
export async function* restorations(
  versions: AsyncIterable<Version> | Iterable<Version>,
  { versionId, at }: Goal,
): AsyncGenerator<Restoration & { readonly wanted: Version }> {
  const isWanted = (version: Version): boolean => {
    if (versionId !== undefined) return version.versionId === versionId;
    return at === undefined ? !version.isMarker : Date.parse(version.modified) <= Date.parse(at);
  };
  const needed = (found: Restoration | undefined) =>
    found?.wanted === undefined || found.wanted.isMarker || found.wanted === found.latest
      ? []
      : [{ ...found, wanted: found.wanted }];
  let key: Restoration | undefined;
  for await (const version of versions) {
    if (version.key !== key?.latest.key) {
      yield* needed(key);
      key = { latest: version, markers: [], hasNullVersion: false };
    }
    if (key.wanted === undefined && isWanted(version)) key.wanted = version;
    else if (version.versionId === nullVersion && !version.isMarker) key.hasNullVersion = true;
    if (key.wanted !== undefined) continue;
    if (version.isMarker && key.markers !== undefined && key.markers.length < maxMarkers)
      key.markers.unshift(version);
    else key.markers = undefined;
  }
  yield* needed(key);
}

/**
 * Makes earlier content current again, and never destroys any. A version that only delete markers hide is uncovered, which
 * takes no space; any other is copied to the top.
 */
export async function restore(
  session: Session,
  request: {
    readonly bucket: string;
    readonly entries: readonly Entry[];
    readonly goal: Goal;
    readonly progress: Progress;
  },
): Promise<void> {
  const { bucket, entries, goal, progress } = request;
  const { signal } = progress;
  const versioning = await readVersioning(session, { bucket, signal });
  const summary = await readBucket(session, bucket).catch((error: unknown) => {
    if (isDenial(error)) return undefined;
    throw error;
  });
  const restoreOne = async (found: Restoration & { readonly wanted: Version }): Promise<void> => {
    const { latest, wanted, hasNullVersion } = found;
    // The removal of a marker isn't replicated, so the file would stay deleted at the destination.
    const markers = summary?.replicated === true ? undefined : found.markers;
    const { key } = wanted;
    try {
      // An upload may have taken the place of a marker with the ID `null`.
      for (const marker of markers ?? [])
        await s3(session, {
          bucket,
          key,
          versionId: marker.versionId,
          method: 'DELETE',
          headers: ifUnchanged(marker),
        });
      if (markers !== undefined) return;
    } catch (error) {
      // Somebody who may not remove markers may still copy.
      if (!isDenial(error)) throw error;
    }
    if (hasNullVersion && versioning !== 'Enabled') throw wouldReplaceVersion();
    await copyObject(session, {
      from: { bucket, key, versionId: wanted.versionId },
      to: { bucket, key },
      headers: latest.isMarker ? { 'if-none-match': '*' } : { 'if-match': latest.etag },
      signal,
    });
  };
  const batch: Parameters<typeof restoreOne>[0][] = [];
  const flush = (): Promise<void> =>
    inParallel(batch.splice(0), (found) => progress.attempt(found.wanted.key, () => restoreOne(found)));
  for await (const found of restorations(versionsIn(session, { bucket, entries, signal }), goal)) {
    if (batch.push(found) === batchSize) await flush();
  }
  await flush();
}
