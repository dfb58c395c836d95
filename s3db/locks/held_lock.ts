import { randomUUID } from 'node:crypto';
import { foregroundClock, sleep, type Clock } from '../../base/time/clock.ts';
import { given } from '../../base/given.ts';
import { UnavailableError, UnknownOutcomeError } from '../errors.ts';
import { LockError, type AcquireRequest, type Grant, type LockApi } from './lock_api.ts';
import { checkAcquire, checkInteger, checkName, defaultTimeoutMs, placeTtlMs } from './lock_limits.ts';

export interface HoldOptions extends Pick<AcquireRequest, 'owner' | 'ttlMs' | 'signal'> {
  readonly name: string;
  /** Maximum wait for the lock in milliseconds; `Infinity` waits until the signal aborts. Default 0. */
  readonly waitMs?: number | undefined;
  /** Default: the machine's clock. Its wall clock is never read. */
  readonly clock?: Clock;
}

/** Shares of the TTL after which a lease is renewed, and after which an unrenewed lease is given up. */
const renewAfter = 1 / 4;
const giveUpAfter = 3 / 4;
/** Wait of one request. If its server hangs, there is time to ask another before the place in the queue expires. */
const longPollMs = placeTtlMs / 3;
const retryMs = 100;
/** Time for which an acquisition is retried while no server answers. */
const maxOutageMs = 30_000;

/**
 * Acquires a lock, and renews it until it is released or lost.
 *
 * @example
 * await using lock = await holdLock(backend.locks, { name: 'report', waitMs: 60_000 });
 * await writeReport({ fencingToken: lock.token, signal: lock.signal });
 * @throws LockError LockHeld after `waitMs`, or QueueFull
 * @throws InvalidRequestError, UnavailableError, UnknownOutcomeError, or the reason of the signal
 */
export async function holdLock(locks: LockApi, options: HoldOptions): Promise<HeldLock> {
  const { name, owner, ttlMs, waitMs = 0, signal } = options;
  checkName(name);
  checkAcquire({ owner, ttlMs });
  if (waitMs !== Infinity) checkInteger(waitMs, { what: 'waitMs', min: 0, max: Number.MAX_SAFE_INTEGER });
  signal?.throwIfAborted();
  const id = randomUUID();
  try {
    return new HeldLock(locks, await waitForLease(locks, { ...options, id }));
  } catch (error) {
    // If this fails too, the place or lease expires by itself. The first error tells the caller more.
    if (signal?.aborted === true || isTransient(error)) await locks.release(name, { id }).catch(() => false);
    throw error;
  }
}

interface Lease {
  readonly name: string;
  readonly grant: Grant;
  /** Monotonic time that is not later than the start of the lease at any server. */
  readonly sinceMs: number;
  readonly clock: Clock;
}

async function waitForLease(locks: LockApi, options: HoldOptions & { readonly id: string }): Promise<Lease> {
  const { name, id, owner, ttlMs, signal, clock = foregroundClock } = options;
  let answeredMs = clock.monotonicMs();
  const endMs = answeredMs + (options.waitMs ?? 0);
  for (;;) {
    const sentMs = clock.monotonicMs();
    const keepPlace = endMs - sentMs > longPollMs;
    const waitMs = keepPlace ? longPollMs : Math.max(0, Math.ceil(endMs - sentMs));
    try {
      const grant = await locks.acquire(name, { id, owner, ttlMs, waitMs, keepPlace, signal });
      signal?.throwIfAborted();
      const sinceMs = sentMs + grant.waitedMs;
      if (clock.monotonicMs() - sinceMs < grant.ttlMs / 2) return { name, grant, sinceMs, clock };
      throw new UnavailableError(`half of the TTL of lock ${name} had passed when the answer arrived`);
    } catch (error) {
      signal?.throwIfAborted();
      if (error instanceof LockError && error.code === 'LockHeld' && keepPlace) {
        answeredMs = clock.monotonicMs();
        continue;
      }
      const retryUntilMs = Math.min(endMs + defaultTimeoutMs, answeredMs + maxOutageMs);
      if (!isTransient(error) || clock.monotonicMs() >= retryUntilMs) throw error;
      await sleep(retryMs, { clock, ...given({ signal }) });
    }
  }
}

function isTransient(error: unknown): boolean {
  return error instanceof UnavailableError || error instanceof UnknownOutcomeError;
}

/** A lock that this process holds and renews. */
export class HeldLock implements AsyncDisposable {
  readonly name: string;
  /** Fencing token: greater than that of every earlier holder. */
  readonly token: number;
  readonly #locks: LockApi;
  readonly #clock: Clock;
  readonly #ttlMs: number;
  readonly #ended = new AbortController();
  #sinceMs = -Infinity;
  #cancelTimers: readonly (() => void)[] = [];
  #lastFailure: unknown;

  constructor(locks: LockApi, { name, grant, sinceMs, clock }: Lease) {
    this.name = name;
    this.token = grant.token;
    this.#locks = locks;
    this.#clock = clock;
    this.#ttlMs = grant.ttlMs;
    this.#extend(sinceMs);
  }

  /**
   * Aborts with a LockError when the lock is released or lost. If renewals fail, it aborts a quarter of the TTL before
   * anybody else can acquire the lock.
   */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** Returns for how long nobody else can acquire the lock. Unlike `signal`, it is right even just after a long pause. */
  remainingMs(): number {
    return Math.max(0, this.#sinceMs + this.#ttlMs - this.#clock.monotonicMs());
  }

  /**
   * Stops renewing and releases the lock. May be repeated.
   * @throws UnavailableError, UnknownOutcomeError; the lock then expires by itself
   */
  async release(): Promise<void> {
    this.#sinceMs = -Infinity;
    this.#end(new LockError('LockLost', `lock ${this.name} was released`));
    await this.#locks.release(this.name, { token: this.token });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  #extend(sinceMs: number): void {
    if (this.signal.aborted) return;
    this.#sinceMs = sinceMs;
    this.#lastFailure = undefined;
    const after = (share: number, callback: () => void): (() => void) =>
      this.#clock.after(Math.max(0, sinceMs + share * this.#ttlMs - this.#clock.monotonicMs()), callback);
    for (const cancel of this.#cancelTimers) cancel();
    this.#cancelTimers = [
      after(renewAfter, () => void this.#renew()),
      after(giveUpAfter, () => this.#giveUp()),
    ];
  }

  async #renew(): Promise<void> {
    const timeoutMs = Math.min(this.#ttlMs * renewAfter, defaultTimeoutMs);
    while (!this.signal.aborted) {
      const sentMs = this.#clock.monotonicMs();
      try {
        await this.#locks.renew(this.name, { token: this.token, timeoutMs });
        this.#extend(sentMs);
        return;
      } catch (error) {
        this.#lastFailure = error;
        if (error instanceof LockError) {
          this.#sinceMs = -Infinity;
          this.#end(error);
        }
      }
      await sleep(Math.max(retryMs, timeoutMs / 10), { clock: this.#clock, signal: this.signal });
    }
  }

  #giveUp(): void {
    const cause = this.#lastFailure;
    const reason = cause instanceof Error ? cause.message : 'no answer';
    this.#end(new LockError('LockLost', `lock ${this.name} was not renewed in time: ${reason}`, { cause }));
  }

  #end(reason: LockError): void {
    for (const cancel of this.#cancelTimers) cancel();
    this.#ended.abort(reason);
  }
}
