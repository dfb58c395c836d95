/** Tells from the metadata what the checks of a tier have found. */
import { counted } from '../../../base/text/counted.ts';
import { remoteRows } from '../../remotes/remote_rows.ts';
import type { EngineContext } from '../context.ts';
import { tierChecks, tieredVersions, tierOwners, type CheckRow, type TierRow } from '../rows/tier_rows.ts';
import { readIdentity } from './ownership.ts';

/** Providers charge for each read, so passes are rare. The owner's mark shows at once that a whole bucket is gone. */
export const checkIntervalMs = 7 * 24 * 3_600_000;

export interface TierCheck {
  readonly state: 'ok' | 'damaged' | 'unknown';
  readonly isRunning: boolean;
  /** Versions that the running pass has checked, or else the last one. */
  readonly checked: number;
  readonly unreadable: number;
  readonly finishedMs: number | undefined;
  /** Why the running pass doesn't advance. */
  readonly error: string | undefined;
  /** The reason and the next step, unless the state is `ok`. */
  readonly problem?: string;
}

export async function readCheck(context: EngineContext, tier: TierRow): Promise<TierCheck> {
  const { state, clock } = context;
  const { last, running, error } = await stillValid(context, tier, await tierChecks(tier).read(state));
  const unreadable = Math.max(last?.unreadable ?? 0, running?.unreadable ?? 0);
  const checked = (running ?? last)?.checked ?? 0;
  const facts = { isRunning: running !== undefined, checked, unreadable, finishedMs: last?.atMs, error };
  const { items } = await state.scan({ table: 'state', prefix: tieredVersions(tier.name).key, limit: 1 });
  if (items.length === 0) return { ...facts, state: 'ok', unreadable: 0 };
  const command = `'s3d admin tier check ${tier.name}'`;
  if (unreadable > 0) {
    const problem =
      `${counted(unreadable, 'version')} can't be read, such as ${running?.example ?? last?.example}; ` +
      `the log names each; bring their objects back at the remote, then run ${command}`;
    return { ...facts, state: 'damaged', problem };
  }
  const unknown = (problem: string): TierCheck => ({ ...facts, state: 'unknown', problem });
  if (error !== undefined) return unknown(`its content can't be checked: ${error}`);
  if (last === undefined)
    return unknown(`its content has not been checked yet; the job tier-check does that`);
  if (clock() - last.atMs > 2 * checkIntervalMs)
    return unknown("its check is overdue; see the job tier-check in 's3d admin jobs'");
  return { ...facts, state: 'ok' };
}

/**
 * Returns the row without what was found under other conditions. Another endpoint may have other content, and after a
 * restore or a change of the owner, content that this metadata needs may have been deleted.
 */
export async function stillValid(context: EngineContext, tier: TierRow, row?: CheckRow): Promise<CheckRow> {
  const [remote, owner, { halt, decision }] = await Promise.all([
    remoteRows.at(tier.remote).read(context.state),
    tierOwners(tier).read(context.state),
    readIdentity(context),
  ]);
  const isLost = owner?.found === 'other' || owner?.found === 'unmarked';
  const basis = JSON.stringify([remote?.endpoint, halt, decision, owner?.mark.term ?? 0, isLost]);
  return row?.basis === basis ? row : { basis };
}
