import type { Suggestion } from '../../admin/cluster/api.ts';
import type { ThreadContext } from './thread_context.ts';
import type { SharedByThreads } from './threads/offers.ts';
import type { Threads } from './threads/threads.ts';
import type { Handed } from './threads/handed.ts';

/** Context of a thread, with its place in the process. */
export interface ProcessContext extends ThreadContext {
  /** Set in the main thread, unless it is the only one. */
  readonly threads?: Threads | undefined;
  /** Set in the other threads: what they share with the main thread, which alone runs the background jobs. */
  readonly mainThread?: SharedByThreads;
  /** Set in a gateway thread: the encryption keys of the main thread. */
  readonly handedKeys?: Handed<Uint8Array>;
  /** Reads the notes that the command which started the process adds to `health`. */
  readonly suggestions?: (() => Promise<readonly Suggestion[]>) | undefined;
}

/** Returns the number of threads that divide the cache and the memory for transfers now. `settings` tell of a change. */
export function sharersOf({ threads, mainThread }: ProcessContext): number {
  const shared = threads ?? mainThread;
  return shared === undefined ? 1 : Atomics.load(shared.sharers, 0);
}
