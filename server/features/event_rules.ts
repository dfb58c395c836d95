/** Finds the rules of buckets whose events are never sent. */
import { unread, type Problem } from '../../admin/cluster/verdict.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import { findBucket } from '../../backend/engine/read_bucket.ts';
import { decodeBucket } from '../../backend/engine/rows/bucket_row.ts';
import { findDestination, notificationRulesOf } from '../../backend/notifications/configuration.ts';
import { unsentEvents } from '../../backend/notifications/minio_rules.ts';
import { scanPages } from '../../backend/state/state_rows.ts';
import { sharedReading } from '../metrics/reading.ts';
import { healthReading } from './feature.ts';

const maxLines = 20;
/** The more rows a search reads, the longer its result is reused. */
const keepMsPerRow = 20;
/** It is public, so it names no bucket. */
const warning = "a bucket's rule asks for events that are not sent; the gateway's log names it";

/**
 * Returns the function that warns of such rules. It logs each of them when it first finds it.
 * @param types type of each destination by its name
 */
export function idleRuleWarnings(
  engine: EngineContext,
  types: ReadonlyMap<string, string>,
): () => Promise<Problem[]> {
  let known: readonly string[] | undefined;
  const update = async (): Promise<number> => {
    const { lines, rows } = await search(engine, types);
    for (const line of lines) if (known?.includes(line) !== true) engine.logger.warn({}, line);
    known = lines;
    return rows;
  };
  const read = sharedReading(update, { ...healthReading, keepMs: (rows) => rows * keepMsPerRow });
  return async () => {
    // The last result holds during a long search. Other checks tell if the metadata can't be read.
    await read();
    if (known === undefined) return [unread('the event rules of buckets')];
    return known.length === 0 ? [] : [warning];
  };
}

async function search(
  engine: EngineContext,
  types: ReadonlyMap<string, string>,
): Promise<{ lines: string[]; rows: number }> {
  const lines: string[] = [];
  let rows = 0;
  for await (const { items } of scanPages(engine.state, {
    table: 'buckets',
    prefix: new Uint8Array(),
    limit: 1000,
  })) {
    rows += items.length;
    for (const { name, settingPlaces } of items.map(({ value }) => decodeBucket(value))) {
      if (!settingPlaces.has('notification') || lines.length >= maxLines) continue;
      const setting = (await findBucket(engine, name))?.row.settings.get('notification');
      for (const rule of notificationRulesOf(setting ?? '[]')) {
        const unsent = [...unsentEvents].filter((event) => rule.events.includes(event));
        if (findDestination(rule, types) === undefined)
          lines.push(
            `bucket ${name} has a rule for ${rule.arn}, which is no destination here; add that, or remove the rule`,
          );
        else if (unsent.length > 0)
          lines.push(
            `bucket ${name} has a rule for ${unsent.join(', ')}, which s3d never sends; change the rule`,
          );
      }
    }
  }
  return { lines: lines.slice(0, maxLines), rows };
}
