import type { ThreadContext } from './thread_context.ts';
import type { SharedByThreads } from './threads/offers.ts';
import type { Threads } from './threads/threads.ts';

/** Context of a thread, with its place in the process. */
export interface ProcessContext extends ThreadContext {
  /** Set in the main thread, unless it is the only one. */
  readonly threads?: Threads | undefined;
  /** Set in the other threads: what they share with the main thread, which alone runs the background jobs. */
  readonly mainThread?: SharedByThreads;
}
