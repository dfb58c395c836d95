import { systemClock, type Clock } from '../time/clock.ts';

/** Clients count as gone after this time without a sign of them. */
const quietMs = 1000;

/** Tells whether clients use a thread, so that background work on it can step back. */
export class ClientActivity {
  readonly #clock: Clock;
  #seenMs = -Infinity;

  constructor(clock: Clock = systemClock) {
    this.#clock = clock;
  }

  get isIdle(): boolean {
    return this.#clock.monotonicMs() - this.#seenMs >= quietMs;
  }

  /** Records work for a client, such as a request or a block of one. */
  saw(): void {
    this.#seenMs = this.#clock.monotonicMs();
  }
}
