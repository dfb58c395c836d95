import { given } from '../../../base/given.ts';
import type { Operation } from '../../../s3db/database.ts';
import type { Bucket } from '../../backend.ts';
import {
  isPaired,
  replicationOf,
  routesOf,
  ruleFor,
  rulesOf,
  type Route,
} from '../../replication_configuration.ts';
import { auditHaltedKey } from '../../state/lineage.ts';
import type { EngineContext } from '../context.ts';
import { comparisonRow } from '../rows/comparison_rows.ts';
import {
  backfillRow,
  entryKey,
  identityRow,
  progressRow,
  queueEntries,
  recheckRow,
} from '../rows/replication_rows.ts';
import type { Copy, VersionRow } from '../rows/version_row.ts';
import { headOf, type Target } from './targets.ts';

type Configured = Pick<Bucket, 'name' | 'settings'>;

/** The row of a version, and the queue entries that must be stored in the same batch. */
export interface Queued {
  readonly row: VersionRow;
  readonly operations: readonly Operation[];
}

export function copyOn(route: Route, row: VersionRow): Copy | undefined {
  return row.copies?.find((copy) => copy.remote === route.remote && copy.destination === route.destination);
}

/** Returns whether the version has a copy on the route. The replicas in a paired bucket came from there, so they count. */
export function wasThere(bucket: Configured, route: Route, row: VersionRow): boolean {
  return copyOn(route, row) !== undefined || (isPaired(bucket) && row.replication === 'REPLICA');
}

/** Returns whether the copy has an entry in the queue. */
export function isWaiting(copy: Copy | undefined): boolean {
  return copy !== undefined && copy.status !== 'COMPLETED';
}

/** Returns whether lifecycle rules wait for the copy. They don't if it has arrived, and only a change to it has failed. */
export function holdsBackRules(copy: Copy | undefined): boolean {
  return copy?.status === 'PENDING' || (copy?.status === 'FAILED' && copy.versionId === undefined);
}

/** A restored site may have rules, tags and markers that are long gone, and what it expires is hidden at both sites. */
export async function awaitsPairedSite({ state, pair }: EngineContext, bucket: Configured): Promise<boolean> {
  if (!isPaired(bucket)) return false;
  return (await state.exists('state', auditHaltedKey)) || (await pair.isBehind?.()) === true;
}

/** Returns whether the version is queued, or a running walk over the bucket may still queue it. */
export async function awaitsReplication(
  context: EngineContext,
  { bucket, key }: Target,
  row: VersionRow,
): Promise<boolean> {
  const { state } = context;
  if (await awaitsPairedSite(context, bucket.row)) return true;
  for (const route of routesOf(bucket.row)) {
    const [copy, rule] = [copyOn(route, row), ruleFor(rulesOf(bucket.row, route), { key, row })];
    if (holdsBackRules(copy)) return true;
    const isExisting = rule?.existingObjects === true && row.replication !== 'REPLICA';
    const wasSent = wasThere(bucket.row, route, row);
    if (rule === undefined || (!wasSent && !isExisting)) continue;
    const walk = wasSent ? recheckRow(route) : backfillRow(route);
    if (await state.exists('state', walk.key)) return true;
  }
  return false;
}

/** Returns the row with another state of one copy, and the status that follows. No `status` forgets the copy. */
export function withCopy(
  row: VersionRow,
  change: { route: Route; status: Copy['status'] | undefined; versionId: string | undefined },
): VersionRow {
  const { route, status, versionId } = change;
  const { copies: before = [], replication, ...rest } = row;
  const replaced = copyOn(route, row);
  const copies = before.filter((copy) => copy !== replaced);
  const { remote, destination } = route;
  if (status !== undefined) copies.push({ remote, destination, status, ...given({ versionId }) });
  const worst = (['FAILED', 'PENDING', 'COMPLETED'] as const).find((one) =>
    copies.some((copy) => copy.status === one),
  );
  return {
    ...rest,
    ...(copies.length === 0 ? {} : { copies }),
    ...given({ replication: replication === 'REPLICA' ? replication : worst }),
  };
}

export interface VersionToQueue {
  readonly key: string;
  readonly row: VersionRow;
  /** ID of the copy that only needs the tags and lock. Absent: the whole version is sent. */
  readonly copyId?: string | undefined;
  /** Whether to send it even if the destination has the original from which it was imported. */
  readonly isRepeat?: boolean;
  /** ID of a version at the destination that it may hide. */
  readonly mayCover?: string | undefined;
  readonly isCatchingUp?: boolean;
  readonly wasWaiting?: boolean;
}

