/** Keeps account of what each tier holds, in the batches that change it. */
import { maxRowLocks, type Condition, type Operation } from '../../../s3db/database.ts';
import type { ChangeRows } from '../../object_changes.ts';
import { deleteRow, unchanged } from '../../state/state_rows.ts';
import { commit } from '../commit.ts';
import type { OpenedContent } from './find_content.ts';
import { envelopeBytes } from './remote_content.ts';
import type { EngineContext } from '../context.ts';
import { mintId } from '../ids.ts';
import {
  sumOfUsage,
  tieredVersions,
  tierRemovals,
  tierUsage,
  type TieredVersion,
  type TierUsage,
} from '../rows/tier_rows.ts';

interface TieredContent {
  readonly tier: string;
  readonly contentId: Uint8Array;
}

/** Returns the operation that changes a tier's usage. Each change has its own row, so that writers never conflict. */
export function countUsage(context: EngineContext, tier: string, change: Partial<TierUsage>): Operation {
  return tierUsage(tier).at('+', mintId(context)).put(change);
}

/** Adds all changes to the total. Returns it, with the conditions that it is still exact. */
export async function settleUsage(
  context: EngineContext,
  tier: string,
): Promise<{ readonly usage: TierUsage; readonly conditions: readonly Condition[] }> {
  const rows = tierUsage(tier);
  const { key } = rows;
  for (;;) {
    const settled = await commit(context, async () => {
      const page = await context.state.scan({ table: 'state', prefix: key, limit: maxRowLocks - 1 });
      const total = page.items.find((row) => row.key.length === key.length);
      const deltas = page.items.filter((row) => row !== total);
      const usage = sumOfUsage(page.items.map(({ value }) => rows.decode(value)));
      const put = rows.put(usage);
      return {
        conditions: page.items.map((row) => unchanged(row.key, row.value)),
        operations: deltas.length === 0 ? [] : [put, ...deltas.map((row) => deleteRow(row.key))],
        freesSpace: true,
        result: page.truncated ? undefined : { usage, equals: put.value },
      };
    });
    if (settled === undefined) continue;
    const noDelta: Condition = { table: 'state', prefix: rows.at('+').key, empty: true };
    return { usage: settled.usage, conditions: [unchanged(key, settled.equals), noDelta] };
  }
}

/** Returns the operations that list a version as being in a tier. */
export function enterTier(
  context: EngineContext,
  content: TieredContent,
  version: TieredVersion,
): Operation[] {
  return [
    tieredVersions(content.tier).at(content.contentId).put(version),
    countUsage(context, content.tier, { versions: 1, bytes: version.sizeBytes }),
  ];
}

/** Returns the rows that take a version off a tier's list, if it is on it. */
export async function leaveTier(
  context: EngineContext,
  { tier, contentId }: { readonly tier: string | undefined; readonly contentId: Uint8Array },
): Promise<Required<ChangeRows> & { readonly localClass?: string }> {
  const nothing = { conditions: [], operations: [] };
  if (tier === undefined) return nothing;
  const row = tieredVersions(tier).at(contentId);
  const version = await row.read(context.state);
  if (version === undefined) return nothing;
  const { sizeBytes, localClass } = version;
  return {
    localClass,
    conditions: [{ table: 'state', key: row.key, exists: true }],
    operations: [row.delete(), countUsage(context, tier, { versions: -1, bytes: 0 - sizeBytes })],
  };
}

/**
 * Returns the rows for the batch in which the garbage collector deletes a content row. They only queue the deletion at the
 * remote, so a tier that doesn't answer holds up no other garbage. Content at the source of a migration has no tier.
 */
export async function releaseFromTier(
  context: EngineContext,
  { contentId, row: { tier, remote } }: OpenedContent,
): Promise<Required<ChangeRows>> {
  const { conditions, operations } = await leaveTier(context, { tier, contentId });
  if (tier === undefined || remote?.envelope === undefined) return { conditions, operations };
  const object = { key: remote.key, sizeBytes: envelopeBytes(remote.envelope) };
  return { conditions, operations: [...operations, tierRemovals(tier).at(contentId).put(object)] };
}
