import { backoffMs } from '../../base/async/backoff.ts';
import { essential } from '../../s3db/database.ts';
import { contentOf } from '../engine/content/find_content.ts';
import type { EngineContext } from '../engine/context.ts';
import type { Admission } from '../engine/other_site.ts';
import { queueEntries, type Failure, type QueueEntry } from '../engine/rows/replication_rows.ts';
import type { ContentRow } from '../engine/rows/content_row.ts';
import type { VersionRow } from '../engine/rows/version_row.ts';
import { copyOn } from '../engine/versions/replication_queue.ts';
import { headOf } from '../engine/versions/targets.ts';
import { KeyRefusedError } from '../content/encryption/errors.ts';
import { ContentMismatchError, ContentMissingError } from '../data_store.ts';
import { RemoteError, type RemoteVersion } from '../remotes/remote.ts';
import { isPaired, ruleFor, rulesOf, type Route } from '../replication_configuration.ts';
import { unchanged, type Row } from '../state/state_rows.ts';
import { ConflictError, type Destination } from './destination.ts';
import type { Result } from './attempt_result.ts';
import { isUnwanted } from './follow_deletion.ts';
import type { LocalVersion } from './local_versions.ts';
import type { Receipts } from './receipts.ts';
import { isReplacedBy, withExposure } from './refused_change.ts';
import { sendToOther } from './send_to_other.ts';
import { sendToS3d } from './send_to_s3d.ts';
import { abortLeftover, type Transfer } from './upload.ts';
import { checkTaken, CustomerKeyError } from './send_ciphertext.ts';

const afterOutage = { firstMs: 500, maxMs: 60_000 };
const afterRefusal = { firstMs: 30_000, maxMs: 900_000 };
const maxMessageLength = 500;

export interface Attempt extends Admission {
  readonly route: Route;
  readonly stored: Row;
  readonly local: LocalVersion;
  /** The destination, or why it refuses all versions. */
  readonly destination: Destination | RemoteError;
  readonly epoch: string;
  readonly signal: AbortSignal;
  readonly receipts: Receipts;
}

/** Returns whether the entry's backoff has ended. */
export function isDue({ failure }: QueueEntry, now: { epoch: string; nowMs: number }): boolean {
  if (failure?.epoch !== now.epoch) return true;
  const pauseMs = backoffMs(failure.attempts - 1, failure.isRefusal ? afterRefusal : afterOutage);
  // A clock that was set back must not prolong the pause.
  return Math.abs(now.nowMs - failure.atMs) >= pauseMs;
}

/** Sends a queued version once. Throws only if the signal aborts. */
export async function attemptToSend(context: EngineContext, attempt: Attempt): Promise<Result> {
  const { route, local, destination, signal } = attempt;
  const {
    key,
    version: { row },
  } = local;
  let { stored } = attempt;
  const remember: Transfer['remember'] = async (fields) => {
    const put = queueEntries.withKey(stored.key).put({ ...queueEntries.decode(stored.value), ...fields });
    await context.state.batch({
      conditions: [unchanged(stored.key, stored.value), essential],
      operations: [put],
    });
    stored = { key: stored.key, value: put.value };
  };
  try {
    const content = await contentToSend(context, row);
    if (destination instanceof RemoteError) throw destination;
    checkTaken(content, destination);
    const rules = rulesOf(local.bucket.row, route);
    const entry = queueEntries.decode(stored.value);
    const transfer: Transfer = {
      ...destination,
      context,
      route,
      key,
      row,
      rules,
      rule: ruleFor(rules, { key, row }),
      isToSite: isPaired(local.bucket.row),
      terms: attempt.terms,
      isProbe: attempt.restoreMs !== undefined && destination.takesNotices,
      receipts: attempt.receipts,
      content,
      entry,
      remember,
      signal,
    };
    await abortLeftover(transfer);
    if (destination.takesNotices && (await isUnwanted(transfer, local))) return { stored, unwanted: row };
    if (!destination.takesNotices && row.withdrawn !== undefined) return { stored, unwanted: row };
    const copyId = await (destination.isS3d ? sendToS3d(transfer) : sendToOther(transfer));
    return { stored, sent: { row, copyId } };
  } catch (caught) {
    signal.throwIfAborted();
    const error = postponedIfExposing(caught, attempt);
    const checkedRestoreMs = restoreCheckedBy(error, attempt);
    if (checkedRestoreMs !== undefined) return { stored, checkedRestoreMs };
    const failed = { ...failureOf(error, attempt), atMs: Math.floor(context.clock()) };
    if (destination instanceof RemoteError || !destination.takesNotices) return { stored, failure: failed };
    if (error instanceof RemoteError && error.code === 'VersionWasDeleted') return { stored, unwanted: row };
    // A conflict over the retention comes after the tags and the ACL have arrived.
    const lacksChange = copyOn(route, row)?.versionId !== undefined && !(error instanceof ConflictError);
    const isAffected = (shown: RemoteVersion): boolean =>
      shown.versionId === row.versionId ? lacksChange : isReplacedBy(row, shown);
    const failure = await withExposure(failed, { remote: destination.remote, key, signal, isAffected });
    if (!isUnreadable(error) || attempt.restoreMs !== undefined) return { stored, failure };
    // A restore brings back versions that were deleted after the backup, and their bytes may be gone by now.
    const probed = await attemptToSend(context, { ...attempt, stored, restoreMs: 0 });
    if (probed.unwanted !== undefined) return probed;
    return { stored, failure: { ...failure, ...(probed.failure !== undefined && { isUndecided: true }) } };
  }
}

