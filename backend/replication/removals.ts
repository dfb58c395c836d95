/** Remembers which versions are gone on purpose, so that they count neither as lost nor as yet to come. */
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { given } from '../../base/given.ts';
import { essential } from '../../s3db/database.ts';
import { listedDamage } from '../engine/content/damage_list.ts';
import type { EngineContext } from '../engine/context.ts';
import { findBucket } from '../engine/read_bucket.ts';
import { removalRow, removals, removalSweep } from '../engine/rows/comparison_rows.ts';
import type { ChangeObserver, ChangeRows } from '../object_changes.ts';
import { RemoteError } from '../remotes/remote.ts';
import { isPaired, replicationOf, routesOf } from '../replication_configuration.ts';
import type { Bucket } from '../requests/buckets.ts';
import { removeUnchanged, type Row } from '../state/state_rows.ts';
import { bucketAt, lookAt } from './destination.ts';
import { findLocal } from './local_versions.ts';

/** An upload that began before the deletion may still bring the version to the other site. */
const keptMs = 86_400_000;
const sweepEveryMs = 86_400_000;
const pageRows = 250;
const callsAtOnce = 8;
const noRows: ChangeRows = { operations: [] };

function recordsRemovals(bucket: Bucket): boolean {
  const configuration = replicationOf(bucket);
  return isPaired(bucket) || (configuration?.readThrough ?? configuration?.comparison) !== undefined;
}

/** Returns the observer that adds a record to the batch that removes a version. */
export function removalObserver(ports: Pick<EngineContext, 'state' | 'logger'>): ChangeObserver {
  return ({ event, bucket, key, versionId, atMs, removed }) => {
    if (event !== 'ObjectRemoved:Delete' && event !== 'LifecycleExpiration:Delete') return noRows;
    if (versionId === undefined || !recordsRemovals(bucket)) return noRows;
    const place = removalRow(bucket.id, { key, versionId });
    const removal = {
      bucket: bucket.name,
      key,
      versionId,
      atMs,
      ...given({ etag: removed?.etag, revivedMs: removed?.revivedMs }),
    };
    if (event === 'LifecycleExpiration:Delete')
      return { operations: [place.put({ ...removal, by: 'rule' })] };
    return listedDamage(ports).then((damage) => {
      // `health` advises deleting a damaged version. It is then lost here, and mending must send it again.
      const isDamaged = damage.some(
        (one) => one.bucket === bucket.name && one.key === key && (one.versionId ?? 'null') === versionId,
      );
      return { operations: [isDamaged ? place.delete() : place.put({ ...removal, by: 'client' })] };
    });
  };
}

/** Returns whether there are records of removals, and `sweepPage` has work. */
export async function isSweepDue({ state, clock }: EngineContext): Promise<boolean> {
  const sweep = await removalSweep.read(state);
  if (sweep?.after !== undefined) return true;
  if (sweep !== undefined && Math.abs(clock() - sweep.atMs) < sweepEveryMs) return false;
  return (await state.scan({ table: 'state', prefix: removals.key, limit: 1 })).items.length > 0;
}

/** Drops those of the next page of records of removals that explain nothing any more. Returns whether more pages follow. */
export async function sweepPage(
  context: EngineContext,
  { signal, onError }: { readonly signal: AbortSignal; readonly onError: (error: RemoteError) => void },
): Promise<boolean> {
  const { state } = context;
  const stored = await removalSweep.find(state);
  const { items, next } = await state.scan({
    table: 'state',
    prefix: removals.key,
    limit: pageRows,
    ...given({ startAfter: stored?.row.after }),
  });
  const outage = new AbortController();
  let failure: RemoteError | undefined;
  await mapConcurrently(items, callsAtOnce, async (row) => {
    try {
      if (!(await isNeeded(context, row, AbortSignal.any([signal, outage.signal]))))
        await removeUnchanged(state, row);
    } catch (error) {
      if (!(error instanceof RemoteError) || signal.aborted) throw error;
      // The record stays until the next sweep.
      failure ??= error;
      if (error.isTransient) outage.abort(error);
    }
  });
  if (failure !== undefined) onError(failure);
  // A site that hangs would make each further page wait.
  const after = outage.signal.aborted ? undefined : next;
  const to = { atMs: Math.floor(context.clock()), ...given({ after }) };
  await removalSweep.replace(state, { from: stored, to, conditions: [essential] });
  return after !== undefined;
}

async function isNeeded(context: EngineContext, row: Row, signal: AbortSignal): Promise<boolean> {
  const removal = removals.decode(row.value);
  const bucket = (await findBucket(context, removal.bucket))?.row;
  if (bucket === undefined || Buffer.compare(removalRow(bucket.id, removal).key, row.key) !== 0) return false;
  if (context.clock() - removal.atMs < keptMs) return true;
  if (!recordsRemovals(bucket) || (await findLocal(context, removal)) !== undefined) return false;
  const { key, versionId } = removal;
  for (const route of routesOf(bucket)) {
    const remote = await bucketAt(context, { route, source: bucket });
    if ((await lookAt(remote, { key, versionId, signal })) !== undefined) return true;
  }
  return false;
}
