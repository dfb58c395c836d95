import { given } from '../../base/given.ts';
import type { Proposal } from '../engine/commit.ts';
import { commitMany } from '../engine/commit_many.ts';
import type { EngineContext } from '../engine/context.ts';
import { checked, queueEntries, entryKey, identityRow } from '../engine/rows/replication_rows.ts';
import type { Copy } from '../engine/rows/version_row.ts';
import { sharedAcl } from '../engine/versions/acl_writes.ts';
import { hasSameChanges } from '../engine/versions/attributes.ts';
import { copyOn, isWaiting, withCopy } from '../engine/versions/replication_queue.ts';
import type { ObjectChange } from '../object_changes.ts';
import { isPaired, ruleFor, rulesOf, type Route } from '../replication_configuration.ts';
import { isAbsenceCertain, type Row } from '../state/state_rows.ts';
import { proposeWithdrawal } from './follow_deletion.ts';
import { findLocal, noChange, rewrite, type LocalVersion } from './local_versions.ts';
import type { Result } from './attempt_result.ts';
import { isDeletion, proposeDeletionResult } from './send_deletion.ts';

/** Returns the version that waits for a queue entry, or undefined if it was deleted. */
export async function versionOfEntry(
  context: EngineContext,
  route: Route,
  stored: Row,
): Promise<LocalVersion | undefined> {
  const { key, versionId } = queueEntries.decode(stored.value);
  const local = await findLocal(context, { bucket: route.bucket, key, versionId });
  if (local === undefined) return undefined;
  const { row } = local.version;
  // A `null` version may have been replaced by another.
  const isSame = Buffer.compare(entryKey(route, { key, row }), stored.key) === 0;
  return isSame && isWaiting(copyOn(route, row)) ? local : undefined;
}

/** Returns whether the rules still ask for a queued version. An existing copy is kept up to date while its route exists. */
export function isWanted(route: Route, { bucket, key, version: { row } }: LocalVersion): boolean {
  const rules = rulesOf(bucket.row, route);
  const hasCopy = copyOn(route, row)?.versionId !== undefined;
  return hasCopy ? rules.length > 0 : ruleFor(rules, { key, row }) !== undefined;
}

/** Commits the results of a route's attempts in shared batches. */
export class Results {
  readonly #context: EngineContext;
  readonly #route: Route;
  #open:
    { readonly results: Result[]; readonly outcomes: Promise<PromiseSettledResult<undefined>[]> } | undefined;

  constructor(context: EngineContext, route: Route) {
    this.#context = context;
    this.#route = route;
  }

  /** @param lingerMs time for which a new batch waits for more results */
  async commit(result: Result, lingerMs: number): Promise<void> {
    this.#open ??= { results: [], outcomes: this.#commitAfter(lingerMs) };
    const at = this.#open.results.push(result) - 1;
    const outcome = (await this.#open.outcomes)[at];
    if (outcome?.status === 'rejected') throw outcome.reason;
  }

  async #commitAfter(lingerMs: number): Promise<PromiseSettledResult<undefined>[]> {
    await this.#context.sleep(lingerMs);
    const changes = (this.#open?.results ?? []).map((result) => ({
      object: queueEntries.decode(result.stored.value).key,
      attempt: (context: EngineContext) => propose(context, this.#route, result),
    }));
    this.#open = undefined;
    return commitMany(this.#context, changes);
  }
}

async function propose(context: EngineContext, route: Route, result: Result): Promise<Proposal<undefined>> {
  const { stored, failure } = result;
  const entry = queueEntries.decode(stored.value);
  if (isDeletion(entry)) return proposeDeletionResult(context, route, { ...result, entry });
  const place = queueEntries.withKey(stored.key);
  const [value, local, identity] = await Promise.all([
    context.state.get('state', place.key),
    versionOfEntry(context, route, stored),
    result.sent && identityRow(route).find(context.state),
  ]);
  // Another sender has taken over.
  if (value === undefined || Buffer.compare(value, stored.value) !== 0) return noChange;
  const conditions = [place.unchanged({ bytes: value })];
  const removal = place.delete();
  if (local === undefined) {
    if (!(await isAbsenceCertain(context.state))) return noChange;
    return { conditions, operations: [removal], freesSpace: true, result: undefined };
  }
  if (result.checkedRestoreMs !== undefined)
    return {
      conditions,
      operations: [place.put(checked(entry, result.checkedRestoreMs))],
      freesSpace: true,
      result: undefined,
    };
  if (result.unwanted !== undefined) {
    // A client has made it current meanwhile.
    if (local.version.row.uncoveredMs !== result.unwanted.uncoveredMs) return noChange;
    const change = await proposeWithdrawal(context, route, local);
    return {
      ...change,
      conditions: [...conditions, ...change.conditions],
      operations: [removal, ...change.operations],
      freesSpace: true,
    };
  }
  if (result.sent !== undefined) {
    if (identity?.row.generation !== result.generation)
      throw new Error('the destination changed while a version was on its way');
    conditions.push(identityRow(route).unchanged(identity));
  }
  const before = copyOn(route, local.version.row);
  const status = statusAfter(route, { local, result });
  const row = withCopy(isPaired(local.bucket.row) ? sharedAcl(local.version.row) : local.version.row, {
    route,
    status,
    versionId: result.sent?.copyId ?? before?.versionId,
  });
  const { key, versionId, queuedMs } = entry;
  const left =
    result.sent === undefined
      ? { ...entry, ...given({ failure }) }
      : { key, versionId, queuedMs, sizeBytes: 0 };
  const change = rewrite(local, {
    row,
    operations: [isWaiting(copyOn(route, row)) ? place.put(left) : removal],
  });
  const isNews =
    status === 'FAILED' ? before?.status !== status : status === 'COMPLETED' && result.sent !== undefined;
  return {
    ...change,
    conditions: [...conditions, ...change.conditions],
    changes: isNews ? [eventOf(context, { local, hasFailed: status === 'FAILED' })] : [],
    // A store with a full disk must still replicate, also because lifecycle rules wait for that.
    freesSpace: true,
  };
}

function statusAfter(
  route: Route,
  { local, result }: { local: LocalVersion; result: Result },
): Copy['status'] | undefined {
  const { row } = local.version;
  const copy = copyOn(route, row);
  if (result.sent !== undefined) {
    // Tags, lock or ACL may have changed while the version was on its way.
    return hasSameChanges(result.sent.row, row) ? 'COMPLETED' : 'PENDING';
  }
  if (!isWanted(route, local))
    return copy?.versionId === undefined || copy.status === 'FAILED' ? undefined : 'COMPLETED';
  return result.failure?.isRefusal === true ? 'FAILED' : copy?.status;
}

function eventOf(
  context: EngineContext,
  { local, hasFailed }: { local: LocalVersion; hasFailed: boolean },
): ObjectChange {
  const { versionId, sizeBytes, etag, deleteMarker } = local.version.row;
  return {
    event: hasFailed ? 'Replication:OperationFailedReplication' : 'Replication:OperationCompletedReplication',
    bucket: local.bucket.row,
    key: local.key,
    versionId,
    ...(deleteMarker === true ? {} : { made: { sizeBytes, etag } }),
    atMs: Math.floor(context.clock()),
    growth: { bytes: 0, versions: 0 },
  };
}