/**
 * The other site has made an older version current by its deletion, under its own settings. So the deletion of a newest version
 * is followed only once the settings here are the same.
 */
function postponedIfExposing(error: unknown, { local, terms = [] }: Attempt): unknown {
  const isNewest = headOf(local)?.row.versionId === local.version.row.versionId;
  if (!(error instanceof RemoteError) || error.code !== 'VersionWasDeleted') return error;
  if (!isNewest || new Set(terms).size < 2) return error;
  const message =
    'the other site has deleted it; that applies here once both sites have the same settings for access';
  return new RemoteError(message, { code: 'OperationAborted', isTransient: false });
}

/**
 * Returns the `restoreMs` of a probe if the error says that the other site hasn't deleted the version. A site before 0.20.2
 * doesn't look for the deletion, and its answer counts as an outage.
 */
export function restoreCheckedBy(error: unknown, { restoreMs }: Admission): number | undefined {
  return error instanceof RemoteError && error.code === 'SiteSettingsDiffer' ? restoreMs : undefined;
}

function isUnreadable(error: unknown): boolean {
  return [CustomerKeyError, ContentMismatchError, ContentMissingError].some((kind) => error instanceof kind);
}

export function messageOf(error: unknown): string {
  return (error instanceof Error ? error.message : String(error)).slice(0, maxMessageLength);
}

async function contentToSend(context: EngineContext, row: VersionRow): Promise<ContentRow | undefined> {
  if (row.deleteMarker === true) return undefined;
  const content = await contentOf(context, row.contentId);
  if (content === undefined) throw new Error("the row of the version's content is missing");
  return content.row;
}

export function failureOf(
  error: unknown,
  { stored, destination, epoch }: Pick<Attempt, 'stored' | 'destination' | 'epoch'>,
): Omit<Failure, 'atMs'> {
  const isLeftOut = isUnreadable(error) || error instanceof ConflictError;
  // As an outage, each version under a revoked key would pause the route for all others.
  const isRefusal =
    isLeftOut || error instanceof KeyRefusedError || (error instanceof RemoteError && !error.isTransient);
  // Another s3d puts a late version at its place, so the newer ones needn't wait long for it.
  const mayBeOvertaken = isLeftOut || (isRefusal && 'isS3d' in destination && destination.isS3d);
  const { failure: before, deletion } = queueEntries.decode(stored.value);
  const isPostponed = error instanceof RemoteError && error.code === 'OperationAborted';
  // The other site may have refused a version before it has looked for its deletion. A deletion is open only if it was postponed.
  const isUndecided = isRefusal && !isLeftOut && (deletion === undefined || isPostponed);
  return {
    message: messageOf(error),
    attempts: before?.isRefusal === isRefusal ? before.attempts + 1 : 1,
    epoch,
    isRefusal,
    isPermanent: error instanceof CustomerKeyError,
    blocksKey: !mayBeOvertaken,
    ...(isUndecided && { isUndecided }),
    // It waits for another change of its key, and that may wait for a grant.
    ...(isPostponed && { exposesNothing: true }),
  };
}
