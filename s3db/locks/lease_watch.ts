import type { Clock } from '../../base/time/clock.ts';
import { leasesOf, type LockLease, type LockRow } from './lock_rows.ts';

/** Forgetting a lock is safe: it only delays the expiry of its leases. */
const maxWatchedLocks = 20_000;
const minDelayMs = 10;

interface Watched {
  /** Monotonic time at which this process first saw each lease, by nonce. */
  readonly sinceMs: ReadonlyMap<string, number>;
  cancel: () => void;
}

/**
 * Decides when leases expire: when their end has come in log time, and this process has seen them unrenewed for their
 * whole TTL. Log time alone is not enough. It runs up to 16 times as fast as real time while it catches up after a
 * shutdown, and would then end a lease before its holder can know.
 */
export class LeaseWatch {
  readonly #clock: Clock;
  readonly #onDue: (name: string) => void;
  readonly #locks = new Map<string, Watched>();
  #closed = false;

  /** @param onDue called when a lease of the lock may have expired */
  constructor(clock: Clock, onDue: (name: string) => void) {
    this.#clock = clock;
    this.#onDue = onDue;
  }

  /** Notes a row that was just read or written, and sets a timer for its next expiry. */
  observe(name: string, { row, logMs }: { readonly row: LockRow; readonly logMs: number }): void {
    const known = this.#locks.get(name)?.sinceMs;
    this.#forget(name);
    const leases = leasesOf(row);
    if (leases.length === 0 || this.#closed) return;
    const [oldest] = this.#locks.keys();
    if (oldest !== undefined && this.#locks.size >= maxWatchedLocks) this.#forget(oldest);
    const nowMs = this.#clock.monotonicMs();
    const sinceMs = new Map(leases.map(({ nonce }) => [nonce, known?.get(nonce) ?? nowMs]));
    this.#locks.set(name, { sinceMs, cancel: () => undefined });
    const delaysMs = leases.map((lease) =>
      Math.max(this.#leftMs(name, lease), Math.min(lease.expiresMs - logMs, lease.ttlMs), minDelayMs),
    );
    this.schedule(name, Math.min(...delaysMs));
  }

  /** Replaces the timer of a watched lock. */
  schedule(name: string, delayMs: number): void {
    const watched = this.#locks.get(name);
    if (watched === undefined) return;
    watched.cancel();
    watched.cancel = this.#clock.after(Math.ceil(delayMs), () => this.#onDue(name));
  }

  /** Returns the row without its expired leases. */
  unexpired(name: string, { row, logMs }: { readonly row: LockRow; readonly logMs: number }): LockRow {
    const keep = <Lease extends LockLease>(lease: Lease): Lease[] => {
      if (this.#leftMs(name, lease) > 0) return [lease];
      if (lease.expiresMs <= logMs) return [];
      // After a restore, log time can be far behind that of the row. The lease must not last until it has caught up.
      return [{ ...lease, expiresMs: Math.min(lease.expiresMs, logMs + lease.ttlMs) }];
    };
    return { holder: row.holder && keep(row.holder)[0], waiters: row.waiters.flatMap(keep) };
  }

  close(): void {
    this.#closed = true;
    for (const name of this.#locks.keys()) this.#forget(name);
  }

  #leftMs(name: string, lease: LockLease): number {
    const sinceMs = this.#locks.get(name)?.sinceMs.get(lease.nonce);
    return sinceMs === undefined ? lease.ttlMs : sinceMs + lease.ttlMs - this.#clock.monotonicMs();
  }

  #forget(name: string): void {
    this.#locks.get(name)?.cancel();
    this.#locks.delete(name);
  }
}
