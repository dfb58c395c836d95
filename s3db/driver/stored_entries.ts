import type { LogPoint, Position } from '../../wal/append_log.ts';
import type { Entry, LogIndex, Term } from '../raft/types.ts';

/** Entries between two remembered positions. To read an entry, at most so many others are read first. */
const spacing = 64;

/**
 * Knows which entries are on disk and about where, and the term of each. It takes a few bytes for 64 entries, so that a
 * long log can be read again without being in memory.
 */
export class StoredEntries {
  /** Ascending. An entry has the term of the last run that begins at or before it. */
  #terms: { readonly from: LogIndex; readonly term: Term }[] = [];
  /** Ascending, in indexes and in positions. */
  #places: { readonly index: LogIndex; readonly point: LogPoint }[] = [];
  #last: LogIndex = 0;

  /** Records that an entry is durable. Like the entry itself, this replaces all that is known from its index on. */
  added({ index, term }: Entry, { segment, offset }: Position): void {
    if (index <= this.#last) this.#truncate(index);
    else if (index > this.#last + 1) this.clear();
    this.#last = index;
    if (this.#terms.at(-1)?.term !== term) this.#terms.push({ from: index, term });
    const before = this.#places.at(-1);
    // A dropped segment takes its places along, so each segment begins with one.
    if (before === undefined || index - before.index >= spacing || segment !== before.point.segment)
      this.#places.push({ index, point: { segment, offset } });
  }

  clear(): void {
    this.#terms = [];
    this.#places = [];
    this.#last = 0;
  }

  /** Forgets what is only in segments before this one. */
  dropped(firstSegment: number): void {
    this.#places = this.#places.filter(({ point }) => point.segment >= firstSegment);
  }

  /** Returns the term of an entry on disk; undefined if it isn't there. */
  termOf(index: LogIndex): Term | undefined {
    const first = this.#places[0]?.index;
    if (first === undefined || index < first || index > this.#last) return undefined;
    return this.#terms.findLast(({ from }) => from <= index)?.term;
  }

  /** Returns a position from which the entry comes within the next ones. It must be on disk. */
  placeBefore(index: LogIndex): LogPoint | undefined {
    return this.#places.findLast((place) => place.index <= index)?.point;
  }

  #truncate(from: LogIndex): void {
    this.#terms = this.#terms.filter((run) => run.from < from);
    this.#places = this.#places.filter((place) => place.index < from);
  }
}
