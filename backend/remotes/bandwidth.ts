import { randomUUID } from 'node:crypto';
import type { Clock } from '../../base/time/clock.ts';
import { Pace } from '../../base/async/pace.ts';
import { UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import type { GlobalState } from '../state/global_state.ts';
import { sharerRows } from './remote_rows.ts';

const announceMs = 2000;
const forgetMs = 10_000;

interface BandwidthOptions {
  readonly remote: string;
  /** Returns the current limit, if there is one. */
  readonly bytesPerSecond: () => Promise<number | undefined>;
  readonly state: GlobalState;
  readonly clock: Clock;
}

/**
 * The bandwidth limit of a remote, divided among the processes that use it now. `SharedPace` can't count them, because
 * a job's lease doesn't tell which remote it works for.
 */
export class Bandwidth {
  readonly #options: BandwidthOptions;
  readonly #id = randomUUID();
  readonly #pace: Pace;
  #bytesPerSecond = Infinity;
  #sharers = 1;
  #announcedMs = -Infinity;

  constructor(options: BandwidthOptions) {
    this.#options = options;
    this.#pace = new Pace({ perSecond: () => this.#bytesPerSecond, clock: options.clock });
  }

  /** Resolves when the limit allows that many more bytes. */
  async take(bytes: number, signal?: AbortSignal): Promise<void> {
    this.#bytesPerSecond = (await this.#options.bytesPerSecond()) ?? Infinity;
    if (this.#bytesPerSecond === Infinity) return;
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#announcedMs >= announceMs) {
      this.#announcedMs = nowMs;
      await this.#announce();
    }
    await this.#pace.take(bytes * this.#sharers, signal);
  }

  async #announce(): Promise<void> {
    const { state, remote, clock } = this.#options;
    const row = sharerRows.at(remote);
    try {
      const from = await row.find(state);
      const nowMs = state.timeMs() ?? clock.nowMs();
      const others = (from?.row.sharers ?? []).filter(
        ({ id, atMs }) => id !== this.#id && Math.abs(nowMs - atMs) < forgetMs,
      );
      this.#sharers = others.length + 1;
      const to = { sharers: [...others, { id: this.#id, atMs: nowMs }] };
      if (!(await row.replace(state, { from, to }))) this.#announcedMs = -Infinity;
    } catch (error) {
      // A transfer goes on with its last share while the metadata takes no writes.
      if (!(error instanceof UnavailableError || error instanceof UnknownOutcomeError)) throw error;
    }
  }
}
