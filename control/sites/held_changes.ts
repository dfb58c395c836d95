/** Decides which of the other site's changes to identities wait for its versions. `late_rights.ts` says what applies meanwhile. */
import { isDeepStrictEqual } from 'node:util';
import { partOf, valuesOf, wholesOf, withoutFact, type Entry, type Fact, type Values } from './entries.ts';
import type { LedgerView, Stored } from './ledger.ts';
import type { Change, Holding, Wait } from './subject.ts';

/** An entry that the other site has changed. */
export interface Merged extends Stored {
  readonly incoming: Entry;
  /** Date of its latest shared fact. */
  readonly latestMs: number;
  /** Present if it must wait: its values until then. `incoming` then has the parts, and `awaited` the whole facts. */
  readonly partial?: Values;
}

export class HeldChanges {
  readonly #holding: Holding;
  readonly #newTag: () => string;
  /** Date of the earliest state that is held back. With it, older rights arrive while the subject changes all the time. */
  #awaitedMs: number | undefined;

  constructor(holding: Holding, newTag: () => string) {
    this.#newTag = newTag;
    this.#holding = holding;
  }

  /** Replaces each entry of `merged` that must wait by its part. Returns undefined if there is none. */
  async holdBack(
    view: LedgerView,
    merged: Map<string, Merged>,
    waitAt: (atMs: number) => Promise<Wait | undefined>,
  ): Promise<Wait | undefined> {
    const earlierMs = this.#awaitedMs;
    this.#awaitedMs = undefined;
    // A mere revocation doesn't even wait for the answer.
    let partials = await this.#partials(view, merged, -Infinity);
    const latestMs = merged.values().reduce((most, one) => Math.max(most, one.latestMs), 0);
    const wait = partials.size === 0 ? undefined : await waitAt(latestMs);
    if (wait === undefined) return undefined;
    const awaitedMs = Math.min(earlierMs ?? latestMs, latestMs);
    const older = awaitedMs < latestMs ? await waitAt(awaitedMs) : wait;
    if (older === undefined) partials = await this.#partials(view, merged, awaitedMs);
    this.#awaitedMs = older === undefined ? latestMs : awaitedMs;
    for (const [name, partial] of partials) {
      const whole = merged.get(name) as Merged;
      merged.set(name, {
        ...whole,
        incoming: this.#partsOf(whole, partial),
        awaited: whole.incoming,
        partial,
      });
    }
    return partials.size === 0 ? undefined : (older ?? wait);
  }

  /** Returns the values of the entries that can't have all of their changes, if those after `ripeMs` must wait. */
  async #partials(
    view: LedgerView,
    merged: ReadonlyMap<string, Merged>,
    ripeMs: number,
  ): Promise<Map<string, Values>> {
    const changes = [...merged].map(([name, one]) => this.#changeOf(name, one, ripeMs));
    const narrowed = await this.#holding.narrow(changes, [
      new Map([...view.entries].map(([name, { entry }]) => [name, valuesOf(entry)])),
      new Map(changes.map(({ name, after }) => [name, after])),
    ]);
    for (const { name, after } of changes)
      if (isDeepStrictEqual(narrowed.get(name), after)) narrowed.delete(name);
    return narrowed;
  }

  /** The parts have random tags, so that two sites that wait for the same change don't seem equal. */
  #partsOf({ entry, incoming }: Merged, partial: Values): Entry {
    const known = wholesOf(entry, incoming) ?? {};
    const parts = Object.entries(incoming).map(([name, whole]): [string, Fact] => {
      const [own, part] = [entry[name], partOf(whole, partial[name], this.#newTag())];
      const isKept = part !== whole && name in known && isDeepStrictEqual(own?.value, part.value);
      return [name, isKept ? (own as Fact) : part];
    });
    return Object.fromEntries(parts);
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
