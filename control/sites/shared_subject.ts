import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import {
  changedFacts,
  hasSeen,
  isAbsent,
  isPart,
  latestOf,
  mergedFacts,
  partOf,
  valuesOf,
  wholesOf,
  withoutFact,
  type Entry,
  type Fact,
  type Values,
} from './entries.ts';
import { HeldChanges, type Merged } from './held_changes.ts';
import { digestIfAny, type Ledger, type LedgerView, type Stored } from './ledger.ts';
import type { AnswerOf, OtherSite } from './protocol.ts';
import type { Existing, Subject, Wait } from './subject.ts';

/** A removal is remembered for this long, so that a site that is restored from a backup brings nothing back. */
const keepRemovalsMs = 400 * 86_400_000;
/** A round has all entries of a subject in memory. */
const maxEntries = 100_000;
const namesPerCall = 500;
const entriesPerTurn = 200;

interface Pulled {
  readonly problems: string[];
  /** The facts that both sites had changed. */
  readonly conflicts: string[];
  /** Names of the entries that were refused as a whole. */
  readonly refused: string[];
  /** Whether a change is held back for now. */
  isWaiting: boolean;
}

interface Source {
  readonly other: OtherSite;
  /** Whether its ledger had all of its changes at the start of this round. */
  readonly isCurrent: boolean;
  /** Returns undefined unless a grant with this date must wait. It gets no name if the subject has `holding`. */
  readonly waitOfGrant: (atMs: number, name?: string) => Promise<Wait | undefined>;
}

/** Keeps the ledger of a subject in step with this site, and this site in step with the other one's ledger. */
export class SharedSubject {
  readonly subject: Subject;
  readonly ledger: Ledger;
  readonly #clock: () => number;
  readonly #newStamp: () => string;
  readonly #held: HeldChanges | undefined;
  readonly #ownFact: string | undefined;

  constructor(options: {
    readonly subject: Subject;
    readonly ledger: Ledger;
    readonly clock: () => number;
    readonly newStamp: () => string;
  }) {
    this.subject = options.subject;
    this.ledger = options.ledger;
    this.#clock = options.clock;
    this.#newStamp = options.newStamp;
    const { holding } = options.subject;
    this.#held = holding && new HeldChanges(holding, options.newStamp);
    this.#ownFact = holding?.ownFact;
  }

  /** Returns the digest of all entries, and whether they have every change of this site. */
  async summary(): Promise<{ readonly root: string; readonly isCurrent: boolean }> {
    const { root, mark } = await this.ledger.head();
    return { root, isCurrent: mark === (await this.subject.mark()) };
  }

