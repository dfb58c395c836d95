/** Tells a site from the clone of its disks or its virtual machine, which has the same files, inodes, keys and even memory. */
import { hasFormat, type EngineContext } from '../../backend/engine/context.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { integer } from '../../backend/state/fields.ts';
import { defineRow } from '../../backend/state/row.ts';
import { tryBatch } from '../../backend/state/state_rows.ts';
import { readableDuration } from '../../base/text/durations.ts';
import { essential } from '../../s3db/database.ts';

/** Stored by a process that needs a proof. Its absence is the proof, so nothing but a call of the other site may delete it. */
export const challengeRow = defineRow({
  key: 'site:challenge',
  kind: 'challenge for the other site',
  version: 1,
  fields: { sinceMs: integer },
});

/** An operator's word that this store is the real site. The other site's next call deletes it. */
export const waiverRow = defineRow({
  key: 'site:waiver',
  kind: 'waiver of the challenge',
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
/** A snapshot keeps the waiver, so it must not last for ever. */
const waiverMs = 86_400_000;
/** If a call back fails, or a gateway has a release before 0.20.3, the proof waits for the other site's next exchange. */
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
  readonly #startedMs: number;
  /** Start of the last attempt that has succeeded. */
  #proven: Moment | undefined;
  #challenged: Moment | undefined;
  /** When the other site last found no store at this site's address. */
  #cutOff: Moment | undefined;
  #attempt: Promise<boolean> | undefined;

  constructor(engine: EngineContext, callBack: CallBack) {
    this.#engine = engine;
    this.#callBack = callBack;
    this.#startedMs = engine.clock();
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
    if (!(await this.#isWaived())) await this.#callBack();
  }

  /** Records that the other site has called. */
  async answer(): Promise<void> {
    const { state } = this.#engine;
    const rows = [challengeRow, waiverRow];
    if ((await Promise.all(rows.map(({ key }) => state.exists('state', key)))).includes(true))
      await state.batch({ conditions: [essential], operations: rows.map((row) => row.delete()) });
  }

  /**
   * Takes an operator's word that this is the real site. If the other site finds no store at this site's address, the running
   * processes may then send without a proof.
   * @returns `taken` if another store answers at the address, and `unneeded` also if the other site doesn't answer
   */
  async waive(): Promise<'waived' | 'unneeded' | 'taken'> {
    const { state, clock } = this.#engine;
    try {
      const isReached = await this.#callBack();
      if (isReached !== false && (await this.#isCalled())) return 'unneeded';
      if (isReached === true) return 'taken';
    } catch (error) {
      if (error instanceof RemoteError) return 'unneeded';
      throw error;
    }
    const operations = [waiverRow.put({ sinceMs: Math.floor(clock()) })];
    await state.batch({ conditions: [essential], operations });
    return 'waived';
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
      if (!(await this.#isWaived()) && !(await this.#isCalled())) return false;
    } catch (error) {
      if (error instanceof RemoteError) return false;
      throw error;
    }
    this.#proven = began;
    return true;
  }

  /** Deletes a waiver that no longer holds, so that the warning says that versions wait. */
  async #isWaived(): Promise<boolean> {
    const { state, clock } = this.#engine;
    const waiver = await waiverRow.find(state);
    if (waiver === undefined) return false;
    const { sinceMs } = waiver.row;
    // A process that has started since may run on a clone of the disks.
    const isValid = sinceMs > this.#startedMs && Math.abs(clock() - sinceMs) < waiverMs;
    if (isValid && (await this.#isCutOff())) return true;
    await tryBatch(state, {
      conditions: [waiverRow.unchanged(waiver), essential],
      operations: [waiverRow.delete()],
    });
    return false;
  }

  /** The answer is reused, because a call back may take until its timeout. */
  async #isCutOff(): Promise<boolean> {
    if (this.#ageMs(this.#cutOff) < overdueMs) return true;
    if ((await this.#callBack()) === true) return false;
    this.#cutOff = this.#now();
    return true;
  }

  async #isCalled(): Promise<boolean> {
    const { state, clock, sleep } = this.#engine;
    const sinceMs = await this.#challenge();
    if (clock() - sinceMs > upgradeMs && !(await hasFormat(this.#engine, 14))) return true;
    await this.#callBack();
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
  if (await engine.state.exists('state', waiverRow.key))
    return "the paired site can't reach this store, so changes of users and buckets wait, revocations too; since 's3d admin site confirm', versions from before such changes are sent";
  const challenge = await challengeRow.read(engine.state);
  // A clock that was set back must not hide the warning.
  const ageMs = challenge === undefined ? 0 : Math.abs(engine.clock() - challenge.sinceMs);
  if (ageMs <= overdueMs || !(await hasFormat(engine, 14))) return undefined;
  return `the paired site hasn't reached this store for ${readableDuration(ageMs / 1000)}, so all changes wait, revocations too: ${unreachedAdvice}`;
}
