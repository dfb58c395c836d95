import { randomUUID } from 'node:crypto';
import { withTimeout } from '../../base/async/waiting.ts';
import type { Logger } from '../../base/logger.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { GlobalState } from '../state/global_state.ts';
import { removeAllUnchanged, type Row } from '../state/state_rows.ts';
import { Meter } from './meter.ts';
import { limitsRow, tenantKey, useRows, type RateLimit, type Tenant, type TenantUse } from './rows.ts';

/** Age of the limits at which a request has them read again, and the age at which it waits for that. */
const refreshMs = 2000;
const staleMs = 5000;
/** Longest wait for the limits. Requests then go on with the old ones. */
const waitMs = 500;
const reportEveryMs = 1000;
/** Age at which another gateway's report no longer counts, and the age at which it is deleted. */
const forgetMs = 4000;
const removeMs = 60_000;
const maxRemovals = 100;
/** Time without a request after which a gateway stops following a tenant's use at the others. */
const idleMs = 10_000;

interface RateLimiterOptions {
  readonly state: GlobalState;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'warn'>;
}

/**
 * Keeps the meters of one gateway thread, and divides each limit with the other gateways; see README.md. It does nothing
 * without requests, and never fails one: while the database is down, the last limits and shares hold.
 */
export class RateLimiter {
  readonly #options: RateLimiterOptions;
  readonly #ownRow = useRows.at(randomUUID());
  readonly #closing = new AbortController();
  readonly #meters = new Map<string, Meter>();
  /** The time of the last use of each meter that is divided with other gateways now. */
  readonly #usedMs = new Map<string, number>();
  readonly #failing = new Set<'read' | 'divide'>();
  #stored: Uint8Array = new Uint8Array();
  #readMs = -Infinity;
  #reading: Promise<void> | undefined;
  /** Resolves when the running read ends, or takes too long. */
  #awaited: Promise<void> | undefined;
  #cancelRound: (() => void) | undefined;
  #round: Promise<void> | undefined;
  #hasRow = false;

  constructor(options: RateLimiterOptions) {
    this.#options = options;
  }

  get hasLimits(): boolean {
    return this.#meters.size > 0;
  }

