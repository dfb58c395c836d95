import { Waiters } from '../../../base/async/waiting.ts';
import type { Watch, WatchedChange, WatchRequest } from '../../change_feed.ts';

const changesPerTake = 256;

/** The changes that wait in memory for one client. */
export class Watcher implements Watch {
  readonly request: WatchRequest;
  readonly #waiters = new Waiters();
  #queue: { readonly change: WatchedChange; readonly sizeBytes: number }[] = [];
  #queuedBytes = 0;
  #failure: Error | undefined;

  constructor(request: WatchRequest) {
    this.request = request;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Queues a change, if the watch is for it. */
  offer(change: WatchedChange, sizeBytes: number): void {
    const { scope, wants } = this.request;
    const isInScope = 'bucket' in scope ? scope.bucket === change.bucket : scope.account === change.account;
    if (!isInScope || !wants(change)) return;
    this.#queue.push({ change, sizeBytes });
    this.#queuedBytes += sizeBytes;
    this.#waiters.wakeAll();
  }

  /** Ends the watch, and frees its queue. */
  fail(error: Error): void {
    this.#failure ??= error;
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#waiters.wakeAll();
  }

  async take(waitMs: number): Promise<readonly WatchedChange[]> {
    if (this.#queue.length === 0 && this.#failure === undefined) await this.#waiters.wait(waitMs);
    if (this.#failure !== undefined) throw this.#failure;
    const taken = this.#queue.splice(0, changesPerTake);
    for (const { sizeBytes } of taken) this.#queuedBytes -= sizeBytes;
    return taken.map(({ change }) => change);
  }
}
