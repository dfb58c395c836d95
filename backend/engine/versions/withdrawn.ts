/**
 * A *withdrawn* version was deleted by a client at the other site of a pair, and is kept here. It lies below all other
 * versions of its key, and is never the newest one. backend/replication/README.md explains why.
 */
import { given } from '../../../base/given.ts';
import type { VersionIdentity } from '../../backend.ts';
import type { EngineContext } from '../context.ts';
import { mintVersionId } from '../ids.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { storedAt } from '../store_time.ts';

/** A withdrawn row has its creation time in two parts: the upper bits as `mtimeMs`, and these lower ones as `sequence`. */
const lowerRange = 2 ** 32;
/** The upper bits of all times are below this. */
const upperRange = 2 ** 16;

/** Returns the creation time that clients see. */
export function createdMs({
  mtimeMs,
  sequence = 0,
  withdrawn,
}: Pick<VersionRow, 'mtimeMs' | 'sequence' | 'withdrawn'>): number {
  return withdrawn === undefined ? mtimeMs : mtimeMs * lowerRange + sequence;
}

/** Returns the row of a version after its withdrawal. It counts as a replica, so no rule sends it anywhere. */
export function withdrawnRow({ clock, state }: EngineContext, row: VersionRow): VersionRow {
  const { copies: _copies, removedAbove: _removed, isOvertaken: _overtaken, sequence, ...kept } = row;
  // With the later of both clocks, a gateway whose clock is behind doesn't shorten the time for which it is kept.
  const atMs = Math.floor(Math.max(clock(), state.timeMs() ?? 0));
  return {
    ...kept,
    mtimeMs: Math.floor(row.mtimeMs / lowerRange),
    sequence: row.mtimeMs % lowerRange,
    replication: 'REPLICA',
    withdrawn: { atMs, ...given({ sequence }) },
  };
}

/** Returns the row of a version whose deletion a client has taken back. A withdrawn one gets its former place. */
export function revivedRow(row: VersionRow, revivedMs: number): VersionRow {
  const { withdrawn, ...kept } = row;
  const place = withdrawn && { mtimeMs: createdMs(row), sequence: withdrawn.sequence ?? 0 };
  return { ...kept, ...place, revivedMs, uncoveredMs: revivedMs };
}

/** Returns the time for a change that must outrank the version's earlier ones, whatever the clocks say. */
export function nextMs({ clock }: EngineContext, { uncoveredMs = 0, revivedMs = 0 }: VersionRow): number {
  return Math.max(Math.floor(clock()), uncoveredMs + 1, revivedMs + 1);
}

/** Returns the delete marker that keeps a withdrawn version from being current. It yields to any version that arrives. */
export function coverOf(context: EngineContext, row: VersionRow, owner: VersionRow['owner']): VersionRow {
  const mtimeMs = Math.floor(context.clock());
  return {
    ...{ bucketId: row.bucketId, contentId: new Uint8Array(0), sizeBytes: 0, etag: '' },
    ...{ owner, storageClass: 'STANDARD', mtimeMs, versionId: mintVersionId(context, mtimeMs) },
    ...storedAt(context, mtimeMs),
    deleteMarker: true,
    ...expiryOf(row),
  };
}

export function isCover({ expired }: VersionRow): boolean {
  return expired?.sequence !== undefined && expired.mtimeMs < upperRange;
}

/** Returns the fields of a marker that no client has made, and that hides this version. */
export function expiryOf({
  versionId,
  mtimeMs,
  sequence,
}: VersionIdentity): Pick<VersionRow, 'isExpiry' | 'expired'> {
  return { isExpiry: true, expired: { versionId, mtimeMs, ...given({ sequence }) } };
}
