import type { Job } from '../../base/async/job.ts';
import { backoffMs } from '../../base/async/backoff.ts';
import { given } from '../../base/given.ts';
import type { Logger } from '../../base/logger.ts';
import { abortable } from '../../base/async/waiting.ts';
import type { GlobalState } from '../state/global_state.ts';
import { deleteRow, scanPages } from '../state/state_rows.ts';
import type { ScanPage } from '../../s3db/database.ts';
import type { Destination } from './destination.ts';
import { objectOfEvent, summaryOfEvent } from './event_json.ts';
import { isReadEvent } from './minio_rules.ts';
import { eventIdOf, queuedEvents, queuePrefix, timeOfQueueKey } from './queue_rows.ts';

const rowsPerPage = 64;
const rowsPerCount = 1000;
const deliveriesAtOnce = 8;
/** Limits of a pass: its duration, and the number of failures after which it ends early. */
const passMs = 3000;
const failuresPerPass = 8;
/** Maximum number of events that are passed over, because they or an earlier one of their object have failed. */
const maxPassedOver = 5000;
const trimEveryMs = 60_000;
/**
 * Maximum time between two passes of a lease holder. After a longer gap, this gateway must have lost the lease in
 * between, so it forgets since when deliveries have failed.
 */
const longestGapMs = 60_000;
/** Maximum number of expired events for which the time of the first refusal is stored. */
const maxRefused = 10_000;

type Row = ScanPage['items'][number];

/** Counts of events for metrics. */
export interface QueueObservation {
  readonly destination: string;
  readonly delivered?: number;
  readonly failed?: number;
  readonly dropped?: number;
  /** Number of queued events at the last count. */
  readonly queued?: number;
}

export interface QueueOptions {
  readonly job?: Job;
  readonly state: GlobalState;
  /** Returns milliseconds since 1970. */
  readonly clock: () => number;
  readonly randomBytes: (length: number) => Uint8Array;
  readonly logger: Logger;
  /**
   * Maximum number of queued events per destination. Beyond it, the oldest events of the accounts with the most events
   * are dropped.
   */
  readonly maxQueued: number;
  /** Age after which an undelivered event is dropped, if delivery was also tried for at least `patienceMs`. */
  readonly retentionMs: number;
  /**
   * Minimum time for which delivery is tried before old events are dropped. Default: an hour, or `retentionMs` if that
   * is shorter.
   */
  readonly patienceMs?: number;
  readonly observe?: (observation: QueueObservation) => void;
  /** Time limit for one delivery. */
  readonly timeoutMs?: number;
  /** Shortest and longest pause after a failed delivery. The pause doubles with each failure. */
  readonly backOffMs?: { readonly first: number; readonly longest: number };
}

/** Returns how long delivery to a destination is tried before expired events are dropped. */
export function patienceOf(options: { readonly retentionMs: number; readonly patienceMs?: number }): number {
  return options.patienceMs ?? Math.min(options.retentionMs, 3_600_000);
}

/**
 * Queue of events for one destination, delivered in short passes. Age alone doesn't remove an event: if no gateway was
 * running for a long time, all events are old but nobody has tried to deliver them.
 *
 * An event is sent only after all earlier ones of its object were acknowledged or dropped.
 */
export class DestinationQueue {
  readonly destination: Destination;
  readonly #options: QueueOptions;
  /**
   * Position at which the next pass continues. Failed events before it are tried again after the end of the queue was
   * reached.
   */
  #after: Uint8Array | undefined;
  #failures = 0;
  #failedInRound = false;
  #notBeforeMs = 0;
  #trimmedMs = Number.NEGATIVE_INFINITY;
  #passedMs = Number.NEGATIVE_INFINITY;
  /** Time of the first failure after the last successful delivery. Undefined if there was no failure since. */
  #silentSinceMs: number | undefined;
  /** By ID of an expired event: the time since which the destination has refused it. */
  readonly #refusedSinceMs = new Map<string, number>();

  constructor(destination: Destination, options: QueueOptions) {
    this.destination = destination;
    this.#options = options;
  }

