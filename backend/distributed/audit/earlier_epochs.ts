import type { GlobalState } from '../../state/global_state.ts';
import { removeUnchanged, scanPages } from '../../state/state_rows.ts';
import { decodeEpochRow, epochPrefix } from '../epochs.ts';

/** The processes that have run in the place of this one, and are known to have ended. */
export interface Predecessors {
  readonly holders: readonly string[];
  /** Time at which this process began. Later epochs with these names are its own. */
  readonly untilMs: number;
}

/**
 * Ends the epochs of the predecessors that began with older members, because those hold up a recode or a drain. Their
 * other epochs expire as usual, so a crash alone doesn't make the audit delete sooner.
 * @returns how many of their epochs are left
 */
export async function endEarlierEpochs(
  state: GlobalState,
  { holders, untilMs, membersVersion }: Predecessors & { readonly membersVersion: number },
): Promise<number> {
  let left = 0;
  for await (const { items } of scanPages(state, { table: 'state', prefix: epochPrefix, limit: 1000 })) {
    for (const item of items) {
      const row = decodeEpochRow(item.value);
      if (!holders.includes(row.holder) || row.startedMs >= untilMs) continue;
      if (row.membersVersion >= membersVersion || !(await removeUnchanged(state, item))) left++;
    }
  }
  return left;
}
