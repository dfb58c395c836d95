import type { Job } from '../../base/async/job.ts';
import type { Logger } from '../../base/logger.ts';
import { abortable } from '../../base/async/waiting.ts';
import { systemClock } from '../../base/time/clock.ts';
import { essential, maxRowLocks, type Operation, type ScanPage } from '../../s3db/database.ts';
import type { GlobalState } from '../state/global_state.ts';
import { deleteRow, scanPages, type Row } from '../state/state_rows.ts';
import { DeliveryPace, failuresOfOutage, fewestInFlight, type PaceOptions } from './delivery_pace.ts';
import { DeliveryPass, type Settled } from './delivery_pass.ts';
import { UndeliverableError, type Destination } from './destination.ts';
import { summaryOfEvent } from './event_json.ts';
import { incidentRow, type IncidentKind } from './incidents.ts';
import {
  deadLetterPrefix,
  deadLetters,
  eventIdOf,
  queuedEvents,
  queuePrefix,
  timeOfQueueKey,
} from './queue_rows.ts';
import { QueueWindow } from './queue_window.ts';
import { surplusOf } from './surplus.ts';

const rowsPerCount = 1000;
const trimEveryMs = 60_000;
/**
 * Maximum time between two passes of a lease holder. After a longer gap, this gateway must have lost the lease in
 * between, so it forgets since when deliveries have failed.
 */
const longestGapMs = 60_000;
const maxReasonLength = 500;

/** Counts of events for metrics. */
export interface QueueObservation {
  readonly destination: string;
  readonly delivered?: number;
  readonly failed?: number;
  readonly refused?: number;
  readonly dropped?: number;
  /** Number of queued events at the last count. */
  readonly queued?: number;
}

export interface QueueOptions extends PaceOptions {
  readonly job?: Job;
  readonly state: GlobalState;
  /** Returns milliseconds since 1970. */
  readonly clock: () => number;
  readonly logger: Logger;
  /**
   * Maximum number of queued events per destination, and also of its dead letters. Beyond it, the oldest events of the
   * accounts with the most events are dropped.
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
}

/** Returns how long delivery to a destination is tried before expired events are dropped. */
export function patienceOf(options: { readonly retentionMs: number; readonly patienceMs?: number }): number {
  return options.patienceMs ?? Math.min(options.retentionMs, 3_600_000);
}

/**
 * Queue of events for one destination, delivered in short passes. Age alone doesn't remove an event: if no gateway was
 * running for a long time, all events are old but nobody has tried to deliver them.
 *
 * An event is sent only after all earlier ones of its object were acknowledged, dropped or made dead letters.
 */
export class DestinationQueue {
  readonly destination: Destination;
  readonly #options: QueueOptions;
  readonly #pace: DeliveryPace;
  #trimmedMs = Number.NEGATIVE_INFINITY;
  #passedMs = Number.NEGATIVE_INFINITY;
  /** Counts since the last trim. Dead letters are only counted after new ones, or after a start. */
  #sinceTrim = { delivered: 0, refused: 1 };
  /** Up to two accounts whose events were refused since the last delivery. */
  readonly #refusedAccounts = new Set<string>();

  constructor(destination: Destination, options: QueueOptions) {
    this.destination = destination;
    this.#options = options;
    this.#pace = new DeliveryPace(destination.maxInFlight ?? fewestInFlight, options);
  }

