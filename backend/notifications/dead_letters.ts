import { given } from '../../base/given.ts';
import { maxRowLocks, type Operation } from '../../s3db/database.ts';
import { BackendError } from '../errors.ts';
import type { GlobalState } from '../state/global_state.ts';
import { deleteRow, tryBatch, type Row } from '../state/state_rows.ts';
import { QueueOrder } from './queue_order.ts';
import {
  deadLetterPrefix,
  deadLetters,
  destinationsUnder,
  eventIdOf,
  queuedEvents,
  type DeadLetterRow,
} from './queue_rows.ts';

/** A resend changes two rows for each event. */
const rowsPerPage = maxRowLocks / 2;

export type DeadLetter = DeadLetterRow & { readonly id: string };

interface Selection {
  readonly destination: string;
  /** ID of the only event to take. */
  readonly id?: string | undefined;
  /** `next` of the page before. */
  readonly cursor?: string | undefined;
}

interface Page<Item> {
  readonly items: readonly Item[];
  /** Undefined on the last page. */
  readonly next: string | undefined;
}

interface DeadLetterPorts {
  readonly state: GlobalState;
  readonly clock: () => number;
  readonly randomBytes: (length: number) => Uint8Array;
}

/**
 * The events that destinations have refused for good, oldest first. Each call works on one page, so a caller that follows
 * `next` comes to an end, even if what it resends is refused again.
 */
export class DeadLetters {
  readonly #state: GlobalState;
  readonly #order: QueueOrder;

  constructor(ports: DeadLetterPorts) {
    this.#state = ports.state;
    this.#order = new QueueOrder(ports);
  }

  /** Returns the names of the destinations that have any, also of removed ones. */
  destinations(): Promise<string[]> {
    return destinationsUnder(this.#state, deadLetters.key);
  }

  async list(selection: Selection): Promise<Page<DeadLetter>> {
    const { items, next } = await this.#read(selection);
    return {
      items: items.map(({ key, value }) => ({ ...deadLetters.decode(value), id: eventIdOf(key) })),
      next,
    };
  }

  /** Puts events at the end of their queue, with their old IDs. */
  resend(selection: Selection): Promise<Page<Row>> {
    return this.#remove(selection, async ({ key, value }) => [
      queuedEvents
        .withKey(await this.#order.nextKey(selection.destination))
        .put({ body: deadLetters.decode(value).body, id: eventIdOf(key) }),
    ]);
  }

  discard(selection: Selection): Promise<Page<Row>> {
    return this.#remove(selection, () => Promise.resolve([]));
  }

  /** @throws BackendError OperationAborted if another call has removed one of the events meanwhile */
  async #remove(selection: Selection, replace: (row: Row) => Promise<Operation[]>): Promise<Page<Row>> {
    const page = await this.#read(selection);
    if (page.items.length === 0) return page;
    const keys = page.items.map(({ key }) => key);
    const isDone = await tryBatch(this.#state, {
      conditions: keys.map((key) => ({ table: 'state', key, exists: true })),
      operations: [...keys.map(deleteRow), ...(await Promise.all(page.items.map(replace))).flat()],
    });
    if (!isDone) throw new BackendError('OperationAborted', 'the refused events have changed; try again');
    return page;
  }

  async #read({ destination, id, cursor }: Selection): Promise<Page<Row>> {
    const { items, next } = await this.#state.scan({
      table: 'state',
      prefix: deadLetterPrefix(destination, id),
      limit: rowsPerPage,
      ...given({ startAfter: cursor === undefined ? undefined : deadLetterPrefix(destination, cursor) }),
    });
    return { items, next: next && eventIdOf(next) };
  }
}
