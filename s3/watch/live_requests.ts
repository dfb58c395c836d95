import { InFlight } from '../../base/async/in_flight.ts';
import type { Exchange, RequestWatcher } from '../exchange.ts';
import { matches, recordOf, type RequestFilter, type RequestRecord } from './request_record.ts';

type Listener = (record: RequestRecord, exchange: Exchange) => void;

/** As many as the connections of a listener can have open. */
const maxRunning = 65_536;

/**
 * The requests of one thread. While nobody listens, a request only costs its entry in a map. That entry is always made,
 * because the request that hangs has usually begun before the operator looks.
 */
export class LiveRequests implements RequestWatcher {
  readonly #running = new InFlight<Exchange>();
  readonly #listeners = new Set<Listener>();
  readonly #inner: RequestWatcher | undefined;
  #lastId = 0;

  /** @param inner another watcher that gets every request */
  constructor(inner?: RequestWatcher) {
    this.#inner = inner;
  }

  watch(exchange: Exchange, handle: () => Promise<void>): Promise<void> {
    const id = ++this.#lastId;
    if (this.#running.size < maxRunning) this.#running.set(id, exchange);
    exchange.onSettled.push(() => this.#finish(id, exchange));
    return this.#inner === undefined ? handle() : this.#inner.watch(exchange, handle);
  }

  /**
   * Calls the listener for each request that finishes.
   * @returns a function that stops this
   */
  listen(listener: Listener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Returns the number of running requests that match, and the oldest `limit` of them. */
  running(filter: RequestFilter, limit: number): { count: number; oldest: RequestRecord[] } {
    const found = [...this.#running.values()].map(recordOf).filter((record) => matches(record, filter));
    return { count: found.length, oldest: found.slice(0, limit) };
  }

  #finish(id: number, exchange: Exchange): void {
    this.#running.delete(id);
    if (this.#listeners.size === 0) return;
    const record = recordOf(exchange);
    for (const listener of this.#listeners) listener(record, exchange);
  }
}
