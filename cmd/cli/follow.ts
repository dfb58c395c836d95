import { setTimeout as delay } from 'node:timers/promises';
import { UsageError } from '../../server/errors.ts';
import type { Output } from './output.ts';

/** State of work that runs in the store. */
export interface WorkState {
  /** `unknown`: no work is seen, but a source that could show some is missing. `text` then names it. */
  readonly stage: 'done' | 'running' | 'unknown';
  readonly text: string;
  /** From 0 to 1; undefined while the total isn't known. */
  readonly share?: number | undefined;
  /** Makes the lines in a log rare; see `Output.progress`. */
  readonly phase?: string;
}

const pollMs = 1000;
/** Long work should outlast the restart of a gateway. */
const maxSilenceMs = 60_000;
/** The exit code that shells give a process that SIGINT ended. */
const interrupted = 130;

/**
 * Shows the progress of work that runs in the store until it is done. Ctrl-C ends only the waiting.
 * @param work.again the command that shows the work again, such as `s3d admin heal status -wait`
 * @param work.read gets a signal that Ctrl-C aborts
 * @param work.silenceMs how long the state may be unknown; default: a minute
 * @returns undefined when the work is done, or the exit code after Ctrl-C
 * @throws UsageError if the state has been unknown for too long
 */
export async function follow(
  output: Output,
  work: {
    readonly read: (signal: AbortSignal) => Promise<WorkState>;
    readonly again: string;
    readonly silenceMs?: number;
  },
): Promise<number | undefined> {
  const left = new AbortController();
  const leave = (): void => left.abort();
  process.once('SIGINT', leave);
  try {
    for (let heardMs = performance.now(); !left.signal.aborted;) {
      try {
        const { stage, text, share, phase } = await work.read(left.signal);
        if (stage === 'done') return undefined;
        if (stage === 'unknown')
          throw new UsageError(`can't tell whether the work is done: ${text}`, { kind: 'unavailable' });
        heardMs = performance.now();
        output.progress(text, share, { phase });
      } catch (error) {
        const isTemporary =
          error instanceof UsageError && ['unreachable', 'unavailable'].includes(error.kind);
        if (!isTemporary || performance.now() - heardMs > (work.silenceMs ?? maxSilenceMs)) throw error;
        output.progress(error.message);
      }
      await delay(pollMs);
    }
    output.warn(`the work goes on; '${work.again}' shows it again`);
    return interrupted;
  } finally {
    process.off('SIGINT', leave);
    output.endProgress();
  }
}
