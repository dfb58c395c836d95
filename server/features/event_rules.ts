/** Finds the rules of buckets whose events are never sent. */
import type { Suggestion } from '../../admin/cluster/api.ts';
import { unread } from '../../admin/cluster/verdict.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import { findBucket } from '../../backend/engine/read_bucket.ts';
import { decodeBucket } from '../../backend/engine/rows/bucket_row.ts';
import { findDestination, notificationRulesOf } from '../../backend/notifications/configuration.ts';
import { unsentEvents } from '../../backend/notifications/minio_rules.ts';
import { scanPages } from '../../backend/state/state_rows.ts';
import { sharedReading } from '../metrics/reading.ts';
import type { EventHealth } from './event_health.ts';
import { healthReading } from './feature.ts';

const maxLines = 20;
/** The more rows a search reads, the longer its result is reused. */
const keepMsPerRow = 20;
/** It is public, so it names no bucket. */
const warning = "a bucket's rule asks for events that are not sent; the gateway's log names it";

interface IdleRules {
  /** Lines about rules whose destination is missing. S3 refuses such a rule, so the operator has removed the destination. */
  readonly orphaned: string[];
  /** Lines about rules for events that s3d never sends. Any owner of a bucket can store one. */
  readonly unsent: string[];
}

/**
 * Returns the warning and the notes about such rules. It logs each rule when it first finds it.
 * @param types type of each destination by its name
 */
export function idleRuleHealth(engine: EngineContext, types: ReadonlyMap<string, string>): EventHealth {
  let known: IdleRules | undefined;
  const update = async (): Promise<number> => {
    const { rows, ...found } = await search(engine, types);
    for (const kind of ['orphaned', 'unsent'] as const)
      for (const line of found[kind]) if (known?.[kind].includes(line) !== true) engine.logger.warn({}, line);
    known = found;
    return rows;
  };
  // The last result holds during a long search. Other checks tell if the metadata can't be read.
  const read = sharedReading(update, { ...healthReading, keepMs: (rows) => rows * keepMsPerRow });
  return {
    async warnings() {
      await read();
      if (known === undefined) return [unread('the event rules of buckets')];
      return known.orphaned.length === 0 ? [] : [warning];
    },
    async notes() {
      await read();
      return (known?.unsent ?? []).map((problem): Suggestion => ({ problem, remedy: 'change the rule' }));
    },
  };
}

async function search(
  engine: EngineContext,
  types: ReadonlyMap<string, string>,
): Promise<IdleRules & { rows: number }> {
  const found: IdleRules = { orphaned: [], unsent: [] };
  const add = (lines: string[], line: string): unknown => lines.length < maxLines && lines.push(line);
  let rows = 0;
  for await (const { items } of scanPages(engine.state, {
    table: 'buckets',
    prefix: new Uint8Array(),
    limit: 1000,
  })) {
    rows += items.length;
    for (const { name, settingPlaces } of items.map(({ value }) => decodeBucket(value))) {
      if (!settingPlaces.has('notification') || found.orphaned.length >= maxLines) continue;
      const setting = (await findBucket(engine, name))?.row.settings.get('notification');
      for (const rule of notificationRulesOf(setting ?? '[]')) {
        const unsent = [...unsentEvents].filter((event) => rule.events.includes(event));
        if (findDestination(rule, types) === undefined)
          add(
            found.orphaned,
            `bucket ${name} has a rule for ${rule.arn}, which is no destination here; add that, or remove the rule`,
          );
        else if (unsent.length > 0)
          add(found.unsent, `bucket ${name} has a rule for ${unsent.join(', ')}, which s3d never sends`);
      }
    }
  }
  return { ...found, rows };
}
