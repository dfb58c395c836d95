/** Notices that a site was put back to a snapshot from before a transfer, however soon after it that happens. */
import type { EngineContext } from '../../backend/engine/context.ts';
import { pairRow } from '../../backend/engine/paired_buckets.ts';
import { hasReceipt } from '../../backend/engine/rows/receipt_rows.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { integer, optional } from '../../backend/state/fields.ts';
import { defineRow, type StateRow } from '../../backend/state/row.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { essential, type Operation } from '../../s3db/database.ts';
import { progressRow } from './progress.ts';
import { OtherSite, type AnswerOf, type BodyOf, type Report } from './protocol.ts';

export const sequenceRow = defineRow<{ readonly number: number; readonly endedLifeMs?: number | undefined }>({
  key: 'site:sequence',
  kind: 'sequence number of this site',
  version: 1,
  fields: { number: integer, endedLifeMs: optional(integer) },
});

export const heardRow = defineRow({
  key: 'site:heard',
  kind: 'sequence number of the other site',
  version: 1,
  fields: { number: integer },
});

const attempts = 10;
/** More than all questions that can be under way, so that they can't catch up with it. */
const leap = 1000;
const readsAtOnce = 64;

type Answer = AnswerOf<'ping'>;

/**
 * A site raises its number when the other one asks, and that one stores the answer. A snapshot from before the question has
 * a lower number than the other site has heard. So whatever a site had before such a question can't vanish unnoticed.
 */
export class Sequence {
  readonly #engine: EngineContext;
  readonly #startedMs: number;
  #running: Promise<unknown> = Promise.resolve();
  #next: Promise<Answer> | undefined;
  /** The receipt numbers that the next `ping` asks the other site to confirm. */
  readonly #receipts: number[] = [];

  constructor(engine: EngineContext) {
    this.#engine = engine;
    this.#startedMs = engine.monotonicMs();
  }

  /** Returns the highest number that the other site has answered. */
  async heard(): Promise<number> {
    return (await heardRow.read(this.#engine.state))?.number ?? 0;
  }

  /**
   * Asks the other site for a new number, and stores it. The answer has none if that site's release has no numbers.
   * @throws RemoteError
   */
  async ask(options: Omit<BodyOf<'ping'>, 'heard'> = {}): Promise<Answer> {
    const { state, remotes, monotonicMs } = this.#engine;
    const pair = await pairRow.read(state);
    if (pair === undefined) return {};
    const other = new OtherSite(remotes, { remote: pair.remote, signal: new AbortController().signal });
    const [heard, askedMs] = [await this.heard(), monotonicMs()];
    const answer = await other.call('ping', { ...options, heard });
    if (answer.sequence === undefined) return answer;
    const { number, uptimeMs } = answer.sequence;
    const hasRestarted = uptimeMs < monotonicMs() - askedMs;
    await this.#update(heardRow, (row) => {
      const known = row?.number ?? 0;
      // A late question may have raised a snapshot's number to one that was given meanwhile. That counts as going back.
      if (known > heard && (hasRestarted || number === known))
        return { number: Math.max(known, number) + leap };
      return number > known ? { number } : undefined;
    });
    return answer;
  }

  /**
   * Returns whether neither site can lose a finished transfer unnoticed any more. Concurrent callers share their questions.
   * @param beganMs start of the transfer, by the monotonic clock
   */
  async covers(beganMs: number, receipts: readonly number[]): Promise<boolean> {
    this.#receipts.push(...receipts);
    // A running question may have been answered before the transfer ended.
    this.#next ??= this.#running.then(() => {
      this.#next = undefined;
      // The call back before the transfer doesn't cover a change whose time was too early.
      const asking = this.ask({ callsBack: true, receipts: this.#receipts.splice(0) });
      this.#running = Promise.allSettled([asking]);
      return asking;
    });
    try {
      const { sequence, isReached } = await this.#next;
      if (sequence === undefined) return true;
      if (receipts.some((number) => sequence.missing?.includes(number) === true)) return false;
      // A process that has started since the transfer may run on a snapshot from before it.
      return isReached === true && sequence.uptimeMs >= this.#engine.monotonicMs() - beganMs;
    } catch (error) {
      if (error instanceof RemoteError) return false;
      throw error;
    }
  }

  /** Answers the other site's question. A copy gives no number, because the original would lack it. */
  async raise(heard: number, receipts: readonly number[] = []): Promise<Answer['sequence']> {
    if ((await this.#engine.place.holdOfCopy()) !== undefined) return undefined;
    await this.check(heard);
    let number = 0;
    await this.#update(sequenceRow, (row) => ({ ...row, number: (number = (row?.number ?? 0) + 1) }));
    // In this order, a state that has the number and lacks one of the writes can't go unnoticed.
    const found = await mapConcurrently(receipts, readsAtOnce, (one) => hasReceipt(this.#engine.state, one));
    const missing = receipts.filter((_, at) => found[at] !== true);
    return { number, uptimeMs: this.#engine.monotonicMs() - this.#startedMs, missing };
  }

  /** Ends this site's life if the other one has heard a number that this one doesn't have. */
  async check(heard = 0): Promise<void> {
    const { state } = this.#engine;
    if (heard <= ((await sequenceRow.read(state))?.number ?? 0)) return;
    const endedLifeMs = (await progressRow.read(state))?.json.life.sinceMs ?? 0;
    await this.#update(sequenceRow, (row) =>
      heard > (row?.number ?? 0) ? { number: heard, endedLifeMs } : undefined,
    );
  }

  /** Returns whether this site was found to have gone back, and has yet to begin a new life. */
  async hasEnded({ sinceMs }: Report['life']): Promise<boolean> {
    return (await sequenceRow.read(this.#engine.state))?.endedLifeMs === sinceMs;
  }

  /** Returns the operations for the end of a pair. The own number stays, because a backup of the other site may have heard it. */
  async forget(): Promise<Operation[]> {
    const { number = 0 } = (await sequenceRow.read(this.#engine.state)) ?? {};
    return [heardRow.delete(), sequenceRow.put({ number })];
  }

  async #update<T>(row: StateRow<T>, change: (row: T | undefined) => T | undefined): Promise<void> {
    if (!(await row.update(this.#engine.state, { change, attempts, conditions: [essential] })))
      throw new Error('other gateways keep changing the sequence numbers of the pair');
  }
}
