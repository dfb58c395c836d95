import { backoffMs } from '../../base/async/backoff.ts';

/** Number of deliveries that run at a time at first, and after a failure. */
export const fewestInFlight = 8;
/** A destination counts as down when this many different events have failed since its last answer. */
export const failuresOfOutage = 8;
/** With more deliveries at a time, those of a destination that is this slow would come near their time limit. */
const slowMs = 1000;
/** Maximum number of failed events that are remembered. */
const maxFailed = 10_000;

export interface PaceOptions {
  readonly randomBytes: (length: number) => Uint8Array;
  /** Shortest and longest pause after a failed delivery. The pause doubles with each failure. */
  readonly backOffMs?: { readonly first: number; readonly longest: number };
}

interface Retry {
  failures: number;
  notBeforeMs: number;
  /** Time of the first failure after the event had expired. */
  expiredSinceMs?: number;
}

/**
 * Decides how many events a destination gets at a time, and when failed ones are tried again. Each event has a backoff of
 * its own, so that it delays no other object. The destination has one only while it is down. Times are those of
 * `performance.now()`.
 */
export class DeliveryPace {
  readonly #options: PaceOptions;
  readonly #mostInFlight: number;
  #inFlight = fewestInFlight;
  #outage: Retry = { failures: 0, notBeforeMs: 0 };
  readonly #retries = new Map<string, Retry>();
  #failedEvents = 0;
  #silentSinceMs: number | undefined;

  constructor(mostInFlight: number, options: PaceOptions) {
    this.#mostInFlight = mostInFlight;
    this.#options = options;
  }

  /** Number of deliveries that may run at a time. */
  get inFlight(): number {
    return this.#inFlight;
  }

  /** Time since the first failure after the destination's last answer. Undefined if there was no such failure. */
  get silentMs(): number | undefined {
    return this.#silentSinceMs === undefined ? undefined : performance.now() - this.#silentSinceMs;
  }

  get isResting(): boolean {
    return performance.now() < this.#outage.notBeforeMs;
  }

  turnOf(id: string): 'first' | 'again' | 'later' {
    const retry = this.#retries.get(id);
    if (retry === undefined) return 'first';
    return performance.now() < retry.notBeforeMs ? 'later' : 'again';
  }

  /** Records that the destination has confirmed an event, or has refused it for good. */
  answered(tookMs: number): void {
    const step = tookMs < slowMs ? 1 : -1;
    this.#inFlight = Math.max(fewestInFlight, Math.min(this.#inFlight + step, this.#mostInFlight));
    if (this.#outage.failures > 0) this.endPauses();
    this.#outage = { failures: 0, notBeforeMs: 0 };
    this.#failedEvents = 0;
    this.#silentSinceMs = undefined;
  }

  /** Records a failed delivery. Returns for how long the event has failed although it is expired. */
  failed(id: string, { isExpired }: { readonly isExpired: boolean }): number | undefined {
    const nowMs = performance.now();
    this.#inFlight = fewestInFlight;
    this.#silentSinceMs ??= nowMs;
    const retry = this.#retries.get(id) ?? { failures: 0, notBeforeMs: 0 };
    if (retry.failures === 0) this.#failedEvents += 1;
    if (this.#retries.size < maxFailed) this.#retries.set(id, retry);
    this.#backOff(retry);
    return isExpired ? nowMs - (retry.expiredSinceMs ??= nowMs) : undefined;
  }

  /** Sets the pause before the next pass. */
  passEnded({ failed, heldRows }: Readonly<Record<'failed' | 'heldRows', number>>): void {
    if (failed > 0 && this.#failedEvents >= failuresOfOutage) this.#backOff(this.#outage);
    // Each pass reads the rows that wait behind failed events again, so many of them must make passes rarer.
    else this.#outage.notBeforeMs = performance.now() + heldRows / 2;
  }

  /** Lets the next pass try all events, however recently they have failed. */
  endPauses(): void {
    for (const retry of [this.#outage, ...this.#retries.values()]) retry.notBeforeMs = 0;
  }

  /** Forgets an event that has left the queue. */
  forget(id: string): void {
    this.#retries.delete(id);
  }

  /** Forgets all failures, after a time in which this gateway hasn't delivered. */
  reset(): void {
    this.#retries.clear();
    this.#silentSinceMs = undefined;
  }

  /** Sets a random pause below a limit that doubles each time (exponential backoff with jitter). */
  #backOff(retry: Retry): void {
    const { first, longest } = this.#options.backOffMs ?? { first: 1000, longest: 300_000 };
    const limitMs = backoffMs(retry.failures++, { firstMs: first, maxMs: longest });
    const [random = 0] = this.#options.randomBytes(1);
    retry.notBeforeMs = performance.now() + (limitMs * (random + 128)) / 384;
  }
}
