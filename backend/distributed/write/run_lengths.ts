import type { Clock } from '../../../base/time/clock.ts';
import { largeChunkBytes } from '../../data_store.ts';
import type { WriteMemory } from './write_memory.ts';

const mib = 1024 * 1024;
/** Largest run, by the bytes of one shard and by those of its content. */
const maxRowBytes = 1.5 * mib;
const maxContentBytes = 6 * mib;
/** Share of that for a run that others follow. */
const usualShare = 0.7;
/** A slower client would hold the memory of a long run for long, and the steps cost little beside its waits. */
const quickBytesPerMs = 4096;

interface RunLengthsOptions {
  readonly data: number;
  readonly blockSizeBytes: number;
  readonly memory: WriteMemory;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/** Chooses the lengths of one write's runs. A transfer has reserved one stripe, so more count as memory of the writes. */
export class RunLengths {
  readonly #options: RunLengthsOptions;
  #last: { readonly sinceMs: number; readonly contentBytes: number } | undefined;
  #heldBytes = 0;

  constructor(options: RunLengthsOptions) {
    this.#options = options;
  }

  /** Returns the number of stripes of the next run, as `RunCutter` asks for it. */
  readonly next = ({ most, chunkBytes }: { readonly most: number; readonly chunkBytes: number }): number => {
    const { data, blockSizeBytes, memory, clock } = this.#options;
    const [last, nowMs, stripeBytes] = [this.#last, clock.monotonicMs(), data * blockSizeBytes];
    const wasQuick = last !== undefined && (nowMs - last.sinceMs) * quickBytesPerMs <= last.contentBytes;
    const fitting = Math.min(
      maxRowBytes / blockSizeBytes,
      maxContentBytes / stripeBytes,
      memory.spareBytes / stripeBytes,
    );
    // The last run may be longer than the others, so that content of a few MiB is one step.
    const longest = most <= fitting ? most : Math.max(1, Math.floor(fitting * usualShare));
    const stripes = wasQuick || (chunkBytes >= largeChunkBytes && most < Infinity) ? longest : 1;
    this.#last = { sinceMs: nowMs, contentBytes: stripes * stripeBytes };
    this.#heldBytes += (stripes - 1) * stripeBytes;
    memory.use((stripes - 1) * stripeBytes);
    return stripes;
  };

  /** Ends the count for the run that was being filled. */
  release(): void {
    this.#options.memory.use(-this.#heldBytes);
    this.#heldBytes = 0;
  }
}
