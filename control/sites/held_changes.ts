/** Decides which of the other site's changes to identities wait for its versions. `late_rights.ts` says what applies meanwhile. */
import { isDeepStrictEqual } from 'node:util';
import { latestOf, partOf, valuesOf, withoutFact, type Entry, type Values } from './entries.ts';
import type { LedgerView, Stored } from './ledger.ts';
import type { Change, Holding, Wait } from './subject.ts';

/** An entry that the other site has changed. */
export interface Merged extends Stored {
  readonly incoming: Entry;
  /** Date of its latest fact at the other site. */
  readonly latestMs: number;
  /** Present if it must wait: its values until then. `incoming` has only the parts of the facts. */
  readonly partial?: Values;
}

export class HeldChanges {
  readonly #holding: Holding;
  /** Date of the earliest state that is held back. With it, older rights arrive while the subject changes all the time. */
  #awaitedMs: number | undefined;

  constructor(holding: Holding) {
    this.#holding = holding;
  }

  /** Replaces each entry of `merged` that must wait by its part. Returns undefined if there is none. */
  async holdBack(
    view: LedgerView,
    merged: Map<string, Merged>,
    waitAt: (atMs: number) => Promise<Wait | undefined>,
  ): Promise<Wait | undefined> {
    const latestMs = merged
      .values()
      .reduce((most, one) => Math.max(most, one.latestMs, latestOf(one.incoming)), 0);
    const wait = await waitAt(latestMs);
    const awaitedMs = Math.min(this.#awaitedMs ?? latestMs, latestMs);
    this.#awaitedMs = undefined;
    if (wait === undefined) return undefined;
    const isRipe = awaitedMs < latestMs && (await waitAt(awaitedMs)) === undefined;
    this.#awaitedMs = isRipe ? latestMs : awaitedMs;
    const changes = [...merged].map(([name, one]) =>
      this.#changeOf(name, one, isRipe ? awaitedMs : -Infinity),
    );
    const narrowed = await this.#holding.narrow(changes, [
      new Map([...view.entries].map(([name, { entry }]) => [name, valuesOf(entry)])),
      new Map(changes.map(({ name, after }) => [name, after])),
    ]);
    const held = changes.filter(({ name, after }) => !isDeepStrictEqual(narrowed.get(name), after));
    for (const { name } of held) {
      const [whole, partial] = [merged.get(name) as Merged, narrowed.get(name) as Values];
      const parts = Object.entries(whole.incoming).map(
        ([fact, one]) => [fact, partOf(one, partial[fact])] as const,
      );
      merged.set(name, { ...whole, incoming: Object.fromEntries(parts), partial });
    }
    return held.length > 0 ? wait : undefined;
  }

  #changeOf(name: string, { entry, incoming, latestMs }: Merged, ripeMs: number): Change {
    const { ownFact } = this.#holding;
    const dates = { ...incoming, [ownFact]: { atMs: latestMs } };
    return {
      name,
      before: valuesOf(entry),
      after: withoutFact(valuesOf({ ...entry, ...incoming }), ownFact),
      waiting: Object.entries(dates).flatMap(([fact, { atMs }]) => (atMs > ripeMs ? fact : [])),
    };
  }
}
