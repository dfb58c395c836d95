import { randomBytes, randomUUID } from 'node:crypto';
import { foregroundClock, sleep, type Clock } from '../../base/time/clock.ts';
import { UnavailableError } from '../errors.ts';
import {
  LockError,
  type AcquireRequest,
  type CallOptions,
  type Claimant,
  type Grant,
  type Holder,
  type LockApi,
  type LockListRequest,
  type LockPage,
  type LockStatus,
} from './lock_api.ts';
import {
  checkAcquire,
  checkClaimant,
  checkList,
  checkName,
  checkToken,
  defaultTtlMs,
  maxWaiters,
  placeTtlMs,
} from './lock_limits.ts';
import { leasesOf, type LockLease, type LockRow } from './lock_rows.ts';
import { LockStore, type LockStoreOptions, type LockView } from './lock_store.ts';

/** Polling interval of the first waiter. The second polls half as often, and so on. */
const pollMs = 50;
const maxPollMs = 1000;
/** Half of the admin listener's connections, so that waiters can't keep holders from renewing. */
const maxWaitingCalls = 512;

interface Claim {
  readonly id: string;
  readonly owner: string;
  readonly ttlMs: number;
  /** What happens to the caller's place in the queue if it doesn't get the lock. */
  readonly place: 'renew' | 'keep' | 'leave';
}

/** Locks on a database. Any number of services may use the same database: all shared state is in its rows. */
export class LockService implements LockApi {
  readonly #store: LockStore;
  readonly #clock: Clock;
  #waitingCalls = 0;

  constructor(options: LockStoreOptions) {
    this.#store = new LockStore(options);
    this.#clock = options.clock ?? foregroundClock;
  }

  async acquire(name: string, request: AcquireRequest): Promise<Grant> {
    checkName(name);
    checkAcquire(request);
    void this.#store.sweep();
    if ((request.waitMs ?? 0) === 0) return this.#acquire(name, request);
    if (this.#waitingCalls >= maxWaitingCalls) {
      throw new UnavailableError(`${maxWaitingCalls} requests are waiting for locks at this server already`);
    }
    this.#waitingCalls++;
    try {
      return await this.#acquire(name, request);
    } finally {
      this.#waitingCalls--;
    }
  }

  async renew(name: string, { token, timeoutMs }: { readonly token: number } & CallOptions): Promise<Holder> {
    checkName(name);
    checkToken(token);
    const { holder } = await this.#store.update(name, {
      timeoutMs,
      change: ({ row, logMs }) =>
        row.holder?.token === token ? { ...row, holder: { ...newLease(row.holder, logMs), token } } : row,
    });
    if (holder?.token === token) return describeHolder(holder);
    throw new LockError(
      'LockLost',
      `lock ${name} is not held with token ${token}: it expired or was released`,
    );
  }

  async release(name: string, claimant: Claimant): Promise<boolean> {
    checkName(name);
    checkClaimant(claimant);
    let released = false;
    await this.#store.update(name, {
      change: ({ row }) => {
        const rest = without(row, claimant);
        released = leasesOf(rest).length < leasesOf(row).length;
        return rest;
      },
    });
    return released;
  }

  async get(name: string): Promise<LockStatus> {
    checkName(name);
    return describeLock(name, await this.#store.read(name));
  }

  async list(request: LockListRequest = {}): Promise<LockPage> {
    checkList(request);
    const { rows, next } = await this.#store.scan(request);
    return { locks: [...rows].map(([name, row]) => describeLock(name, row)), next };
  }

  /** Stops the timers and fails the waiting calls. Locks stay held. */
  close(): void {
    this.#store.close();
  }

  async #acquire(name: string, request: AcquireRequest): Promise<Grant> {
    const {
      id = randomUUID(),
      owner = '',
      ttlMs = defaultTtlMs,
      waitMs = 0,
      keepPlace = false,
      timeoutMs,
    } = request;
    const clock = this.#clock;
    const startMs = clock.monotonicMs();
    let renewAtMs = 0;
    for (;;) {
      const waitedMs = Math.floor(clock.monotonicMs() - startMs);
      const isLast = waitedMs >= waitMs;
      const place = isLast && !keepPlace ? 'leave' : waitedMs >= renewAtMs ? 'renew' : 'keep';
      if (place === 'renew') renewAtMs = waitedMs + placeTtlMs / 3;
      const row = await this.#store.update(name, {
        timeoutMs,
        change: (view) => claim(view, { id, owner, ttlMs, place }),
      });
      if (row.holder?.id === id) return { ...describeHolder(row.holder), id, waitedMs };
      if (isLast) throw heldError(name, row);
      const position = row.waiters.findIndex((waiter) => waiter.id === id) + 1;
      await sleep(Math.min(position * pollMs, maxPollMs, waitMs - waitedMs), { clock });
      if (request.signal?.aborted === true) {
        // A retry with the same ID may have got the lock at another server, so only the place is given up.
        if (!keepPlace) await this.#store.update(name, { change: (view) => leaveQueue(view.row, id) });
        throw heldError(name, row);
      }
    }
  }
}

