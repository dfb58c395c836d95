import { given } from '../../base/given.ts';
import { send } from '../engine/commit.ts';
import type { EngineContext } from '../engine/context.ts';
import { findBucket } from '../engine/read_bucket.ts';
import { backfillRow } from '../engine/rows/replication_rows.ts';
import { orderedPrefix, versionsOfKey } from '../engine/rows/row_keys.ts';
import { copyOn } from '../engine/versions/replication_queue.ts';
import { ruleFor, rulesOf, type Route } from '../replication_configuration.ts';
import { scanPages, type Row } from '../state/state_rows.ts';
import { queueVersions, versionsIn } from './local_versions.ts';

const pageRows = 256;

/** Queues the next page of existing versions, and stores the position. Returns whether more pages follow. */
export async function backfillPage(context: EngineContext, route: Route): Promise<boolean> {
  const place = backfillRow(route);
  const stored = await place.find(context.state);
  if (stored === undefined) return false;
  const { epoch, after } = stored.row;
  const { items, next } = await context.state.scan({
    table: 'versions',
    prefix: orderedPrefix(route.bucket, ''),
    limit: pageRows,
    ...given({ startAfter: after }),
  });
  await queueExisting(context, route, items);
  const advance = next === undefined ? place.delete() : place.put({ epoch, after: next });
  const outcome = await send(context, { conditions: [place.unchanged(stored)], operations: [advance] });
  return next !== undefined || outcome !== 'applied';
}

/** Queues the existing versions of one key ahead of the backfill, so that no newer version overtakes them. */
export async function backfillKeyNow(context: EngineContext, route: Route, key: string): Promise<void> {
  if (!(await context.state.exists('state', backfillRow(route).key))) return;
  const prefix = versionsOfKey(route.bucket, key);
  for await (const { items } of scanPages(context.state, { table: 'versions', prefix, limit: pageRows })) {
    await queueExisting(context, route, items);
  }
}

async function queueExisting(context: EngineContext, route: Route, rows: readonly Row[]): Promise<void> {
  const rules = rulesOf((await findBucket(context, route.bucket))?.row, route);
  const versions = versionsIn(route.bucket, rows)
    .filter(({ row }) => row.replication !== 'REPLICA' && copyOn(route, row) === undefined)
    .filter((version) => ruleFor(rules, version)?.existingObjects === true);
  await queueVersions(context, route, versions);
}
