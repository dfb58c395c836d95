/**
 * Lets clients read and edit the lifecycle rules that wait for the finish. They stay in the migration's row, so neither a
 * cancellation nor a paired site starts them, and the finish previews what clients have made of them.
 */
import type { Bucket } from '../backend.ts';
import type { HeldRules } from '../engine/migration_source.ts';
import type { GlobalState } from '../state/global_state.ts';
import { migrationOf, migrationRows } from './rows.ts';

export async function readHeldRules(state: GlobalState, bucket: Bucket): Promise<HeldRules | undefined> {
  const place = migrationRows.at(bucket.name);
  const found = await place.find(state);
  if (found?.row.lifecycle === undefined || found.row.id !== migrationOf(bucket)?.id) return undefined;
  return {
    // The bucket can have rules too, from a paired site or from a time when the held ones were not shown.
    settings: new Map([['lifecycle', found.row.lifecycle], ...bucket.settings]),
    unchanged: place.unchanged(found),
    replace: (lifecycle) => place.put({ ...found.row, lifecycle }),
  };
}

export function idleRulesNote(buckets: string): { readonly problem: string; readonly remedy: string } {
  return {
    problem: `the lifecycle rules of ${buckets} delete nothing`,
    remedy: "they begin with 's3d admin migrate finish'",
  };
}