/** Grants the lock if it is the caller's turn. A lock is never handed to a waiter that doesn't ask, which may be dead. */
async function claim({ row, logMs, nextToken }: LockView, caller: Claim): Promise<LockRow> {
  const { holder, waiters } = row;
  if (holder?.id === caller.id) {
    // The holder may rely on the TTL of an earlier answer, so a retry never shortens it.
    const ttlMs = Math.max(holder.ttlMs, caller.ttlMs);
    return { waiters, holder: { ...newLease({ ...holder, ttlMs }, logMs), token: holder.token } };
  }
  const at = waiters.findIndex(({ id }) => id === caller.id);
  if (holder === undefined && (waiters.length === 0 || at === 0)) {
    return { waiters: waiters.slice(1), holder: { ...newLease(caller, logMs), token: await nextToken() } };
  }
  if (caller.place === 'leave') return leaveQueue(row, caller.id);
  if (caller.place === 'keep' && at !== -1) return row;
  const place = newLease({ ...caller, ttlMs: placeTtlMs }, logMs);
  if (at !== -1) return { holder, waiters: waiters.with(at, place) };
  if (waiters.length >= maxWaiters)
    throw new LockError('QueueFull', `the lock has ${maxWaiters} waiters already`);
  return { holder, waiters: [...waiters, place] };
}

function newLease({ id, owner, ttlMs }: Omit<Claim, 'place'>, logMs: number): LockLease {
  return { id, owner, ttlMs, nonce: randomBytes(12).toString('base64url'), expiresMs: logMs + ttlMs };
}

function leaveQueue(row: LockRow, id: string): LockRow {
  return { ...row, waiters: row.waiters.filter((waiter) => waiter.id !== id) };
}

function without(row: LockRow, claimant: Claimant): LockRow {
  const holds = 'token' in claimant ? row.holder?.token === claimant.token : row.holder?.id === claimant.id;
  if (holds) return { ...row, holder: undefined };
  return 'token' in claimant ? row : leaveQueue(row, claimant.id);
}

function heldError(name: string, { holder }: LockRow): LockError {
  if (holder === undefined)
    return new LockError('LockHeld', `lock ${name} is reserved for an earlier waiter`);
  const by = holder.owner === '' ? '' : ` by ${JSON.stringify(holder.owner)}`;
  return new LockError('LockHeld', `lock ${name} is held${by}`);
}

function describeHolder({ owner, token, ttlMs, expiresMs }: Holder): Holder {
  return { owner, token, ttlMs, expiresMs };
}

function describeLock(name: string, { holder, waiters }: LockRow): LockStatus {
  return { name, holder: holder && describeHolder(holder), waiters: waiters.map(({ owner }) => ({ owner })) };
}
