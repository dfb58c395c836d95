/** Handles the ledgers of an earlier pair when two sites are paired. */
import { pairRow } from '../../backend/engine/paired_buckets.ts';
import { ControlRefusedError } from '../refused_error.ts';
import type { Values } from './entries.ts';
import type { Stored } from './ledger.ts';
import type { OwnSite } from './own_site.ts';
import type { Holder } from './protocol.ts';

/** These restrict, so it does no harm if they come back. */
const restrictions = ['disabled', 'boundary'];
/** Number of names and stamps after which a call is full. */
const textsPerCall = 20_000;

/** Returns whether this site has ever been paired, and whether it has left that pair. */
export async function readPast({
  engine,
  shared,
}: OwnSite): Promise<{ hasLedger: boolean; hasEnded: boolean }> {
  const found = await Promise.all(Object.values(shared).map(({ ledger }) => ledger.exists()));
  const hasLedger = found.includes(true);
  return { hasLedger, hasEnded: hasLedger && !(await engine.state.exists('state', pairRow.key)) };
}

/** Yields all identities of this site, as the other one compares them. */
export async function* pagesOfHolders(site: OwnSite): AsyncGenerator<Holder[]> {
  const page: Holder[] = [];
  let count = 0;
  for (const { holder } of (await readHolders(site)).values()) {
    page.push(holder);
    count += 1 + holder.origin.length + holder.has.length + holder.lost.length;
    if (count < textsPerCall) continue;
    yield page.splice(0);
    count = 0;
  }
  if (page.length > 0) yield page;
}

/**
 * Describes the identities to which a pairing might give back what one of the sites has taken. A pair keeps each fact that
 * either site has, unless a ledger remembers its removal.
 * @param options.isNew whether the pairing resets both ledgers
 */
export async function differingHolders(
  site: OwnSite,
  holders: readonly Holder[],
  { isNew }: { readonly isNew: boolean },
): Promise<string[]> {
  if (holders.length === 0) return [];
  const own = await readHolders(site);
  return holders.flatMap((theirs) => {
    const { holder: ours, description } = own.get(theirs.name) ?? {};
    if (ours === undefined) return [];
    // Otherwise a reset lies between the two ledgers, as after a restore to an earlier pair, and neither knows what was taken.
    const isOneHistory = ours.origin.some((stamp) => theirs.origin.includes(stamp));
    if (isOneHistory && !isNew) return [];
    const regained = (one: Holder, other: Holder): string[] =>
      other.has.filter(
        (fact) =>
          one.lost.includes(fact) ||
          (!isOneHistory && !one.has.includes(fact) && !restrictions.includes(fact)),
      );
    const facts = new Set([...regained(ours, theirs), ...regained(theirs, ours)]);
    return facts.size === 0 ? [] : `${description} (${[...facts].join(', ')})`;
  });
}

async function readHolders({
  shared,
}: OwnSite): Promise<Map<string, { holder: Holder; description: string }>> {
  const { ledger, subject } = shared.identities;
  const { entries } = await ledger.read();
  return new Map(
    [...(await subject.read())].map(([name, existing]) => {
      if (existing === undefined)
        throw new ControlRefusedError('OperationAborted', 'a user or a group is being changed; try again');
      const { values } = existing;
      const holder = holderOf(name, values, entries.get(name) ?? { entry: {} });
      return [name, { holder, description: subject.describe(name, values) }];
    }),
  );
}

function holderOf(name: string, values: Values, { entry, incoming, awaited = {} }: Stored): Holder {
  const { id } = { ...incoming, ...entry };
  return {
    name,
    origin: id === undefined ? [] : [id.stamp, ...id.past],
    has: Object.keys(values),
    lost: Object.keys(entry).filter(
      // What stands in for a waiting change would win against that change.
      (fact) => fact in awaited || (values[fact] === undefined && !restrictions.includes(fact)),
    ),
  };
}

/** Replaces the ledgers by ones that have only what exists. Whatever is revoked from now on counts for the new pair. */
export async function forgetPast(site: OwnSite, signal: AbortSignal): Promise<void> {
  for (const one of Object.values(site.shared)) {
    await one.ledger.clear();
    await one.scan({ agreedMs: 0, signal });
  }
}
