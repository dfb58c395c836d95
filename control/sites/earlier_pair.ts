/** Handles the ledgers of an earlier pair when two sites are paired. */
import { pairRow } from '../../backend/engine/paired_buckets.ts';
import { arrayOf, mapOf, text } from '../../backend/state/fields.ts';
import { defineRow } from '../../backend/state/row.ts';
import type { OwnSite } from './own_site.ts';
import type { AnswerOf } from './protocol.ts';

export type Past = AnswerOf<'past'>;

/** More than this many are no exception, and the refusal names only the first anyway. */
const maxRevoked = 10_000;
/** These restrict, so it does no harm if they come back. */
const restrictions = ['disabled', 'boundary'];

/** The revocations of the ledgers that pairings have ended. A backup of the other site may be from before them. */
export const forgottenRow = defineRow({
  key: 'site:forgotten',
  kind: 'revocations of earlier pairs',
  version: 1,
  fields: { facts: arrayOf(mapOf({ name: text, fact: text })) },
});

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
  const forgotten = ((await forgottenRow.read(engine.state))?.facts ?? []).flatMap(
    ({ name, fact }): [string, string][] => {
      const values = found.get(name)?.values;
      // If the present ledger knows the fact, it has been granted again since.
      const isKnown = fact in (views.identities.entries.get(name)?.entry ?? {});
      return values === undefined || values[fact] !== undefined || isKnown ? [] : [[name, fact]];
    },
  );
  return { hasEnded, revoked: revoked.slice(0, maxRevoked), forgotten };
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
export async function forgetPast(site: OwnSite, signal: AbortSignal): Promise<void> {
  const { revoked, forgotten = [] } = await readPast(site);
  const facts = [...revoked, ...forgotten].slice(0, maxRevoked).map(([name, fact]) => ({ name, fact }));
  if (facts.length > 0) await forgottenRow.write(site.engine.state, { facts });
  for (const one of Object.values(site.shared)) {
    await one.ledger.clear();
    await one.scan({ agreedMs: 0, signal });
  }
}
