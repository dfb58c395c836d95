import { compareVersions } from '../engine/rows/row_keys.ts';
import type { VersionRow } from '../engine/rows/version_row.ts';
import { someVersions } from '../engine/versions/late_versions.ts';
import { copyOn } from '../engine/versions/replication_queue.ts';
import type { ForeignVersion } from '../requests/foreign.ts';
import type { Transfer } from './upload.ts';

/** Returns what the destination must know of a version's place here, because its rules may have removed the newer ones. */
export async function standingOf({
  context,
  route,
  key,
  row,
  entry,
}: Transfer): Promise<ForeignVersion['standing']> {
  if (row.deleteMarker === true) return undefined;
  const rows = (await someVersions(context, { bucket: route.bucket, key })).map((version) => version.row);
  if (rows[0]?.versionId === row.versionId) return 'current';
  const provesOvertaking = (other: VersionRow): boolean => {
    const order = compareVersions(other, row);
    if (order < 0) return false;
    if (other.isOvertaken === true) return true;
    if (order === 0) return false;
    // The rule may be gone by the time that a paired site is filled, and the object must not come back there.
    if (other.isExpiry === true && entry.isCatchingUp === true) return true;
    const copy = copyOn(route, other);
    if (copy === undefined) return other.replication === 'REPLICA';
    // A marker can have passed a refused version although its answer was lost.
    return copy.versionId !== undefined || (other.deleteMarker === true && row.replication === 'FAILED');
  };
  return [row, ...rows].some(provesOvertaking) ? 'overtaken' : undefined;
}