/** Queues a version on a route. An entry that it already has stays, with its age, unless the version is repeated. */
export function enqueue(
  context: Pick<EngineContext, 'clock'>,
  version: VersionToQueue & { route: Route },
): Queued {
  const { route, key, row, copyId } = version;
  const copy = copyOn(route, row);
  const isRepeat = copyId === undefined && (version.isRepeat === true || copy?.versionId !== undefined);
  const mayCover = [version.mayCover, isRepeat ? copy?.versionId : undefined].filter(
    (id) => id !== undefined,
  );
  if (isWaiting(copy) && !isRepeat) return { row, operations: [] };
  const put = queueEntries.withKey(entryKey(route, version)).put({
    key,
    versionId: row.versionId,
    sizeBytes: copyId === undefined ? row.sizeBytes : 0,
    queuedMs: Math.floor(context.clock()),
    ...(isRepeat ? { isRepeat } : {}),
    ...(version.isCatchingUp === true ? { isCatchingUp: true } : {}),
    ...(version.wasWaiting === true ? { wasWaiting: true } : {}),
    ...(mayCover.length > 0 ? { mayCover } : {}),
  });
  return { row: withCopy(row, { route, status: 'PENDING', versionId: copyId }), operations: [put] };
}

/** Queues a new version on each route whose rules select it. */
export function queueNew(context: EngineContext, target: Target, row: VersionRow): Queued {
  const { bucket, key } = target;
  const head = headOf(target)?.row;
  let queued: Queued = { row, operations: [] };
  for (const route of routesOf(bucket.row)) {
    if (ruleFor(rulesOf(bucket.row, route), { key, row }) === undefined) continue;
    // The version below may be deleted before this one is sent, and the ID of its copy with it.
    const mayCover = head && copyOn(route, head)?.versionId;
    queued = joined(queued, enqueue(context, { route, key, row: queued.row, mayCover }));
  }
  return queued;
}

/** Queues a version whose tags, lock or ACL have changed. */
export function queueChanged(
  context: EngineContext,
  { bucket, key }: Target,
  { before, row }: { readonly before: VersionRow; readonly row: VersionRow },
): Queued {
  let queued: Queued = { row, operations: [] };
  const isReplica = row.replication === 'REPLICA';
  for (const route of routesOf(bucket.row)) {
    const rules = rulesOf(bucket.row, route);
    const [rule, ruleBefore] = [ruleFor(rules, { key, row }), ruleFor(rules, { key, row: before })];
    const copy = copyOn(route, row);
    // A version that matched before and has no copy is older than the rule.
    const isWanted = isReplica
      ? (rule ?? ruleBefore)?.replicaModifications === true
      : copy !== undefined || (rule !== undefined && ruleBefore === undefined);
    if (!isWanted) continue;
    const copyId = isReplica && copy === undefined ? row.versionId : copy?.versionId;
    queued = joined(queued, enqueue(context, { route, key, row: queued.row, copyId }));
  }
  return queued;
}

/** Returns the operations for a change of the bucket's rules: they end all backoff and start the backfills. */
export function restartRoutes(context: EngineContext, before: Bucket, text: string | undefined): Operation[] {
  const settings: Bucket['settings'] = new Map(text === undefined ? [] : [['replication', text]]);
  const after = { name: before.name, settings };
  const epoch = mintEpoch(context);
  const ended = routesOf(before).flatMap((route) => [
    progressRow(route),
    backfillRow(route),
    ...(rulesOf(after, route).length === 0 ? [identityRow(route), recheckRow(route)] : []),
  ]);
  const begun = routesOf(after).flatMap((route) => {
    const wantsExisting = rulesOf(after, route).some((rule) => rule.existingObjects === true);
    // Versions may have copies from an earlier route, whose names led to another bucket.
    const rechecks = wantsExisting && rulesOf(before, route).length === 0;
    return [
      progressRow(route).put({ epoch }),
      ...(wantsExisting ? [backfillRow(route).put({ epoch })] : []),
      ...(rechecks ? [recheckRow(route).put({ epoch, resendsAll: false })] : []),
    ];
  });
  return [...ended.map((row) => row.delete()), ...begun, ...changeSchedules(context, before, after)];
}

/** Returns the operations that begin and end scheduled comparisons. A route that keeps its schedule keeps the result of its last comparison. */
export function changeSchedules(context: EngineContext, before: Configured, after: Configured): Operation[] {
  const only = (bucket: Configured, other: Configured): Route[] =>
    routesOf(bucket).filter((route) => isCompared(bucket, route) && !isCompared(other, route));
  return [
    ...only(before, after).map((route) => comparisonRow(route).delete()),
    ...only(after, before).map((route) => comparisonRow(route).put({ sinceMs: Math.floor(context.clock()) })),
  ];
}

function isCompared(bucket: Configured, route: Route): boolean {
  return replicationOf(bucket)?.comparison !== undefined && rulesOf(bucket, route).length > 0;
}

export function mintEpoch(context: Pick<EngineContext, 'randomBytes'>): string {
  return Buffer.from(context.randomBytes(8)).toString('hex');
}

function joined(first: Queued, second: Queued): Queued {
  return { row: second.row, operations: [...first.operations, ...second.operations] };
}
