import { backoffMs } from '../async/backoff.ts';
import { clientNetwork } from './client_network.ts';
import { makeRoom } from '../make_room.ts';

/** Wrong secrets after which the next attempt has to wait. */
const freeFailures = 5;
const backoff = { firstMs: 1000, maxMs: 60_000 };
/** Time without another wrong secret after which the earlier ones are forgotten. */
const forgetMs = 15 * 60_000;
/** Time for which an address counts as known after a successful login. */
const knownMs = 24 * 60 * 60_000;
const maxEntries = 10_000;

/** The client of an attempt to log in, and the access key that it claims to have. */
export interface Login {
  readonly address: string;
  readonly accessKeyId: string;
}

interface Failures {
  readonly count: number;
  readonly lastMs: number;
}

/**
 * Slows down those who guess secrets of administrators. After five wrong secrets, each further one doubles the time until
 * the next attempt, up to a minute. Wrong secrets are counted by address and by access key, because an attacker can have
 * many addresses, or try many keys.
 *
 * An address from which a key was used successfully has a count of its own for this key. So others can't lock an
 * administrator out by wrong secrets for the same key. For the same reason, the count of the key doesn't apply to
 * clients on the gateway's own host.
 *
 * All tables are limited: the entries that were changed least recently are dropped.
 */
export class LoginThrottle {
  readonly #monotonicMs: () => number;
  readonly #failures = new Map<string, Failures>();
  readonly #known = new Map<string, number>();

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** Returns the time until the client may try again; 0 if it may try now. */
  waitMs(login: Login): number {
    const nowMs = this.#monotonicMs();
    return Math.max(0, ...this.#countersOf(login).map((counter) => this.#waitOf(counter, nowMs)));
  }

  /** Counts a wrong secret. */
  failed(login: Login): void {
    const nowMs = this.#monotonicMs();
    for (const counter of this.#countersOf(login)) {
      const known = this.#failures.get(counter);
      const count = known === undefined || nowMs - known.lastMs > forgetMs ? 0 : known.count;
      remember(this.#failures, counter, { count: count + 1, lastMs: nowMs });
    }
  }

  /** Records that the address has the secret of the key. */
  succeeded(login: Login): void {
    const pair = pairOf(login);
    this.#failures.delete(pair);
    remember(this.#known, pair, this.#monotonicMs());
  }

  #countersOf(login: Login): readonly string[] {
    const pair = pairOf(login);
    const knownSinceMs = this.#known.get(pair);
    if (knownSinceMs !== undefined && this.#monotonicMs() - knownSinceMs < knownMs) return [pair];
    const address = `address ${clientNetwork(login.address)}`;
    return isOwnHost(login.address) ? [address] : [address, `key ${login.accessKeyId}`];
  }

  #waitOf(counter: string, nowMs: number): number {
    const failures = this.#failures.get(counter);
    if (failures === undefined || failures.count < freeFailures) return 0;
    return failures.lastMs + backoffMs(failures.count - freeFailures, backoff) - nowMs;
  }
}

function pairOf({ address, accessKeyId }: Login): string {
  return `pair ${clientNetwork(address)} ${accessKeyId}`;
}

/** Adds or replaces an entry as the newest one, and drops the oldest one if there are too many. */
function remember<T>(table: Map<string, T>, key: string, value: T): void {
  table.delete(key);
  makeRoom(table, maxEntries);
  table.set(key, value);
}

function isOwnHost(address: string): boolean {
  return /^(?:::ffff:)?127\./i.test(address) || address === '::1';
}
