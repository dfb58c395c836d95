import { setTimeout as delay } from 'node:timers/promises';
import { essential } from '../../s3db/database.ts';
import type { Logger } from '../../base/logger.ts';
import { decode, encode } from 'cborg';
import { ConditionFailedError } from '../../s3db/errors.ts';
import { systemClock, type Clock } from '../../base/time/clock.ts';
import type { GlobalState } from '../state/global_state.ts';
import { putRow, removeUnchanged, unchanged } from '../state/state_rows.ts';

const version = 1;

export interface LeaseOptions {
  readonly state: GlobalState;
  /** Key of the lease row in table `state`. Each background job has its own row. */
  readonly key: Uint8Array;
  readonly leaseMs: number;
  /** Name of this process, shown to operators. */
  readonly holder: string;
  /**
   * Whether no other process is expected. Renewals then only read the row, so an idle store doesn't write for them. If
   * another process comes after all, it takes the lease, and renewals are written from then on. While the disks sleep,
   * every lease is renewed in this way.
   */
  readonly isAlone?: boolean | undefined;
  /** Default: the system clock. */
  readonly clock?: Pick<Clock, 'monotonicMs'>;
  readonly logger: Pick<Logger, 'info'>;
  readonly randomBytes: (count: number) => Uint8Array;
}

/** One run of background work under a lease. The work uses it to check whether it may continue. */
export interface LeasedRun {
  readonly signal: AbortSignal;
  /** Renews the lease. Resolves with whether this process still holds it. */
  readonly keep: () => Promise<boolean>;
}

/**
 * Lease that keeps several processes from doing the same work. The holder changes the lease row at each renewal.
 * Another process may take the lease when it has seen the row unchanged for `leaseMs` on its own clock, so clocks need
 * not agree. The lease only avoids double work: two holders at the same time must do no harm.
 */
export class Lease {
  readonly #options: LeaseOptions;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #holder: string;
  #renewals = 0;
  #mine: Uint8Array | undefined;
  #renewedMs = 0;
  /** Running attempt to take or renew the lease. Callers share it, because of two at the same time one would fail. */
  #acquiring: Promise<boolean> | undefined;
  #seen: { readonly value: Uint8Array; readonly sinceMs: number } | undefined;
  #isAlone: boolean;
  #wantsHelp = false;
  /** Whether the row asked for help when this process last wrote it. */
  #hasAsked = false;

  constructor(options: LeaseOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#isAlone = options.isAlone ?? false;
    this.#holder = `${options.holder} ${Buffer.from(options.randomBytes(8)).toString('hex')}`;
  }

  /** Whether another process held the lease at the last attempt, and asked for help with its work. */
  get isHelpWanted(): boolean {
    return this.#mine === undefined && this.#seen !== undefined && asksForHelp(this.#seen.value);
  }

  /** Sets whether the row asks other processes for help. The next `keep` writes a change at once. */
  askForHelp(wantsHelp: boolean): void {
    this.#wantsHelp = wantsHelp;
  }

  /**
   * Takes the lease, or renews it when a third of its time has passed. Resolves with false if another process holds it.
   */
  async keep(): Promise<boolean> {
    const isFresh = this.#clock.monotonicMs() - this.#renewedMs < this.#options.leaseMs / 3;
    if (this.#mine !== undefined && isFresh && this.#hasAsked === this.#wantsHelp) return true;
    this.#acquiring ??= this.#acquire().finally(() => (this.#acquiring = undefined));
    return this.#acquiring;
  }

  /** Waits for the lease, and keeps it while the work runs. The work is not told if the lease is lost. */
  async during<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const { leaseMs, logger } = this.#options;
    while (!(await this.keep())) await delay(leaseMs / 20, undefined, { signal });
    const renew = (): Promise<unknown> =>
      this.keep().catch((error: unknown) =>
        logger.info({ err: error }, 'could not renew a lease; will retry'),
      );
    const renewal = setInterval(() => void renew(), leaseMs / 4);
    try {
      return await work();
    } finally {
      clearInterval(renewal);
      await Promise.allSettled([this.#acquiring]);
      await this.release();
    }
  }

  /** Releases the lease, so that other processes need not wait until it expires. */
  async release(): Promise<void> {
    const mine = this.#mine;
    if (mine === undefined) return;
    this.#mine = undefined;
    const { state, key } = this.#options;
    try {
      await removeUnchanged(state, { key, value: mine });
    } catch (error) {
      this.#options.logger.info({ err: error }, 'could not release a lease; it will expire by itself');
    }
  }

  async #acquire(): Promise<boolean> {
    const { state, key } = this.#options;
    const found = await state.get('state', key);
    const nowMs = this.#clock.monotonicMs();
    if ((this.#isAlone || state.sleep?.isAsleep === true) && this.#mine !== undefined) {
      const isMine = found !== undefined && Buffer.compare(found, this.#mine) === 0;
      this.#isAlone &&= isMine;
      if (isMine && this.#hasAsked === this.#wantsHelp) {
        this.#renewedMs = nowMs;
        return true;
      }
    }
    if (found !== undefined && !this.#isFree(found, nowMs)) {
      this.#mine = undefined;
      return false;
    }
    this.#seen = undefined;
    this.#renewals += 1;
    const asks = this.#wantsHelp;
    const value = encode([version, this.#holder, this.#renewals, ...(asks ? [true] : [])]);
    try {
      await state.batch({ conditions: [essential, unchanged(key, found)], operations: [putRow(key, value)] });
    } catch (error) {
      this.#mine = undefined;
      if (error instanceof ConditionFailedError) return false;
      throw error;
    }
    this.#mine = value;
    this.#hasAsked = asks;
    this.#renewedMs = nowMs;
    return true;
  }

  /** Returns whether the lease can be taken. Rows in an unknown format are respected too, until they expire. */
  #isFree(found: Uint8Array, nowMs: number): boolean {
    if (Buffer.from(found).includes(this.#holder)) return true;
    if (this.#seen === undefined || Buffer.compare(this.#seen.value, found) !== 0) {
      this.#seen = { value: found, sinceMs: nowMs };
    }
    return nowMs - this.#seen.sinceMs >= this.#options.leaseMs;
  }
}

/** Earlier versions never ask, so their work is never shared: they wouldn't know of its partitions. */
function asksForHelp(row: Uint8Array): boolean {
  try {
    const fields: unknown = decode(row);
    return Array.isArray(fields) && fields[3] === true;
  } catch {
    // A row in an unknown format is a lease too, but no request.
    return false;
  }
}