  /**
   * Enters this site's changes into the ledger.
   * @param agreedMs when the sites were last equal. Only removals from before then can be forgotten.
   */
  async scan({ agreedMs, signal }: { agreedMs: number; signal: AbortSignal }): Promise<LedgerView> {
    const scannedMs = Math.floor(this.#clock());
    const view = await this.ledger.read();
    const mark = await this.subject.mark();
    const found = await this.subject.read();
    const isStill = mark === (await this.subject.mark());
    // What moves during a read can be missed by it, and must not count as deleted.
    const again = isStill ? found : await this.subject.read();
    if (!(await this.ledger.isComplete(signal)))
      throw new Error("the metadata's files are damaged, so nothing is sent to the other site");
    const names = new Set([...view.entries.keys(), ...found.keys()]);
    requireRoom(names.size, this.subject);
    const changes = new Map<string, Stored>();
    let count = 0;
    for (const name of names) {
      if (++count % entriesPerTurn === 0) await setImmediate();
      const now: Existing | undefined = found.has(name) || again.has(name) ? found.get(name) : { values: {} };
      if (now === undefined) continue;
      const stored = view.entries.get(name) ?? { entry: {} };
      const whole = withoutOldRemovals(this.#entryWith(stored, now), agreedMs);
      const entry = this.#hasOwn(now.values) ? whole : withoutFact(whole, this.#ownFact);
      const isSame =
        digestIfAny(name, entry) === digestIfAny(name, stored.entry) && now.createdMs === stored.createdMs;
      if (stored.incoming !== undefined || !isSame)
        changes.set(name, { entry, awaited: wholesOf(entry, stored.awaited), createdMs: now.createdMs });
    }
    await this.ledger.write(view, changes, { mark: isStill ? mark : undefined, scannedMs });
    return view;
  }

  /** Fetches the entries that differ at the other site, merges them, and changes this site accordingly. */
  async pull(view: LedgerView, { other, isCurrent, waitOfGrant }: Source): Promise<Pulled> {
    const { subject } = this;
    const pulled: Pulled = { problems: [], conflicts: [], refused: [], isWaiting: false };
    const merged = new Map<string, Merged>();
    const conflicts = new Map<string, string>();
    const twins = new Map<string, Values>();
    for await (const [name, sent] of this.differing(view, { other })) {
      const stored = view.entries.get(name);
      const { entry = {}, createdMs } = stored ?? {};
      const awaited = wholesOf(entry, stored?.awaited);
      const theirs = withoutOldRemovals(sent, this.#clock(), entry);
      // Their settings are those of a bucket that was deleted here. They count once that site has merged them with the new one's.
      if (isSuccessor(entry, theirs)) continue;
      const living = [entry, theirs].map(valuesOf).filter((values) => !isAbsent(values));
      const facts: string[] = [];
      const news = mergedFacts({ ...entry, ...awaited }, theirs, (conflict) => {
        facts.push(conflict.fact);
        return subject.resolve(conflict, living.length === 1 ? living[0] : undefined);
      });
      const ended = isSuccessor(theirs, entry) ? this.#endedFacts(entry, { theirs, news }) : {};
      facts.push(...Object.keys(ended));
      const incoming = { ...awaited, ...news, ...ended };
      // A setting that the ledger still lacks would later count as made for both buckets.
      if (!isCurrent && isTwin(entry, incoming) && !isRecreation(entry, incoming)) {
        pulled.isWaiting = true;
        continue;
      }
      if (!isAbsent(incoming) || this.#hasOwn(entry))
        merged.set(name, {
          entry,
          incoming,
          awaited,
          createdMs,
          latestMs: latestOf({ ...theirs, ...incoming }),
        });
      if (isTwin(entry, incoming))
        twins.set(
          name,
          valuesOf(Object.fromEntries(Object.entries(incoming).filter(([fact]) => !(fact in entry)))),
        );
      if (facts.length > 0)
        conflicts.set(name, `${subject.describe(name, living[0] ?? {})}: ${facts.join(', ')}`);
    }
    if (merged.size === 0) return pulled;
    const wait = await this.#held?.holdBack(view, merged, waitOfGrant);
    if (wait?.obstacle === undefined) pulled.isWaiting ||= wait !== undefined;
    else pulled.problems.push(`new rights of users and roles wait, because ${wait.obstacle}`);
    const noted = merged
      .entries()
      .map(([name, { latestMs: _, partial: __, ...stored }]) => [name, stored] as const);
    await this.ledger.write(view, new Map(noted));
    const arrivals = [...merged].map(([name, { entry, incoming, partial }]) => ({
      name,
      before: valuesOf(entry),
      after: partial ?? withoutFact(valuesOf({ ...entry, ...incoming }), this.#ownFact),
      isPartial: partial !== undefined,
      recreated: isRecreation(entry, incoming) ? valuesOf(incoming) : undefined,
      twin: twins.get(name),
      waitOfGrant: () => waitOfGrant(latestOf(incoming), name),
    }));
    const refusals = await subject.apply(
      arrivals.filter(
        ({ before, after, recreated, twin }) =>
          (recreated ?? twin) !== undefined || !isDeepStrictEqual(before, after),
      ),
    );
    const applied = new Map<string, Stored>();
    for (const [name, { entry, incoming, awaited, createdMs }] of merged) {
      const refusal = refusals.get(name);
      const taken = Object.entries(incoming).flatMap(([name, fact]): [string, Fact][] => {
        if (refusal === undefined || refusal.facts?.includes(name) === false) return [[name, fact]];
        const { narrowed } = refusal;
        const isKept = narrowed === undefined || isDeepStrictEqual(narrowed[name], entry[name]?.value);
        return isKept ? [] : [[name, partOf(fact, narrowed[name])]];
      });
      const now = { ...entry, ...Object.fromEntries(taken) };
      applied.set(name, { entry: now, awaited: wholesOf(now, awaited), createdMs });
      pulled.isWaiting ||= refusal?.isWaiting === true;
      if (refusal?.problem !== undefined) {
        pulled.problems.push(refusal.problem);
        if ((refusal.facts ?? refusal.narrowed) === undefined) pulled.refused.push(name);
      }
      const conflict = refusal === undefined ? conflicts.get(name) : refusal.conflict;
      if (conflict !== undefined) pulled.conflicts.push(conflict);
    }
    await this.ledger.write(view, applied);
    return pulled;
  }

  /** Gives this fact of all living entries a new stamp that remembers no earlier one. */
  async restamp(factName: string): Promise<void> {
    const view = await this.ledger.read();
    const changes = new Map<string, Stored>();
    for (const [name, stored] of view.entries) {
      const fact = stored.entry[factName];
      if (fact?.value === undefined) continue;
      const entry = { ...stored.entry, [factName]: { ...fact, stamp: this.#newStamp(), past: [] } };
      changes.set(name, { ...stored, entry });
    }
    await this.ledger.write(view, changes);
  }

  /** Returns an entry as the other site gets it. What only stands in for a waiting change must never replace that change there. */
  told({ entry, awaited }: Stored): Entry {
    return withoutFact({ ...entry, ...wholesOf(entry, awaited) }, this.#ownFact);
  }

  /** Names the entries of which this site has only a part, because they wait for versions. */
  async waiting(): Promise<string[]> {
    return [...(await this.ledger.read()).entries]
      .filter(([, { entry, awaited }]) => awaited !== undefined || this.#hasOwn(entry))
      .map(([name, { entry }]) => this.subject.describe(name, valuesOf(entry)));
  }

  /** A setting that only the former bucket has got must not pass to the new one, except for what it restricts. */
  #endedFacts(entry: Entry, { theirs, news }: { readonly theirs: Entry; readonly news: Entry }): Entry {
    const own = Object.entries(entry).filter(([fact, { value }]) => value !== undefined && !(fact in news));
    const values = Object.fromEntries(
      own.map(([fact, { value }]) => [
        fact,
        this.subject.resolve({ fact, earlier: value, later: theirs[fact]?.value }, undefined),
      ]),
    );
    const now = { values, atMs: Math.floor(this.#clock()), newStamp: this.#newStamp };
    return changedFacts(Object.fromEntries(own), now);
  }

  #hasOwn(facts: Values): boolean {
    return this.#ownFact !== undefined && this.#ownFact in facts;
  }

  #entryWith({ entry, incoming = {}, createdMs: knownMs }: Stored, { values, createdMs }: Existing): Entry {
    // A value that this site had before doesn't show that the change was applied, so it is fetched again.
    const arrived = Object.entries(incoming).filter(
      ([name, fact]) =>
        isDeepStrictEqual(fact.value, values[name]) &&
        ((fact.value === undefined && !isPart(fact)) || !isDeepStrictEqual(fact.value, entry[name]?.value)),
    );
    const known = { ...entry, ...Object.fromEntries(arrived) };
    const atMs = Math.floor(this.#clock());
    const wasDeleted = !isAbsent(known) && isAbsent(valuesOf(known));
    const isRecreated = createdMs !== undefined && (wasDeleted || (knownMs ?? createdMs) !== createdMs);
    return { ...known, ...changedFacts(known, { values, atMs, newStamp: this.#newStamp, isRecreated }) };
  }

  /** Yields the other site's entries that aren't the same here. */
  async *differing(
    view: LedgerView,
    { other, isLook }: { other: OtherSite; isLook?: true },
  ): AsyncGenerator<readonly [string, Entry]> {
    const subject = this.subject.name;
    const names: string[] = [];
    let [after, count]: [string | undefined, number] = [undefined, 0];
    do {
      const page: AnswerOf<'index'> = await other.call('index', { subject, after, isLook });
      for (const [name, digest] of page.digests)
        if (digest !== digestIfAny(name, view.entries.get(name)?.entry ?? {})) names.push(name);
      requireRoom((count += page.digests.length), this.subject);
      after = page.next;
    } while (after !== undefined);
    while (names.length > 0) {
      const { entries } = await other.call('entries', {
        subject,
        names: names.slice(0, namesPerCall),
        isLook,
      });
      // An answer has at least one entry, and ends early if they are large.
      for (const entry of entries) yield [names.shift() ?? '', entry];
    }
  }
}

/** Only a creation sets the owner, so another stamp with the same owner is that of another bucket. */
function isTwin({ owner: ours }: Entry, { owner: theirs }: Entry): boolean {
  return ours?.value !== undefined && theirs?.value !== undefined;
}

/** Returns whether a bucket was made after the deletion of the other one. Counts from before a reset of the ledgers don't show that. */
function isSuccessor({ owner }: Entry, { owner: former }: Entry): boolean {
  if (owner?.value === undefined || former === undefined) return false;
  return (owner.recreations ?? 0) > (former.recreations ?? 0) && hasSeen(owner, former);
}

function isRecreation(entry: Entry, incoming: Entry): boolean {
  return Object.entries(entry).some(
    ([name, { value, recreations = 0 }]) =>
      value !== undefined && (incoming[name]?.recreations ?? 0) > recreations,
  );
}

/** @param known facts that stay, because they still have something to remove */
function withoutOldRemovals(entry: Entry, nowMs: number, known: Entry = {}): Entry {
  return Object.fromEntries(
    Object.entries(entry).filter(
      ([fact, { value, atMs }]) => value !== undefined || atMs > nowMs - keepRemovalsMs || fact in known,
    ),
  );
}

function requireRoom(count: number, { name }: Subject): void {
  if (count > maxEntries)
    throw new Error(`a pair can share ${maxEntries} ${name}, including those deleted in the last 400 days`);
}
