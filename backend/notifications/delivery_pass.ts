import assert from 'node:assert/strict';
import { Waiters } from '../../base/async/waiting.ts';
import type { Row } from '../state/state_rows.ts';
import { failuresOfOutage, type DeliveryPace } from './delivery_pace.ts';
import { eventIdOf } from './queue_rows.ts';
import type { Chain, QueueWindow } from './queue_window.ts';

/** Time after which a pass begins no further delivery. */
const passMs = 3000;
/** Time between two deletions of the events that are done. After a crash, those of this time are sent again. */
const settleEveryMs = 100;
/** Time between two reads at the end of the queue. */
const pollMs = 200;

/** What has become of an event that leaves the queue. */
export type Settled = { readonly row: Row } & (
  { readonly outcome: 'delivered' | 'expired' } | { readonly outcome: 'refused'; readonly reason: string }
);

interface PassOptions {
  readonly window: QueueWindow;
  readonly pace: DeliveryPace;
  readonly signal: AbortSignal;
  /** Tries one delivery, and never rejects. Returns undefined if the event stays in the queue. */
  readonly attempt: (row: Row) => Promise<Settled | undefined>;
  /** Takes events out of the queue, in their order. */
  readonly settle: (events: readonly Settled[]) => Promise<void>;
}

/**
 * Sends the events of a queue for a few seconds: those of different objects at the same time, and those of one object each
 * after the one before is settled. The queue is read and changed meanwhile, so deliveries don't wait for the metadata.
 */
export class DeliveryPass {
  readonly #options: PassOptions;
  readonly #begunMs = performance.now();
  readonly #progress = new Waiters();
  /** Chains whose first event can be sent now, by whether it has failed before. */
  readonly #ready: Readonly<Record<'first' | 'again', Chain[]>> = { first: [], again: [] };
  readonly #settled: Settled[] = [];
  #inFlight = 0;
  #readMs = 0;
  #failuresInRow = 0;
  #hasAnswer = false;
  #isStopped = false;

  constructor(options: PassOptions) {
    this.#options = options;
  }

  /** Returns whether the pass has ended only because its time was over. */
  async run(): Promise<boolean> {
    try {
      while (!this.#isOver) {
        if (this.#needsRows) await this.#read();
        else if (this.#inFlight > 0) await this.#progress.wait(settleEveryMs);
        else if (this.#settled.length === 0) return false;
        await this.#settle();
      }
      return !this.#isStopped;
    } finally {
      this.#isStopped = true;
      while (this.#inFlight > 0) await this.#progress.wait(settleEveryMs);
      await this.#settle();
    }
  }

  get #isOver(): boolean {
    return this.#isStopped || this.#options.signal.aborted || performance.now() - this.#begunMs >= passMs;
  }

  get #needsRows(): boolean {
    const { window, pace } = this.#options;
    if (window.isFull || (window.isAtEnd && performance.now() - this.#readMs < pollMs)) return false;
    return this.#ready.first.length < 2 * pace.inFlight;
  }

  async #read(): Promise<void> {
    const { window, pace } = this.#options;
    for (const chain of await window.read()) {
      const turn = pace.turnOf(eventIdOf(firstRow(chain).key));
      if (turn !== 'later') this.#ready[turn].push(chain);
    }
    this.#readMs = performance.now();
    this.#fill();
  }

  async #settle(): Promise<void> {
    const events = [...this.#settled];
    if (events.length === 0) return;
    await this.#options.settle(events);
    this.#settled.splice(0, events.length);
    this.#options.window.removed(events.map(({ row }) => row.key));
  }

  #fill(): void {
    const { first, again } = this.#ready;
    while (!this.#isOver && this.#inFlight < this.#options.pace.inFlight) {
      // Events that always fail must not make a destination look down before any other was tried.
      const chain = this.#hasAnswer ? (again.shift() ?? first.shift()) : (first.shift() ?? again.shift());
      if (chain === undefined) return;
      void this.#send(chain);
    }
  }

  async #send(chain: Chain): Promise<void> {
    const { attempt, window } = this.#options;
    this.#inFlight += 1;
    const settled = await attempt(firstRow(chain));
    this.#inFlight -= 1;
    if (settled !== undefined) {
      this.#settled.push(settled);
      if (window.advance(chain)) this.#ready.first.unshift(chain);
    }
    if (settled === undefined || settled.outcome === 'expired') {
      if (++this.#failuresInRow >= failuresOfOutage) this.#isStopped = true;
    } else {
      this.#failuresInRow = 0;
      this.#hasAnswer = true;
    }
    this.#fill();
    if (this.#inFlight === 0 || this.#needsRows) this.#progress.wakeAll();
  }
}

function firstRow({ rows: [row] }: Chain): Row {
  assert(row !== undefined, 'an empty chain leaves the window');
  return row;
}
