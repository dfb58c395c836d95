/** Handles the ledgers of an earlier pair when two sites are paired. */
import { pairRow } from '../../backend/engine/paired_buckets.ts';
import type { OwnSite } from './own_site.ts';
import type { AnswerOf } from './protocol.ts';

export type Past = AnswerOf<'past'>;

/** More than this many are no exception, and the refusal names only the first anyway. */
const maxRevoked = 10_000;
/** These restrict, so it does no harm if they come back. */
const restrictions = ['disabled', 'boundary'];

/** Returns whether this site has left a pair, and what its identities have lost since they were last shared. */
export async function readPast({ engine, shared }: OwnSite): Promise<Past> {
  const views = {
    identities: await shared.identities.ledger.read(),
    buckets: await shared.buckets.ledger.read(),
  };
  const isPaired = await engine.state.exists('state', pairRow.key);
  const hasEnded = !isPaired && Object.values(views).some(({ head }) => head !== undefined);
  const found = await shared.identities.subject.read();
  const revoked = [...views.identities.entries].flatMap(([name, { entry, awaited = {} }]) => {
    const values = found.get(name)?.values;
    const facts = Object.keys(entry).filter(
      // What stands in for a waiting change would win against that change.
      (fact) => fact in awaited || (values?.[fact] === undefined && !restrictions.includes(fact)),
    );
    return values === undefined ? [] : facts.map((fact): [string, string] => [name, fact]);
  });
  return { hasEnded, revoked: revoked.slice(0, maxRevoked) };
}

/**
 * Returns the identities that have something here which the other site has taken from them. A new pair keeps all that either
 * site has, so it would undo that revocation.
 */
export async function stillGranted({ shared }: OwnSite, revoked: Past['revoked']): Promise<string[]> {
  if (revoked.length === 0) return [];
  const { subject } = shared.identities;
  const found = await subject.read();
  return revoked.flatMap(([name, fact]) => {
    const values = found.get(name)?.values;
    return values?.[fact] === undefined ? [] : `${subject.describe(name, values)} (${fact})`;
  });
}

/** Replaces the ledgers by ones that have only what exists. Whatever is revoked from now on counts for the new pair. */
export async function forgetPast({ shared }: OwnSite, signal: AbortSignal): Promise<void> {
  for (const one of Object.values(shared)) {
    await one.ledger.clear();
    await one.scan({ agreedMs: 0, signal });
  }
}
