/** The judge of the campaign. It knows what clients sent and were told, and nothing of the store. */

/** Value of a key that has no object. Other values are digests of content. */
export const absent = 'absent';

interface State {
  readonly value: string;
  /** Time at which the next state was acknowledged or seen. */
  endMs: number;
}

interface Entry {
  /** The last one is current. */
  states: State[];
  /** Values of writes without an acknowledgement, which may still take effect. */
  readonly open: Set<string>;
  /** Earlier values to which a loss may have set the key back. */
  readonly older: Set<string>;
}

/** Acknowledged writes by key. Calls for one key must not overlap. */
export class Ledger {
  /** Number of keys that were found in an earlier state, as a loss allowed. */
  undone = 0;
  readonly #entries = new Map<string, Entry>();

  get keys(): string[] {
    return [...this.#entries.keys()];
  }

  /** Returns whether the key may have changed after this time. */
  hasChangedSince(key: string, sinceMs: number): boolean {
    const entry = this.#entry(key);
    return entry.open.size > 0 || valuesSince(entry, sinceMs).length > 1;
  }

  /** Notes a write before it is sent. */
  begin(key: string, value: string): void {
    this.#entry(key).open.add(value);
  }

  acknowledge(key: string, value: string, nowMs: number): void {
    const entry = this.#entry(key);
    // Deletions all have one value, so an earlier one without an answer is forgotten here. That only makes the judge stricter.
    entry.open.delete(value);
    advance(entry, value, nowMs);
  }

  /** Judges the answer to a read, and returns the objection if there is one. A right answer binds all later ones. */
  observe(key: string, found: string, nowMs: number): string | undefined {
    const entry = this.#entry(key);
    const current = entry.states.at(-1)?.value;
    if (found === current) {
      entry.older.clear();
    } else if (entry.open.delete(found)) {
      advance(entry, found, nowMs);
    } else if (entry.older.has(found)) {
      this.undone++;
      advance(entry, found, nowMs);
    } else {
      const isOld = entry.states.some(({ value }) => value === found);
      const what = found === absent ? absent : isOld ? `the older ${found}` : `${found}, which nobody wrote`;
      return `${key} is ${what}, but must be ${[...new Set([current, ...entry.open, ...entry.older])].join(' or ')}`;
    }
    return undefined;
  }

  /** Judges the answer of disks that can't know what happened after `sinceMs`, while others do. It binds nothing. */
  observeApart(key: string, found: string, sinceMs: number): string | undefined {
    const entry = this.#entry(key);
    const allowed = [...valuesSince(entry, sinceMs), ...entry.open, ...entry.older];
    return allowed.includes(found) ? undefined : `${key} is ${found}, but must be ${allowed.join(' or ')}`;
  }

  /** Declares that no surviving disk need know of the writes after `sinceMs`. Each key may go back once. */
  allowLossSince(sinceMs: number): void {
    for (const entry of this.#entries.values())
      for (const value of valuesSince(entry, sinceMs)) entry.older.add(value);
  }

  /** Declares that the writes without an answer have ended. Call it when every key has been read since. */
  closeOpenWrites(): void {
    for (const { open } of this.#entries.values()) open.clear();
  }

  #entry(key: string): Entry {
    const entry = this.#entries.get(key) ?? {
      states: [{ value: absent, endMs: Infinity }],
      open: new Set(),
      older: new Set(),
    };
    this.#entries.set(key, entry);
    return entry;
  }
}

function advance(entry: Entry, value: string, nowMs: number): void {
  for (const state of entry.states.slice(-1)) state.endMs = nowMs;
  entry.states.push({ value, endMs: Infinity });
  entry.older.clear();
}

function valuesSince({ states }: Entry, sinceMs: number): string[] {
  return states.filter(({ endMs }) => endMs > sinceMs).map(({ value }) => value);
}
