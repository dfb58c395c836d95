import { given } from '../../base/given.ts';
import type { GlobalState } from '../state/global_state.ts';
import { scanPages, type Row } from '../state/state_rows.ts';
import { objectOfEvent } from './event_json.ts';
import { eventIdOf, queuedEvents } from './queue_rows.ts';

const rowsPerPage = 1000;
/** With this many rows in the window, it reads no further ones. */
const maxRows = 5000;

/** The events of one object that wait in the window, oldest first. Only the first may be sent. */
export interface Chain {
  readonly object: string;
  readonly rows: Row[];
}

/**
 * The beginning of a destination's queue, sorted by objects. It moves on as its rows are deleted. Calls of `read` and
 * `removed` must not overlap, because a read could still return a row that has just been deleted.
 */
export class QueueWindow {
  /** Whether the last read has reached the end of the queue. */
  isAtEnd = false;
  readonly #state: Pick<GlobalState, 'scan'>;
  readonly #prefix: Uint8Array;
  /** Key of the last row that was read. */
  #after: Uint8Array | undefined;
  /** IDs of the rows that were read, and are still in the queue. */
  readonly #known = new Set<string>();
  readonly #chains = new Map<string, Chain>();
  /** Objects with an event that the window has missed. Their further events are left to the next window. */
  readonly #incomplete = new Set<string>();

  constructor(state: Pick<GlobalState, 'scan'>, prefix: Uint8Array) {
    this.#state = state;
    this.#prefix = prefix;
  }

  get size(): number {
    return this.#known.size;
  }

  get isFull(): boolean {
    return this.size >= maxRows;
  }

  /** Reads the next page, and appends its events to their chains. Returns the chains that are new. */
  async read(): Promise<Chain[]> {
    const request = { table: 'state', prefix: this.#prefix, limit: rowsPerPage } as const;
    const page = await this.#state.scan({ ...request, ...given({ startAfter: this.#after }) });
    if (page.items.length > 0) await this.#findMissed();
    if (this.isFull) return [];
    this.isAtEnd = page.next === undefined;
    this.#after = page.items.at(-1)?.key ?? this.#after;
    const added: Chain[] = [];
    for (const row of page.items) {
      this.#known.add(eventIdOf(row.key));
      const object = objectOfRow(row);
      if (this.#incomplete.has(object)) continue;
      const chain = this.#chains.getOrInsert(object, { object, rows: [] });
      if (chain.rows.push(row) === 1) added.push(chain);
    }
    return added;
  }

  /** Takes the first event off a chain. Returns whether the chain goes on. */
  advance(chain: Chain): boolean {
    chain.rows.shift();
    if (chain.rows.length === 0) this.#chains.delete(chain.object);
    return chain.rows.length > 0;
  }

  /** Makes room for as many rows as were deleted from the queue. */
  removed(keys: readonly Uint8Array[]): void {
    for (const key of keys) this.#known.delete(eventIdOf(key));
  }

  /**
   * Finds the events that were committed after their page was read. The next page may have later events of their objects,
   * so this must be read after it.
   */
  async #findMissed(): Promise<void> {
    const after = this.#after;
    if (after === undefined) return;
    // Usually there are none, and the row after the known ones shows that.
    const limit = Math.min(Math.max(this.size + 1, 16), rowsPerPage);
    for await (const { items } of scanPages(this.#state, { table: 'state', prefix: this.#prefix, limit })) {
      for (const row of items) {
        if (Buffer.compare(row.key, after) > 0 || this.isFull) return;
        const id = eventIdOf(row.key);
        if (this.#known.has(id)) continue;
        this.#known.add(id);
        this.#incomplete.add(objectOfRow(row));
      }
    }
  }
}

function objectOfRow({ key, value }: Row): string {
  try {
    return objectOfEvent(queuedEvents.decode(value).body);
  } catch {
    // A damaged row must not stop the queue. Its delivery reports the error.
    return eventIdOf(key);
  }
}