  /**
   * Makes one pass over the queue. During the pause in an outage, and while the job is paused, it delivers nothing.
   * @returns whether the next pass can begin at once
   */
  async pass(signal: AbortSignal): Promise<boolean> {
    const { job } = this.#options;
    const isPaused = job?.isPaused === true;
    // No event expires for a time in which nobody tried to deliver it.
    if (isPaused || performance.now() - this.#passedMs > longestGapMs) this.#pace.reset();
    const deliver = (): Promise<boolean> => this.#deliver(signal);
    const hasMore = !isPaused && !this.#pace.isResting && (await (job?.round(deliver) ?? deliver()));
    this.#passedMs = performance.now();
    const patienceMs = patienceOf(this.#options);
    if (this.#passedMs - this.#trimmedMs >= Math.min(trimEveryMs, patienceMs)) {
      this.#trimmedMs = this.#passedMs;
      await this.trim(signal, { expire: (this.#pace.silentMs ?? 0) >= patienceMs });
    }
    return hasMore;
  }

  /** Lets the next pass deliver, however recently a delivery has failed. */
  endBackOff(): void {
    this.#pace.endPauses();
  }

  async #deliver(signal: AbortSignal): Promise<boolean> {
    const window = new QueueWindow(this.#options.state, queuePrefix(this.destination.name));
    const tally = { failed: 0 };
    const hasMore = await new DeliveryPass({
      window,
      pace: this.#pace,
      signal,
      attempt: (row) => this.#attempt(row, { signal, tally }),
      settle: (events) => this.#settle(events),
    }).run();
    this.#pace.passEnded({ failed: tally.failed, heldRows: hasMore || tally.failed > 0 ? 0 : window.size });
    return hasMore;
  }

  async #attempt(
    row: Row,
    { signal, tally }: { readonly signal: AbortSignal; readonly tally: { failed: number } },
  ): Promise<Settled | undefined> {
    const { job, logger, clock, retentionMs } = this.#options;
    const begunMs = performance.now();
    try {
      await this.#send(row, signal);
      this.#pace.answered(performance.now() - begunMs);
      return { row, outcome: 'delivered' };
    } catch (error) {
      if (signal.aborted) return undefined;
      if (error instanceof UndeliverableError) {
        this.#pace.answered(performance.now() - begunMs);
        return { row, outcome: 'refused', reason: error.message.slice(0, maxReasonLength) };
      }
      job?.failed(error);
      this.#observe({ failed: 1 });
      // A broken connection fails all its events with the same error.
      if (++tally.failed <= failuresOfOutage)
        logger.warn(
          { err: error, destination: this.destination.name },
          'could not deliver an event; will retry',
        );
      const isExpired = timeOfQueueKey(row.key) < clock() - retentionMs;
      const triedMs = this.#pace.failed(eventIdOf(row.key), { isExpired });
      return triedMs !== undefined && triedMs >= patienceOf(this.#options)
        ? { row, outcome: 'expired' }
        : undefined;
    }
  }

  async #send({ key, value }: Row, signal: AbortSignal): Promise<void> {
    const { timeoutMs = 10_000 } = this.#options;
    const { body, id = eventIdOf(key) } = queuedEvents.decode(value);
    const late = new AbortController();
    const cancel = systemClock.after(timeoutMs, () =>
      late.abort(new Error(`no answer within ${timeoutMs} ms`)),
    );
    const limit = AbortSignal.any([signal, late.signal]);
    await abortable(limit, () => this.destination.deliver({ id, body }, limit)).finally(cancel);
  }

  async #settle(events: readonly Settled[]): Promise<void> {
    const { job, logger, clock } = this.#options;
    const destination = this.destination.name;
    const operations: Operation[] = [];
    for (const event of events) {
      if (event.outcome === 'delivered') this.#refusedAccounts.clear();
      if (event.outcome === 'refused') {
        const { body, id = eventIdOf(event.row.key) } = queuedEvents.decode(event.row.value);
        const letter = { body, reason: event.reason, refusedMs: Math.floor(clock()) };
        operations.push(deadLetters.withKey(deadLetterPrefix(destination, id)).put(letter));
        if (this.#refusedAccounts.size < 2) this.#refusedAccounts.add(summaryOfEvent(body).account);
      }
      operations.push(deleteRow(event.row.key));
    }
    const { delivered = [], expired = [] } = Object.groupBy(events, ({ outcome }) => outcome);
    const refused = events.filter((event) => event.outcome === 'refused');
    await this.#write([
      ...(expired.length > 0 ? [this.#incident('dropped')] : []),
      ...(refused.length > 0 && this.#refusedAccounts.size > 1 ? [this.#incident('refusing')] : []),
      ...operations,
    ]);
    for (const { row } of events) this.#pace.forget(eventIdOf(row.key));
    if (refused.length > 0) {
      logger.warn(
        { destination, refused: refused.length, reason: refused[0]?.reason },
        "a destination has refused events for good; 's3d admin events list' shows them",
      );
    }
    this.#reportDropped(expired.length);
    this.#sinceTrim.delivered += delivered.length;
    this.#sinceTrim.refused += refused.length;
    job?.did(delivered.length);
    const dropped = expired.length > 0 && { dropped: expired.length };
    this.#observe({ delivered: delivered.length, refused: refused.length, ...dropped });
  }

  /**
   * Counts the queued events and the dead letters, and drops those above the limit.
   * @param options.expire whether to drop expired events too, because their delivery was tried for long enough
   */
  async trim(signal: AbortSignal, options: { readonly expire: boolean }): Promise<void> {
    const { clock, retentionMs, maxQueued } = this.#options;
    const oldestMs = options.expire ? clock() - retentionMs : Number.NEGATIVE_INFINITY;
    const pages = (): AsyncIterable<ScanPage> => this.#pages(queuePrefix(this.destination.name));
    const isWorking = this.#sinceTrim.delivered > 0;
    let queued = 0;
    let dropped = 0;
    for await (const { items } of pages()) {
      if (signal.aborted) return;
      const expired = items.filter(({ key }) => timeOfQueueKey(key) < oldestMs);
      queued += items.length;
      dropped += await this.#drop(expired, 'dropped');
    }
    if (queued - dropped > maxQueued) {
      const events = { pages, bodyOf: ({ value }: Row): string => queuedEvents.decode(value).body };
      for await (const { rows, hasChanges } of surplusOf(events, { limit: maxQueued, signal }))
        dropped += await this.#drop(rows, isWorking && !hasChanges ? 'excess' : 'dropped');
    }
    const letters = this.#sinceTrim.refused > 0 ? await this.#trimDeadLetters(signal, isWorking) : 0;
    if (!signal.aborted) this.#sinceTrim = { delivered: 0, refused: 0 };
    this.#reportDropped(dropped + letters);
    this.#observe({ dropped: dropped + letters, queued: queued - dropped });
  }

  /** Returns the number of dropped dead letters. */
  async #trimDeadLetters(signal: AbortSignal, isWorking: boolean): Promise<number> {
    const letters = {
      pages: (): AsyncIterable<ScanPage> => this.#pages(deadLetterPrefix(this.destination.name)),
      bodyOf: ({ value }: Row): string => deadLetters.decode(value).body,
    };
    let dropped = 0;
    for await (const { rows } of surplusOf(letters, { limit: this.#options.maxQueued, signal }))
      dropped += await this.#drop(rows, isWorking ? 'excess' : 'dropped');
    return dropped;
  }

  /** Deletes rows, and returns their number. */
  async #drop(rows: readonly Row[], kind: IncidentKind): Promise<number> {
    if (rows.length > 0) await this.#write([this.#incident(kind), ...rows.map(({ key }) => deleteRow(key))]);
    for (const { key } of rows) this.#pace.forget(eventIdOf(key));
    return rows.length;
  }

  /**
   * Writes in batches that lock no whole table. A crash between them leaves a prefix of the operations, so a dead letter or
   * an incident must stand before the deletion that it is for.
   */
  async #write(operations: readonly Operation[]): Promise<void> {
    for (let at = 0; at < operations.length; at += maxRowLocks) {
      const some = operations.slice(at, at + maxRowLocks);
      const conditions = some.some(({ type }) => type === 'put') ? [essential] : [];
      await this.#options.state.batch({ conditions, operations: some });
    }
  }

  #incident(kind: IncidentKind): Operation {
    return incidentRow(kind).put({
      destination: this.destination.name,
      atMs: Math.floor(this.#options.clock()),
    });
  }

  #pages(prefix: Uint8Array): AsyncIterable<ScanPage> {
    return scanPages(this.#options.state, { table: 'state', prefix, limit: rowsPerCount });
  }

  #reportDropped(dropped: number): void {
    if (dropped === 0) return;
    const destination = this.destination.name;
    this.#options.logger.error({ destination, dropped }, 'dropped events that could not be delivered');
  }

  #observe(observation: Omit<QueueObservation, 'destination'>): void {
    this.#options.observe?.({ destination: this.destination.name, ...observation });
  }
}
