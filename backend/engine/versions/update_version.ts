import { isDeepStrictEqual } from 'node:util';
import type { Bucket, ForeignVersion } from '../../backend.ts';
import { isPaired } from '../../replication_configuration.ts';
import { commit, type Proposal } from '../commit.ts';
import type { EngineContext } from '../context.ts';
import { hasSameChanges, stampChanges } from './attributes.ts';
import { keepDeleted } from './current_version.ts';
import { hasWindow, keep } from './keeping.ts';
import { liftVersion, someVersions } from './late_versions.ts';
import type { NewHead } from './version_change.ts';
import { queueChanged } from './replication_queue.ts';
import { rewriteVersion } from './heads.ts';
import { currentOf, objectOf } from './find_version.ts';
import { checkKey } from '../object_keys.ts';
import { putReceipt } from '../rows/receipt_rows.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { readTarget, readVersionTarget, unchanged, type Target, type TargetName } from './targets.ts';
import { rowUnchanged } from '../read_bucket.ts';
import { versioningOf } from './versioning.ts';

interface VersionUpdate extends TargetName {
  readonly versionId?: string;
  /** Whether another store made the change. It then has its times, and isn't sent back. */
  readonly isReplicated?: boolean;
  /** Whether that store is the other site of the pair. What a third store changes is passed on to that site. */
  readonly isFromSite?: boolean;
  readonly standing?: ForeignVersion['standing'];
  readonly receipt?: ForeignVersion['receipt'];
  /** Returns the changed row. Throws to refuse. Called again if another writer changed the version first. */
  readonly change: (bucket: Bucket, row: VersionRow) => VersionRow;
}

/**
 * Changes the attributes of a version. Its ID, content, time and ETag stay the same. The row of the newest version is
 * stored in two places, which are changed together.
 * @throws BackendError NoSuchKey, NoSuchVersion, MethodNotAllowed, NoSuchBucket, or what `authorize` and `change` throw
 */
export async function updateVersion(
  context: EngineContext,
  request: VersionUpdate,
): Promise<{ readonly versionId?: string }> {
  checkKey(request.key);
  return commit(context, () => proposeUpdate(context, request));
}

export async function proposeUpdate(
  context: EngineContext,
  request: VersionUpdate,
): Promise<Proposal<{ readonly versionId?: string }>> {
  const { versionId } = request;
  const { target, row, conditions } =
    versionId === undefined
      ? await readNewest(context, request)
      : await readNamed(context, { ...request, versionId });
  const bucket = target.bucket.row;
  const changed = request.change(bucket, row);
  const needsTimes =
    request.isReplicated !== true && (row.replication !== undefined || bucket.settings.has('replication'));
  const stamped = needsTimes ? stampChanges(changed, { before: row, nowMs: context.clock() }) : undefined;
  const isNewsToSite = isPaired(bucket) && request.isFromSite !== true && !hasSameChanges(changed, row);
  const toSend = stamped ?? (isNewsToSite ? changed : undefined);
  const queued = toSend && queueChanged(context, target, { before: row, row: toSend });
  const stored = queued?.row ?? changed;
  const change = await applyStanding(context, target, {
    standing: request.standing,
    change: {
      ...rewriteVersion(target, stored),
      row: stored,
      conditions,
      growth: { bytes: 0, versions: 0 },
    },
  });
  const isKept = hasWindow(bucket) && !hasSameTags(row, stored);
  const kept = isKept ? [keep(context, target, { kind: 'retagged', version: row })] : [];
  return {
    conditions: change.conditions,
    // The end of a legal hold or of a retention must be possible, or the version can't be deleted.
    freesSpace: !isDeepStrictEqual(changed.lock, row.lock) && row.lock !== undefined,
    operations: [
      ...change.operations,
      ...(queued?.operations ?? []),
      ...putReceipt(request.receipt),
      ...kept,
    ],
    result: versioningOf(bucket) === 'Never' ? {} : { versionId: row.versionId },
  };
}

export function hasSameTags(a: Pick<VersionRow, 'tags'>, b: Pick<VersionRow, 'tags'>): boolean {
  return isDeepStrictEqual(a.tags ?? new Map(), b.tags ?? new Map());
}

/** Corrects the place of a replica that is already here, by what its sender says of it. */
async function applyStanding(
  context: EngineContext,
  target: Target,
  { standing, change }: { readonly standing: ForeignVersion['standing']; readonly change: NewHead },
): Promise<NewHead> {
  if (change.row.withdrawn !== undefined) return change;
  if (standing === 'overtaken' && change.row.replication === 'REPLICA') {
    const [, below] = await someVersions(context, { bucket: target.bucket.row.name, key: target.key });
    const wasDeleted = below === undefined || below.row.deleteMarker === true;
    return wasDeleted ? keepDeleted(context, target, change) : change;
  }
  // An insertion below the head leaves both traces. Without them, each marker above the version has seen it.
  const mayBeUnseen = change.row.sequence !== undefined && change.head.insertions !== undefined;
  const isLifted = standing === 'current' && (mayBeUnseen || change.row.uncoveredMs !== undefined);
  return isLifted ? liftVersion(context, target, change) : change;
}

async function readNewest(context: EngineContext, request: TargetName) {
  const target = await readTarget(context, request);
  return { target, row: currentOf(target).row, conditions: unchanged(target) };
}

async function readNamed(context: EngineContext, request: TargetName & { readonly versionId: string }) {
  const target = await readVersionTarget(context, request);
  const version = objectOf(target.version, request.versionId);
  const conditions = [...unchanged(target), rowUnchanged('versions', version.key, version)];
  return { target, row: version.row, conditions };
}
