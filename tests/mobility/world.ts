import { setImmediate } from 'node:timers/promises';
import { Random } from '../sim/random.ts';
import type { Setup } from './script.ts';
import type { Answer, Call, Store } from './store.ts';

export const hourMs = 3_600_000;
export const dayMs = 24 * hourMs;

/** Marks the errors that the test itself causes. */
export const injected = 'injected fault';

/** The time, the randomness and the network that all stores of one script share. */
export class World<S extends Pick<Setup, 'seed'> = Setup> {
  readonly setup: S;
  /** It lies ahead, because the S3 app compares retention dates with the clock that signatures have. */
  nowMs = Date.UTC(2100, 0, 1, 12);
  unreachable: Store | undefined;
  readonly #hosts = new Map<string, Pick<Store, 'answer'>>();
  readonly #random: Random;

  constructor(setup: S) {
    this.setup = setup;
    this.#random = new Random(setup.seed);
  }

  readonly clock = (): number => this.nowMs;

  readonly randomBytes = (length: number): Buffer => {
    const bytes = Buffer.alloc(length);
    for (let at = 0; at < length; at++) bytes[at] = this.#random.below(256);
    return bytes;
  };

  /** Waits for turns of the event loop, so that the order of events doesn't depend on the machine's speed. */
  readonly sleep = async (ms: number, signal?: AbortSignal): Promise<void> => {
    for (let turns = Math.min(1 + Math.floor(ms / 250), 20); turns > 0; turns--) {
      await setImmediate();
      signal?.throwIfAborted();
    }
  };

  /** Gives a store a further address. */
  listen(store: Pick<Store, 'answer'>): string {
    const endpoint = `https://host${this.#hosts.size}.test`;
    this.#hosts.set(endpoint, store);
    return endpoint;
  }

  async call(endpoint: string, call: Call): Promise<Answer> {
    const store = this.#hosts.get(endpoint);
    if (store === undefined || store === this.unreachable) throw new Error(`${injected}: outage`);
    this.nowMs += 1;
    return store.answer(call);
  }

  /** Runs the model's own look at the stores, which no outage hinders. */
  async withoutOutage<T>(look: () => Promise<T>): Promise<T> {
    const { unreachable } = this;
    this.unreachable = undefined;
    try {
      return await look();
    } finally {
      this.unreachable = unreachable;
    }
  }
}
