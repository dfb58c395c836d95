/** An s3d lists whole seconds, so a version that was migrated from it has a rounded time. Its ID still has the exact one. */
import type { ForeignVersion, VersionIdentity } from '../../backend.ts';
import type { EngineContext } from '../context.ts';
import { timeOfVersionId } from '../ids.ts';
import { compareVersions } from '../rows/row_keys.ts';
import { someVersions } from './late_versions.ts';
import { headOf, type Target } from './targets.ts';

/** Gives a replica the time that keeps its order with the versions of its second, if only some of them are rounded. */
export async function placeInSecond(
  context: EngineContext,
  target: Target,
  replica: ForeignVersion,
): Promise<ForeignVersion> {
  const secondMs = secondOf(replica.mtimeMs);
  if (replica.kind !== 'replica' || (headOf(target)?.row.mtimeMs ?? -1) < secondMs) return replica;
  const exactMs = exactTimeOf(replica);
  const others = (await someVersions(context, { bucket: target.bucket.row.name, key: target.key }))
    .map(({ row }) => row)
    .filter((row) => secondOf(row.mtimeMs) === secondMs && row.mtimeMs !== replica.mtimeMs);
  const buried = others.findLast((row) => exactTimeOf(row) > exactMs && compareVersions(row, replica) < 0);
  if (buried !== undefined)
    return { ...replica, mtimeMs: secondMs, sequence: Math.max(0, (buried.sequence ?? 0) - 1) };
  const isBuried = others.some((row) => row.mtimeMs < exactMs && compareVersions(row, replica) > 0);
  return isBuried ? { ...replica, mtimeMs: exactMs } : replica;
}

function exactTimeOf({ versionId, mtimeMs }: VersionIdentity): number {
  const idMs = timeOfVersionId(versionId);
  return idMs !== undefined && secondOf(idMs) === mtimeMs ? idMs : mtimeMs;
}

function secondOf(timeMs: number): number {
  return timeMs - (timeMs % 1000);
}
