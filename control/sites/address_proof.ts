/** Tells a site from the clone of its disks or its virtual machine, which has the same files, inodes, keys and even memory. */
import { hasFormat, type EngineContext } from '../../backend/engine/context.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { integer } from '../../backend/state/fields.ts';
import { defineRow } from '../../backend/state/row.ts';
import { readableDuration } from '../../base/text/durations.ts';
import { essential } from '../../s3db/database.ts';

/** Stored by a process that needs a proof. Its absence is the proof, so nothing but a call of the other site may delete it. */
export const challengeRow = defineRow({
  key: 'site:challenge',
  kind: 'challenge for the other site',
  version: 1,
  fields: { sinceMs: integer },
});

/** The other site calls each second, and at least twice in this time if it has very many users or buckets. */
const overdueMs = 60_000;
/** Lifetime of a proof. An old snapshot's queue has changes that the real site has taken back long ago. */
const proofMs = 10_000;
/** Allows for the clocks of other gateways. Younger changes each wait for an attempt that begins after them. */
const skewMs = 250;
/** How long a process waits while the calls may be reaching a gateway that doesn't know the challenge. */
const upgradeMs = 15_000;
/** If a gateway of either site has a release before 0.20.3, the proof waits for the other site's next exchange. */
const polls = { count: 30, pauseMs: 100 };

/**
 * Asks the other site to call this site's address. Returns whether any store has answered there, or undefined if the other
 * site's release doesn't call back.
 * @throws RemoteError
 */
type CallBack = () => Promise<boolean | undefined>;

/** A reading of both clocks. */
interface Moment {
  readonly wallMs: number;
  readonly monotonicMs: number;
}

/** It names no site, because `/health` is public. */
export const unreachedAdvice =
  "either it can't reach this site's address, or this store is the clone of a disk or machine";

/**
 * The other site calls only the address of the real one. So if a call deletes the challenge, all that the store had when the
 * challenge was stored belongs to the real site.
 *
 * A proof says nothing about later changes, because the machine can be cloned at any moment, together with the proof.
 */
export class AddressProof {
  readonly #engine: EngineContext;
  readonly #callBack: CallBack;
  /** Start of the last attempt that has succeeded. */
  #proven: Moment | undefined;
  #challenged: Moment | undefined;
  #attempt: Promise<boolean> | undefined;

  constructor(engine: EngineContext, callBack: CallBack) {
    this.#engine = engine;
    this.#callBack = callBack;
  }

  /**
   * Returns whether a change that the caller has already read was made at the real site. False also if the other site doesn't
   * answer. Concurrent callers share their attempts.
   * @param changedMs time of the change
   */
  async covers(changedMs: number): Promise<boolean> {
    if (this.#isProven(changedMs)) return true;
    // A running attempt began before this call, so only the time of the change can tell whether it counts.
    if (this.#attempt !== undefined && (await this.#attempt) && this.#isProven(changedMs)) return true;
    return (this.#attempt ??= this.#prove().finally(() => (this.#attempt = undefined)));
  }

  /**
   * Asks for a call once a minute, so that `health` warns at a clone that has nothing to send.
   * @throws RemoteError
   */
  async watch(): Promise<void> {
    if (this.#ageMs(this.#challenged) <= overdueMs) return;
    await this.#challenge();
    await this.#callBack();
  }

  /** Records that the other site has called. */
  async answer(): Promise<void> {
    const { state } = this.#engine;
    if (await state.exists('state', challengeRow.key))
      await state.batch({ conditions: [essential], operations: [challengeRow.delete()] });
  }

  /** Returns what the other site finds at this site's address, or undefined if it doesn't say. */
  async find(): Promise<'this store' | 'another store' | 'no store' | undefined> {
    try {
      const isReached = await this.#callBack();
      if (isReached !== true) return isReached === false ? 'no store' : undefined;
      return (await this.#isCalled()) ? 'this store' : 'another store';
    } catch (error) {
      if (error instanceof RemoteError) return undefined;
      throw error;
    }
  }

  #isProven(changedMs: number): boolean {
    const [proven, now] = [this.#proven, this.#now()];
    if (proven === undefined || this.#ageMs(proven) > proofMs) return false;
    // A clock that was set back gives new changes early times.
    return changedMs + skewMs < Math.min(proven.wallMs, now.wallMs - now.monotonicMs + proven.monotonicMs);
  }

  async #prove(): Promise<boolean> {
    const began = this.#now();
    try {
      if (!(await this.#isCalled())) return false;
    } catch (error) {
      if (error instanceof RemoteError) return false;
      throw error;
    }
    this.#proven = began;
    return true;
  }

  async #isCalled(): Promise<boolean> {
    const { state, clock, sleep } = this.#engine;
    const sinceMs = await this.#challenge();
    if (clock() - sinceMs > upgradeMs && !(await hasFormat(this.#engine, 14))) return true;
    // Another call may delete the challenge too, but only the call back stores this site's sequence number.
    if ((await this.#callBack()) === false) return false;
    for (let poll = 0; ; poll++) {
      // Another process may have stored the next challenge already.
      if ((await challengeRow.read(state))?.sinceMs !== sinceMs) return true;
      if (poll === polls.count) return false;
      await sleep(polls.pauseMs);
    }
  }

  /** Returns the time of the stored challenge. An earlier one serves as well as a new one, and keeps its age. */
  async #challenge(): Promise<number> {
    const { state, clock } = this.#engine;
    this.#challenged = this.#now();
    let sinceMs = 0;
    const isStored = await challengeRow.update(state, {
      change: (row) => {
        sinceMs = row?.sinceMs ?? Math.floor(clock());
        return row === undefined ? { sinceMs } : undefined;
      },
      attempts: 5,
      conditions: [essential],
    });
    if (!isStored) throw new Error('other gateways keep replacing the challenge for the paired site');
    return sinceMs;
  }

  #now(): Moment {
    return { wallMs: this.#engine.clock(), monotonicMs: this.#engine.monotonicMs() };
  }

  /** Either clock may have missed the time since a snapshot. */
  #ageMs(moment: Moment | undefined): number {
    if (moment === undefined) return Infinity;
    const now = this.#now();
    return Math.max(Math.abs(now.wallMs - moment.wallMs), now.monotonicMs - moment.monotonicMs);
  }
}

/** Returns a warning if the other site should have called by now. */
export async function unreachedWarning(engine: EngineContext): Promise<string | undefined> {
  const challenge = await challengeRow.read(engine.state);
  // A clock that was set back must not hide the warning.
  const ageMs = challenge === undefined ? 0 : Math.abs(engine.clock() - challenge.sinceMs);
  if (ageMs <= overdueMs || !(await hasFormat(engine, 14))) return undefined;
  return `the paired site hasn't reached this store for ${readableDuration(ageMs / 1000)}, so this site's changes wait, revocations too: ${unreachedAdvice}`;
}
