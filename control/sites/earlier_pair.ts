/** Handles the ledgers of an earlier pair when two sites are paired. */
import { pairRow } from '../../backend/engine/paired_buckets.ts';
import { integer } from '../../backend/state/fields.ts';
import { defineRow } from '../../backend/state/row.ts';
import { ControlRefusedError } from '../refused_error.ts';
import type { Values } from './entries.ts';
import type { Stored } from './ledger.ts';
import { digestOf, type OwnSite } from './own_site.ts';
import type { AnswerOf, BodyOf, Holder } from './protocol.ts';

/** It does no harm if these come back. */
const harmless = ['disabled', 'boundary', 'email', 'description'];
/** These decide about access, but of two values neither is the narrower one. */
const unorderedFacts = /^(?:name|path|boundary|external|loginProfile|role|tags\/.*)$/s;
/** Number of names and stamps after which a call is full. */
const textsPerCall = 20_000;

/**
 * Names the pair that the other site has left. A pairing that is cut off may have given that site a new one, so the next attempt
 * would otherwise not know that the ledgers here must be reset.
 */
export const leftPairRow = defineRow({
  key: 'site:left',
  kind: 'pair that the other site has left',
  version: 1,
  fields: { pairedMs: integer },
});

interface Past {
  /** Whether this site has ever been paired, and whether that pair has ended. */
  readonly hasLedger: boolean;
  readonly hasEnded: boolean;
  readonly pairedMs: number | undefined;
}

export async function readPast({ engine, shared }: OwnSite): Promise<Past> {
  const found = await Promise.all(Object.values(shared).map(({ ledger }) => ledger.exists()));
  const hasLedger = found.includes(true);
  const pairedMs = (await pairRow.read(engine.state))?.pairedMs;
  const left = await leftPairRow.read(engine.state);
  return {
    hasLedger,
    hasEnded: hasLedger && (pairedMs === undefined || pairedMs === left?.pairedMs),
    pairedMs,
  };
}

/** Yields all identities of this site and the deleted ones of its ledger, as the other one compares them. */
export async function* pagesOfHolders(site: OwnSite): AsyncGenerator<Holder[]> {
  const page: Holder[] = [];
  let count = 0;
  for (const { holder } of (await readHolders(site)).values()) {
    page.push(holder);
    count += 1 + holder.origin.length + holder.has.length + holder.lost.length + holder.digests.length;
    if (count < textsPerCall) continue;
    yield page.splice(0);
    count = 0;
  }
  if (page.length > 0) yield page;
}

/**
 * Finds the identities to which a pairing might give back what one of the sites has taken. A pair keeps each fact that
 * either site has, unless a ledger remembers its removal.
 */
export async function compareHolders(
  site: OwnSite,
  { holders = [], isNew = false, isSamePairing = false }: BodyOf<'past'>,
): Promise<Pick<AnswerOf<'past'>, 'differing' | 'isApart'>> {
  const found = { differing: [] as string[], isApart: false };
  const own = holders.length === 0 ? undefined : await readHolders(site);
  for (const theirs of holders) {
    const { holder: ours, description } = own?.get(theirs.name) ?? {};
    if (ours === undefined) continue;
    // Otherwise a reset lies between the two ledgers, as after a restore to an earlier pair, and neither knows what was taken.
    const isOneHistory = isSamePairing || ours.origin.some((stamp) => theirs.origin.includes(stamp));
    found.isApart ||= !isOneHistory && ours.origin.length > 0 && theirs.origin.length > 0;
    if ((isOneHistory && !isNew) || ours.has.length === 0 || theirs.has.length === 0) continue;
    const digests = new Map(ours.digests);
    // The operator reads this at the other site.
    const facts = [
      ...regained(ours, theirs, { isOneHistory }).map((fact) => `${fact} is only here`),
      ...regained(theirs, ours, { isOneHistory }).map((fact) => `${fact} is only at the other site`),
      ...theirs.digests.flatMap(([fact, digest]) =>
        (digests.get(fact) ?? digest) === digest ? [] : `${fact} differs`,
      ),
    ];
    if (facts.length > 0) found.differing.push(`${description} (${facts.join(', ')})`);
  }
  return found;
}

/** Returns the facts that one site would get from the other, although it may have removed them. */
function regained(one: Holder, other: Holder, { isOneHistory }: { isOneHistory: boolean }): string[] {
  const [has, lost] = [new Set(one.has), new Set(one.lost)];
  return other.has.filter(
    (fact) => lost.has(fact) || (!isOneHistory && !has.has(fact) && !harmless.includes(fact)),
  );
}

async function readHolders({
  shared,
}: OwnSite): Promise<Map<string, { holder: Holder; description: string }>> {
  const { ledger, subject } = shared.identities;
  const { entries } = await ledger.read();
  const found = await subject.read();
  return new Map(
    [...new Set([...found.keys(), ...entries.keys()])].map((name) => {
      const values = found.has(name) ? found.get(name)?.values : {};
      if (values === undefined)
        throw new ControlRefusedError('OperationAborted', 'a user or a group is being changed; try again');
      const holder = holderOf(name, values, entries.get(name) ?? { entry: {} });
      return [name, { holder, description: subject.describe(name, values) }];
    }),
  );
}

function holderOf(name: string, values: Values, { entry, incoming, awaited = {} }: Stored): Holder {
  const { id } = { ...incoming, ...entry };
  const has = Object.keys(values);
  return {
    name,
    origin: id === undefined ? [] : [id.stamp, ...id.past],
    has,
    lost: Object.keys(entry).filter(
      // What stands in for a waiting change would win against that change.
      (fact) => fact in awaited || (values[fact] === undefined && !harmless.includes(fact)),
    ),
    digests: has.filter((fact) => unorderedFacts.test(fact)).map((fact) => [fact, digestOf(values[fact])]),
  };
}

/** Replaces the ledgers by ones that have only what exists. Whatever is revoked from now on counts for the new pair. */
export async function forgetPast(site: OwnSite, signal: AbortSignal): Promise<void> {
  for (const one of Object.values(site.shared)) {
    await one.ledger.clear();
    await one.scan({ agreedMs: 0, signal });
  }
}
