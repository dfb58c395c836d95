import type { Clock } from '../../base/time/clock.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import { ProviderError } from './errors.ts';

/** Age at which a document is loaded again. A key that its provider withdraws works this long. */
export const maxAgeMs = 5 * 60_000;
/** Shortest pause between two loads. Anybody can cause one, by a token with an unknown key ID. */
export const minPauseMs = 5000;
/** Longest wait for a new version by a caller who could use the old one. */
const patienceMs = 1000;
/** Callers who may wait at once, so that a hanging provider can't hold all the requests that a gateway admits. */
const maxWaiting = 64;

export function unavailable(): ProviderError {
  return new ProviderError(
    'Unavailable',
    "the identity provider can't be used now; the gateway's log says why",
  );
}

/** A cached document of a provider. It is loaded at first use, and its last version serves while the provider is down. */
export class RemoteDocument<T> {
  readonly #load: () => Promise<T>;
  readonly #clock: Clock;
  readonly #onFailure: (error: unknown) => void;
  #known: { readonly value: T; readonly atMs: number } | undefined;
  #loading: Promise<void> | undefined;
  #last = { endedMs: -Infinity, hasFailed: false };
  #waiting = 0;

  constructor(load: () => Promise<T>, ports: { clock: Clock; onFailure: (error: unknown) => void }) {
    this.#load = load;
    this.#clock = ports.clock;
    this.#onFailure = ports.onFailure;
  }

  /** @throws ProviderError Unavailable, if no version is known */
  async get(): Promise<T> {
    const known = this.#known;
    if (known === undefined) return this.latest();
    if (this.#clock.monotonicMs() - known.atMs < maxAgeMs) return known.value;
    const loading = this.#refresh();
    if (!this.#last.hasFailed)
      await this.#wait(withTimeout(loading, { ms: patienceMs, late: () => undefined, clock: this.#clock }));
    return (this.#known ?? known).value;
  }

  /**
   * Loads the document again, unless that was just done.
   * @throws ProviderError Unavailable
   */
  async latest(): Promise<T> {
    const hasWaited = await this.#wait(this.#refresh());
    if (!hasWaited || this.#last.hasFailed || this.#known === undefined) throw unavailable();
    return this.#known.value;
  }

  async #wait(until: Promise<void>): Promise<boolean> {
    if (this.#loading === undefined) return true;
    if (this.#waiting >= maxWaiting) return false;
    this.#waiting++;
    await until;
    this.#waiting--;
    return true;
  }

  /** Never rejects. */
  #refresh(): Promise<void> {
    if (this.#clock.monotonicMs() - this.#last.endedMs >= minPauseMs) this.#loading ??= this.#loadOnce();
    return this.#loading ?? Promise.resolve();
  }

  async #loadOnce(): Promise<void> {
    let hasFailed = false;
    try {
      this.#known = { value: await this.#load(), atMs: this.#clock.monotonicMs() };
    } catch (error) {
      hasFailed = true;
      this.#onFailure(error);
    }
    this.#last = { endedMs: this.#clock.monotonicMs(), hasFailed };
    this.#loading = undefined;
  }
}
