import type { EngineContext } from '../context.ts';
import { readsOfGateways } from '../content/shared_reads.ts';

/**
 * What space is scarce for. `content`: the disks of the data store are nearly full. `inline`: a disk of the metadata is, so
 * content that lies there is freed. `metadata`: it is so full that even the small rows of other content count.
 */
export type SpaceKind = 'content' | 'inline' | 'metadata';

/** Returns whether so little space is free that deleted content should not wait to be freed. */
export type IsSpaceScarce = (kind: SpaceKind) => Promise<boolean>;

/**
 * Minimum time between a deletion and the removal of the bytes while space is scarce, or if there are other gateways.
 * A read that found the object before it was deleted has begun by then, and its gateway has told the others.
 */
export const scarceDelayMs = 10_000;
/**
 * Shares of the garbage that the first steps free. The last one repeats. How much space a removal yields shows only after
 * a compaction, so the steps grow until the disks say that it is enough.
 */
const shares = [1 / 8, 1 / 4, 1 / 2, 1];
/** Time after a step in which compaction can turn it into free space. */
const settleMs = 8000;

/** Garbage that one pass may remove before the delay has passed. */
export interface EarlyStep {
  readonly scarce: ReadonlySet<SpaceKind>;
  /** Share of the bytes to remove, the oldest first. */
  readonly share: number;
  /** Only content that was deleted until this time of the store: `isRead` may not know the reads of later content. */
  readonly untilMs: number;
  /** Returns whether any gateway may still read the content. */
  readonly isRead: (contentId: Uint8Array) => boolean;
}

/** Decides how much garbage is freed early, in growing steps for as long as space is scarce. */
export class ScarceSpace {
  readonly #context: EngineContext;
  readonly #isScarce: IsSpaceScarce;
  #scarce: ReadonlySet<SpaceKind> = new Set();
  #steps = 0;
  #settledMs = -Infinity;

  constructor(context: EngineContext, isScarce: IsSpaceScarce) {
    this.#context = context;
    this.#isScarce = isScarce;
  }

  /** Whether the last step may not show in the free space yet. */
  get isSettling(): boolean {
    return this.#context.monotonicMs() < this.#settledMs;
  }

  /** Returns where space is scarce now. */
  async check(): Promise<ReadonlySet<SpaceKind>> {
    const kinds = ['content', 'inline', 'metadata'] as const;
    const answers = await Promise.all(kinds.map((kind) => this.#isScarce(kind)));
    const scarce = new Set(kinds.filter((_, at) => answers[at]));
    if ([...scarce].some((kind) => !this.#scarce.has(kind))) {
      this.#steps = 0;
      this.#context.logger.warn(
        { scarce: [...scarce], delayMs: scarceDelayMs },
        'free space is scarce: deleted content is freed as soon as no download needs it',
      );
    }
    this.#scarce = scarce;
    return scarce;
  }

  /** Returns the next step. Undefined if there is enough space. */
  async nextStep(): Promise<EarlyStep | undefined> {
    const scarce = await this.check();
    const { state, reads } = this.#context;
    const nowMs = state.timeMs();
    if (scarce.size === 0 || nowMs === undefined) return undefined;
    const elsewhere = await readsOfGateways(state, nowMs);
    return {
      scarce,
      share: shares[this.#steps] ?? 1,
      untilMs: nowMs - scarceDelayMs,
      isRead: (contentId) => reads.has(contentId) || elsewhere.has(contentId),
    };
  }

  /** Notes that a step has freed something. */
  stepTaken(): void {
    this.#steps++;
    this.#settledMs = this.#context.monotonicMs() + settleMs;
  }

  /** Notes that there is no garbage, so that a later shortage begins with a small step again. */
  reset(): void {
    this.#steps = 0;
  }
}