  /** Call it for each request. Returns a promise if the limits are so old that the request should wait. It never rejects. */
  refresh(): Promise<void> | undefined {
    const { clock } = this.#options;
    const ageMs = clock.monotonicMs() - this.#readMs;
    if (ageMs < refreshMs) return undefined;
    if (this.#reading === undefined) {
      this.#reading = this.#attempt('read', () => this.#read()).then(() => {
        this.#readMs = clock.monotonicMs();
        this.#reading = undefined;
      });
      this.#awaited = withTimeout(this.#reading, { ms: waitMs, late: () => undefined, clock });
    }
    return ageMs < staleMs || this.#failing.has('read') ? undefined : this.#awaited;
  }

  /** Returns the meter of a tenant that has a limit. For a bucket, it doesn't compare the account. */
  meterOf(tenant: Tenant): Meter | undefined {
    return this.#meters.get(tenantKey(tenant));
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#cancelRound?.();
    await Promise.all([this.#round, this.#reading]);
  }

  async #read(): Promise<void> {
    const { signal } = this.#closing;
    const stored = await this.#options.state.get('state', limitsRow.key, { signal });
    if (Buffer.compare(stored ?? new Uint8Array(), this.#stored) === 0) return;
    const limits = stored === undefined ? [] : limitsRow.decode(stored).limits;
    this.#stored = stored ?? new Uint8Array();
    this.#use(new Map(limits.map((limit) => [tenantKey(limit), limit])));
  }

  #use(limits: ReadonlyMap<string, RateLimit>): void {
    const { clock } = this.#options;
    for (const [key, meter] of this.#meters) {
      if (limits.has(key)) continue;
      // Running transfers still have the meter.
      meter.setLimit({ ...meter.limit, requestsPerSecond: undefined, bytesPerSecond: undefined });
      this.#meters.delete(key);
    }
    for (const [key, limit] of limits) {
      const meter = this.#meters.get(key) ?? new Meter(limit, { clock, onUse: () => this.#noteUse(key) });
      meter.setLimit(limit);
      this.#meters.set(key, meter);
    }
  }

  #noteUse(key: string): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#usedMs.set(key, nowMs);
    if (this.#cancelRound === undefined) this.#schedule(nowMs);
  }

  #schedule(sinceMs: number): void {
    const { clock } = this.#options;
    if (this.#closing.signal.aborted) return;
    this.#cancelRound = clock.after(reportEveryMs, () => {
      const nowMs = clock.monotonicMs();
      // A long transfer must learn that its limit was lifted, also if no further request comes.
      void this.refresh();
      this.#round = this.#attempt('divide', () => this.#divide((nowMs - sinceMs) / 1000)).then(() => {
        this.#cancelRound = undefined;
        this.#dropIdle();
        if (this.#usedMs.size > 0) this.#schedule(nowMs);
      });
    });
  }

  async #divide(seconds: number): Promise<void> {
    const own = [...this.#usedMs.keys()].flatMap((key) => {
      const meter = this.#meters.get(key);
      if (meter === undefined) return [];
      const use = { key, requests: meter.requests.report(seconds), bytes: meter.bytes.report(seconds) };
      return [{ meter, use }];
    });
    await this.#report(own.map(({ use }) => use).filter(isUsed));
    const { uses, abandoned } = await this.#readOthers();
    for (const { meter, use } of own) {
      const others = uses.get(use.key) ?? [];
      for (const rate of ['requests', 'bytes'] as const)
        meter[rate].divide({ own: use[rate], others: others.map((other) => other[rate]), seconds });
    }
    await removeAllUnchanged(this.#options.state, abandoned.slice(0, maxRemovals));
  }

  async #report(tenants: readonly TenantUse[]): Promise<void> {
    const { state } = this.#options;
    if (tenants.length > 0) {
      this.#hasRow = true;
      await this.#ownRow.write(state, { atMs: this.#storeMs(), tenants });
    } else if (this.#hasRow) {
      await state.delete('state', this.#ownRow.key);
      this.#hasRow = false;
    }
  }

  async #readOthers(): Promise<{ uses: Map<string, TenantUse[]>; abandoned: Row[] }> {
    const reports = await Array.fromAsync(
      useRows.scan(this.#options.state, { signal: this.#closing.signal }),
    );
    const nowMs = this.#storeMs();
    const current: (readonly TenantUse[])[] = [];
    const abandoned: Row[] = [];
    for (const { key, bytes, row } of reports) {
      // After a restore, a report can be from the future.
      const ageMs = Math.abs(nowMs - row.atMs);
      if (ageMs > removeMs) abandoned.push({ key, value: bytes });
      else if (ageMs < forgetMs && Buffer.compare(key, this.#ownRow.key) !== 0) current.push(row.tenants);
    }
    return { uses: Map.groupBy(current.flat(), ({ key }) => key), abandoned };
  }

  #dropIdle(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [key, usedMs] of this.#usedMs) {
      const meter = this.#meters.get(key);
      if (nowMs - usedMs < idleMs || meter?.requests.hasExcess === true || meter?.bytes.hasExcess === true)
        continue;
      this.#usedMs.delete(key);
      meter?.requests.reset();
      meter?.bytes.reset();
    }
  }

  #storeMs(): number {
    return this.#options.state.timeMs() ?? this.#options.clock.nowMs();
  }

  /** Logs the first of several failures in a row. */
  async #attempt(step: 'read' | 'divide', work: () => Promise<void>): Promise<void> {
    try {
      await work();
      this.#failing.delete(step);
    } catch (error) {
      if (this.#failing.has(step) || this.#closing.signal.aborted) return;
      this.#failing.add(step);
      this.#options.logger.warn(
        { err: error },
        step === 'read'
          ? 'cannot read the rate limits; the last known ones hold'
          : 'cannot divide the rate limits with other gateways; the last shares hold',
      );
    }
  }
}

function isUsed({ requests, bytes }: TenantUse): boolean {
  return requests.perSecond > 0 || requests.wantsMore || bytes.perSecond > 0 || bytes.wantsMore;
}