  /** Makes one pass over the queue. During the pause after a failure, and while the job is paused, it delivers nothing. */
  async pass(signal: AbortSignal): Promise<void> {
    const begunMs = performance.now();
    const { job } = this.#options;
    const isPaused = job?.isPaused === true;
    // No event expires for a time in which nobody tried to deliver it.
    if (isPaused || begunMs - this.#passedMs > longestGapMs) {
      this.#silentSinceMs = undefined;
      this.#refusedSinceMs.clear();
    }
    const deliver = (): Promise<void> => this.#deliverFor(begunMs, signal);
    if (!isPaused && begunMs >= this.#notBeforeMs) await (job?.round(deliver) ?? deliver());
    this.#passedMs = performance.now();
    const patienceMs = patienceOf(this.#options);
    if (this.#passedMs - this.#trimmedMs < Math.min(trimEveryMs, patienceMs)) return;
    this.#trimmedMs = this.#passedMs;
    const silentMs = this.#passedMs - (this.#silentSinceMs ?? this.#passedMs);
    await this.trim(signal, { expire: silentMs >= patienceMs });
  }

  /** Lets the next pass deliver, however recently a delivery has failed. */
  endBackOff(): void {
    this.#notBeforeMs = 0;
  }

  async #deliverFor(begunMs: number, signal: AbortSignal): Promise<void> {
    while (!signal.aborted && performance.now() - begunMs < passMs) {
      const page = await this.#options.state.scan({
        table: 'state',
        prefix: queuePrefix(this.destination.name),
        limit: rowsPerPage,
        ...given({ startAfter: this.#after }),
      });
      const waiting = await this.#objectsPassedOver();
      if (waiting === undefined) {
        this.#startAgain();
        return;
      }
      const outcome = await this.#deliverAll(page.items, { waiting, signal });
      // The next pass begins with the events of this page that are left.
      if (outcome === 'cancelled') return;
      const { failed } = outcome;
      // The destination seems to be down.
      if (failed >= failuresPerPass || (failed > 0 && failed === page.items.length)) {
        this.#startAgain();
        return;
      }
      if (failed > 0) this.#failedInRound = true;
      this.#after = page.next;
      if (page.next === undefined) {
        if (this.#failedInRound) this.#backOff();
        else this.#failures = 0;
        this.#failedInRound = false;
        return;
      }
    }
  }

  /** Lets the next pass begin with the oldest event, after a pause. */
  #startAgain(): void {
    this.#after = undefined;
    this.#backOff();
  }

  /**
   * Returns the objects that have an event before the current position, or undefined if there are too many events. Those
   * have failed, or were committed after their page was read. So this must be read after the page that it is for.
   */
  async #objectsPassedOver(): Promise<ReadonlySet<string> | undefined> {
    const after = this.#after;
    const objects = new Set<string>();
    if (after === undefined) return objects;
    const prefix = queuePrefix(this.destination.name);
    let startAfter: Uint8Array | undefined;
    // Usually there are none, and the first row shows that.
    for (let limit = 1, count = 0; count < maxPassedOver; count += limit, limit = rowsPerCount) {
      const page = await this.#options.state.scan({
        table: 'state',
        prefix,
        limit,
        ...given({ startAfter }),
      });
      const before = page.items.filter(({ key }) => Buffer.compare(key, after) <= 0);
      for (const row of before) objects.add(objectOfRow(row));
      if (page.next === undefined || before.length < page.items.length) return objects;
      startAfter = page.next;
    }
    return undefined;
  }

  /** @param options.waiting objects whose events must stay in the queue */
  async #deliverAll(
    items: readonly Row[],
    { waiting, signal }: { readonly waiting: ReadonlySet<string>; readonly signal: AbortSignal },
  ): Promise<{ readonly failed: number } | 'cancelled'> {
    const objects = [...Map.groupBy(items, objectOfRow)].filter(([object]) => !waiting.has(object));
    const delivered: Uint8Array[] = [];
    const expired: Uint8Array[] = [];
    let failed = 0;
    const lane = async (): Promise<void> => {
      for (let next = objects.shift(); next !== undefined; next = objects.shift()) {
        for (const row of next[1]) {
          if (signal.aborted || failed >= failuresPerPass) return;
          const outcome = await this.#tryDeliver(row, signal);
          if (outcome === 'cancelled') return;
          if (outcome === 'failed') {
            failed += 1;
            if (this.#isExpired(row.key)) expired.push(row.key);
            break;
          }
          delivered.push(row.key);
        }
      }
    };
    await Promise.all(Array.from({ length: deliveriesAtOnce }, lane));
    if (delivered.length > 0) this.#silentSinceMs = undefined;
    else if (failed > 0) this.#silentSinceMs ??= performance.now();
    await this.#forget([...delivered, ...expired]);
    this.#reportDropped(expired.length);
    this.#options.job?.did(delivered.length);
    this.#observe({
      delivered: delivered.length,
      failed,
      ...(expired.length === 0 ? {} : { dropped: expired.length }),
    });
    return signal.aborted ? 'cancelled' : { failed };
  }

  async #tryDeliver(row: Row, signal: AbortSignal): Promise<'delivered' | 'failed' | 'cancelled'> {
    const limit = AbortSignal.any([signal, AbortSignal.timeout(this.#options.timeoutMs ?? 10_000)]);
    try {
      const event = { id: eventIdOf(row.key), body: queuedEvents.decode(row.value).body };
      await abortable(limit, () => this.destination.deliver(event, limit));
      return 'delivered';
    } catch (error) {
      if (signal.aborted) return 'cancelled';
      this.#options.job?.failed(error);
      this.#options.logger.warn(
        { err: error, destination: this.destination.name },
        'could not deliver an event; will retry',
      );
      return 'failed';
    }
  }

  /** Returns whether an event that was just refused has expired and was refused for long enough. */
  #isExpired(key: Uint8Array): boolean {
    if (timeOfQueueKey(key) >= this.#options.clock() - this.#options.retentionMs) return false;
    const id = eventIdOf(key);
    const nowMs = performance.now();
    const sinceMs = this.#refusedSinceMs.get(id);
    if (sinceMs !== undefined) return nowMs - sinceMs >= patienceOf(this.#options);
    if (this.#refusedSinceMs.size < maxRefused) this.#refusedSinceMs.set(id, nowMs);
    return false;
  }

  async #forget(keys: readonly Uint8Array[]): Promise<void> {
    if (keys.length === 0) return;
    for (const key of keys) this.#refusedSinceMs.delete(eventIdOf(key));
    await this.#options.state.batch({ conditions: [], operations: keys.map(deleteRow) });
  }

  /**
   * Counts the queued events and drops those above the limit.
   * @param options.expire whether to drop expired events too, because their delivery was tried for long enough
   */
  async trim(signal: AbortSignal, options: { readonly expire: boolean }): Promise<void> {
    const { clock, retentionMs, maxQueued } = this.#options;
    const oldestMs = options.expire ? clock() - retentionMs : Number.NEGATIVE_INFINITY;
    let queued = 0;
    let dropped = 0;
    for await (const { items } of this.#pages()) {
      if (signal.aborted) return;
      const expired = items.filter(({ key }) => timeOfQueueKey(key) < oldestMs).map(({ key }) => key);
      await this.#forget(expired);
      queued += items.length;
      dropped += expired.length;
    }
    if (queued - dropped > maxQueued) dropped += await this.#dropSurplus(signal);
    this.#reportDropped(dropped);
    this.#observe({ dropped, queued: queued - dropped });
  }

  /**
   * Drops the oldest events of the accounts that have the most. So an account with many events doesn't displace those of
   * others. Strangers may cause events of reads, so those get only the room that changes leave.
   * @returns the number of dropped events.
   */
  async #dropSurplus(signal: AbortSignal): Promise<number> {
    const surplus = { changes: new Map<string, number>(), reads: new Map<string, number>() };
    const add = ({ value }: Row, step: number): number => {
      const { name, account } = summaryOfEvent(queuedEvents.decode(value).body);
      const counts = isReadEvent(name) ? surplus.reads : surplus.changes;
      const count = (counts.get(account) ?? 0) + step;
      counts.set(account, count);
      return count;
    };
    for await (const { items } of this.#pages()) {
      if (signal.aborted) return 0;
      for (const row of items) add(row, 1);
    }
    let room = this.#options.maxQueued;
    for (const counts of [surplus.changes, surplus.reads]) {
      const share = fairShare([...counts.values()], room);
      for (const [account, count] of counts) {
        counts.set(account, Math.max(0, count - share));
        room -= Math.min(count, share);
      }
    }
    let dropped = 0;
    for await (const { items } of this.#pages()) {
      if (signal.aborted) return dropped;
      const oldest = items.filter((row) => add(row, -1) >= 0);
      await this.#forget(oldest.map(({ key }) => key));
      dropped += oldest.length;
    }
    return dropped;
  }

  /** Yields the queued events, oldest first. */
  #pages(): AsyncIterable<ScanPage> {
    const prefix = queuePrefix(this.destination.name);
    return scanPages(this.#options.state, { table: 'state', prefix, limit: rowsPerCount });
  }

  #reportDropped(dropped: number): void {
    if (dropped === 0) return;
    const destination = this.destination.name;
    this.#options.logger.error({ destination, dropped }, 'dropped events that could not be delivered');
  }

  /** Sets the pause after a failure: random, below a limit that doubles each time (exponential backoff with jitter). */
  #backOff(): void {
    const { first, longest } = this.#options.backOffMs ?? { first: 1000, longest: 300_000 };
    const limitMs = backoffMs(this.#failures++, { firstMs: first, maxMs: longest });
    const [random = 0] = this.#options.randomBytes(1);
    this.#notBeforeMs = performance.now() + (limitMs * (random + 128)) / 384;
  }

  #observe(observation: Omit<QueueObservation, 'destination'>): void {
    this.#options.observe?.({ destination: this.destination.name, ...observation });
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

/** Returns the largest number that each account can have at most, so that all together have at most `total`. */
function fairShare(counts: readonly number[], total: number): number {
  let left = total;
  for (const [at, count] of counts.toSorted((a, b) => a - b).entries()) {
    const share = Math.floor(left / (counts.length - at));
    if (count > share) return share;
    left -= count;
  }
  return Infinity;
}
