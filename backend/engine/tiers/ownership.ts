/** Tells from the metadata whether this store owns a tier. tier_marks.ts asks the remote. */
import { auditHaltedKey, lastDecision } from '../../state/lineage.ts';
import type { EngineContext } from '../context.ts';
import { tierOwners, type OwnerRow, type StoreIdentity, type TierRow } from '../rows/tier_rows.ts';

/** Age at which the last renewal of a mark says nothing any more. */
const outdatedMs = 24 * 3_600_000;

const reasons = {
  other: 'another copy of this store has marked the tier, or this metadata is outdated',
  restored: 'the metadata was restored, or did not match the disks',
  copied: "the store's directories were copied or moved",
  unmarked: "the tier's bucket lacks the owner's mark",
};

export interface TierOwnership {
  readonly ownership: 'own' | 'unknown' | keyof typeof reasons;
  /** The reason and the next step, unless this store is the owner. */
  readonly ownershipProblem?: string;
}

export async function readOwnership(context: EngineContext, tier: TierRow): Promise<TierOwnership> {
  const row = await tierOwners(tier).read(context.state);
  const found = changeOf(row, await readIdentity(context)) ?? row?.found ?? 'unknown';
  if (found === 'unreadable')
    return {
      ownership: 'unknown',
      ownershipProblem: "its owner is not known: none of the store's disks answers",
    };
  if (found === 'own' && context.clock() - (row?.renewedMs ?? 0) < outdatedMs) return { ownership: found };
  if (found === 'own' || found === 'unknown') {
    const reason = row?.error ?? "the job tiers has not renewed the mark; see 's3d admin jobs'";
    return { ownership: 'unknown', ownershipProblem: `its owner is not known: ${reason}` };
  }
  return {
    ownership: found,
    ownershipProblem:
      `this store doesn't own it and deletes nothing there, because ${reasons[found]}; ` +
      `if no other store needs its content, run 's3d admin tier take-over ${tier.name}', ` +
      'but never in a drill or a test copy, which could then delete what the original needs',
  };
}

/** `isUnreadable`: the store has directories, but none has answered. */
type PresentIdentity = StoreIdentity & { readonly isUnreadable?: true };

export async function readIdentity({ state, directoryIds }: EngineContext): Promise<PresentIdentity> {
  const directories = await directoryIds?.();
  // `audit resume` ends the halt and changes the decision in one batch. In this order, one of the two is always seen.
  const halt = await state.get('state', auditHaltedKey);
  return {
    halt: halt && Buffer.from(halt).toString(),
    decision: await lastDecision(state),
    directories: directories ?? [],
    ...(directories?.length === 0 && { isUnreadable: true }),
  };
}

/** Returns why this may not be the store that wrote the row. The tier of an earlier release has no row. */
export function changeOf(
  row: OwnerRow | undefined,
  now: PresentIdentity,
): 'restored' | 'copied' | 'unreadable' | undefined {
  const { halt, decision, directories }: StoreIdentity = row?.store ?? { decision: '', directories: [] };
  // A store that took the tier over while deletion was halted keeps it when that halt ends.
  const hasResumed = halt !== undefined && now.halt === undefined;
  if (!hasResumed && (halt !== now.halt || decision !== now.decision)) return 'restored';
  if (now.isUnreadable === true) return 'unreadable';
  const areKnown = directories.length > 0 && now.directories.length > 0;
  return areKnown && !sharesDirectory(row, now) ? 'copied' : undefined;
}

export function sharesDirectory(row: OwnerRow | undefined, now: StoreIdentity): boolean {
  return row?.store.directories.some((id) => now.directories.includes(id)) === true;
}
