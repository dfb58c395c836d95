/** Tells a site from the clone of its disks or its virtual machine, which has the same files, inodes and keys. */
import { hasFormat, type EngineContext } from '../../backend/engine/context.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { integer } from '../../backend/state/fields.ts';
import { defineRow } from '../../backend/state/row.ts';
import { readableDuration } from '../../base/text/durations.ts';
import { essential } from '../../s3db/database.ts';

/** Exists from the start of a process until the other site's next call. */
export const challengeRow = defineRow({
  key: 'site:challenge',
  kind: 'challenge for the other site',
  version: 1,
  fields: { sinceMs: integer },
});

/** The other site calls each second, and at least twice in this time if it has very many users or buckets. */
const overdueMs = 60_000;
/** How long a process waits while the calls may be reaching a gateway that doesn't know the row. */
const upgradeMs = 15_000;
/** A larger change of either site's wall clock counts as a step. */
const stepMs = 10_000;
/** How long a reading of the other site's clock is trusted. */
const readingMs = 1000;

/**
 * Returns the time at the other site, or undefined if its release doesn't tell.
 * @throws RemoteError
 */
type OtherClock = () => Promise<number | undefined>;

/** It names no site, because `/health` is public. */
export const unreachedAdvice =
  "either it can't reach this site's address, or this store is the clone of a disk or machine";

/**
 * The other site calls only the address of the real one. So a process belongs to the real site if any gateway with the same
 * metadata has had a call since the process started.
 *
 * A clone that resumes a machine's memory inherits the proof, but has missed the time since its snapshot. So a proof ends
 * when this site's clock steps, when the other one's seems to, and when the process has stood still.
 */
export class AddressProof {
  readonly #engine: EngineContext;
  readonly #otherClock: OtherClock;
  /** By the monotonic clock. */
  #askedMs: number | undefined;
  #isProven = false;
  /** Distance of the wall clock from the monotonic one at the last use. */
  #offsetMs: number | undefined;
  /** The exchange uses the proof in each round. This is real time, because a simulated clock skips those rounds. */
  #usedMs: number | undefined;
  /** How far the other site's clock was ahead at the last reading. */
  #skewMs = 0;
  #reading: { readonly atMs: number; readonly isDone: Promise<boolean> } | undefined;

  constructor(engine: EngineContext, otherClock: OtherClock) {
    this.#engine = engine;
    this.#otherClock = otherClock;
  }

  /** Spares a process the proof, if it has seen the store unpaired or has paired it. A pairing checks both addresses. */
  assume(): void {
    this.#forgetAfterStep();
    this.#isProven = true;
  }

  /** Stores the challenge, unless this process has a proof or waits for one. */
  async begin(): Promise<void> {
    this.#forgetAfterStep();
    if (this.#isProven || this.#askedMs !== undefined) return;
    const { state, clock, monotonicMs } = this.#engine;
    // An earlier challenge serves as well, and keeps its age.
    const to = { sinceMs: Math.floor(clock()) };
    await challengeRow.replace(state, { from: undefined, to, conditions: [essential] });
    this.#askedMs ??= monotonicMs();
  }

  /** Returns false also if the other site doesn't answer. */
  async holds(): Promise<boolean> {
    const atMs = this.#engine.monotonicMs();
    if (this.#reading === undefined || atMs - this.#reading.atMs > readingMs)
      this.#reading = { atMs, isDone: this.#readOtherClock() };
    if (!(await this.#reading.isDone)) return false;
    await this.begin();
    const askedMs = this.#askedMs;
    if (this.#isProven || askedMs === undefined) return this.#isProven;
    const { state, monotonicMs } = this.#engine;
    if (await state.exists('state', challengeRow.key))
      return monotonicMs() - askedMs > upgradeMs && !(await hasFormat(this.#engine, 14));
    return (this.#isProven ||= this.#askedMs === askedMs);
  }

  #forgetAfterStep(): void {
    const [nowMs, offsetMs] = [performance.now(), this.#engine.clock() - this.#engine.monotonicMs()];
    const hasStepped = Math.abs(offsetMs - (this.#offsetMs ?? offsetMs)) > stepMs;
    if (hasStepped || nowMs - (this.#usedMs ?? nowMs) > overdueMs) this.#forget();
    [this.#offsetMs, this.#usedMs] = [offsetMs, nowMs];
  }

  async #readOtherClock(): Promise<boolean> {
    try {
      const otherMs = await this.#otherClock();
      const skewMs = otherMs === undefined ? this.#skewMs : otherMs - this.#engine.clock();
      if (Math.abs(skewMs - this.#skewMs) > stepMs) this.#forget();
      this.#skewMs = skewMs;
      return true;
    } catch (error) {
      if (!(error instanceof RemoteError)) throw error;
      this.#reading = undefined;
      return false;
    }
  }

  #forget(): void {
    this.#isProven = false;
    this.#askedMs = undefined;
  }

  /** Records that the other site has called, or that an operator vouches for this store. */
  async answer(): Promise<void> {
    const { state } = this.#engine;
    if (await state.exists('state', challengeRow.key))
      await state.batch({ conditions: [essential], operations: [challengeRow.delete()] });
  }
}

/** Returns a warning if the other site should have called by now. */
export async function unreachedWarning(engine: EngineContext): Promise<string | undefined> {
  const challenge = await challengeRow.read(engine.state);
  // A clock that was set back must not hide the warning.
  const ageMs = challenge === undefined ? 0 : Math.abs(engine.clock() - challenge.sinceMs);
  if (ageMs <= overdueMs || !(await hasFormat(engine, 14))) return undefined;
  return `the paired site hasn't reached this store for ${readableDuration(ageMs / 1000)}, so versions wait: ${unreachedAdvice}`;
}
