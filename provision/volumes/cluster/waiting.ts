import { sleep } from '../../../base/time/clock.ts';
import { UsageError } from '../../../server/errors.ts';

/** Time for which a start waits for names and for other hosts. */
export const limitMs = 10 * 60_000;

/** How a start waits for names and for other hosts. */
export interface Patience {
  readonly limitMs: number;
  /** Shows the operator a line. */
  readonly say: (line: string) => void;
}

const pauseMs = 500;
/** Time after which an unchanged reason is shown again. */
const repeatMs = 30_000;

/**
 * Repeats `attempt` for as long as it returns a text, which says what it waits for. The limit begins again whenever
 * `isAdvancing` says so.
 * @throws UsageError with the last such text if the limit has passed
 */
export async function waitFor<T extends object>(
  attempt: () => Promise<T | string>,
  { limitMs, say, isAdvancing }: Patience & { readonly isAdvancing?: () => boolean },
): Promise<T> {
  let endMs = performance.now() + limitMs;
  let said = { reason: '', atMs: 0 };
  for (;;) {
    const result = await attempt();
    if (typeof result !== 'string') return result;
    const nowMs = performance.now();
    if (isAdvancing?.() === true) endMs = nowMs + limitMs;
    if (nowMs >= endMs) throw new UsageError(`gave up waiting for ${result}`, { kind: 'unavailable' });
    if (result !== said.reason || nowMs - said.atMs >= repeatMs) {
      said = { reason: result, atMs: nowMs };
      say(`waiting for ${result}`);
    }
    await sleep(pauseMs);
  }
}
