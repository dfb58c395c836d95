import { sleep, systemClock } from '../../base/time/clock.ts';
import { ListenError } from '../../transport/listen_any.ts';
import type { Identity } from '../certificates/identity.ts';
import type { ProcessContext } from './context.ts';

/** Time for one process to open its port again, and for its peers to connect to it. */
const turnMs = 5000;
const turns = 12;
/** Number of its turns that a listener lets pass for long calls: an hour in all. */
const maxSkippedTurns = 60;

interface ReloadedListener {
  readonly name: string;
  /** Certificate in use. */
  readonly current: Identity;
  readonly read: () => Promise<Identity>;
  readonly use: (next: Identity) => Promise<void>;
  /**
   * Position of this listener among those that hold copies of the same data. With HTTP/3, a new certificate closes the
   * connections. So that not all of them lose theirs when all processes get the signal at once, they take turns.
   */
  readonly position: number;
  /**
   * Returns the age of the oldest call that closing would end. An upload survives the loss of one shard, but one that began
   * before this turn may have lost another in the previous turn. So the listener then waits for its next turn.
   */
  readonly longestCallMs?: () => number;
}

/**
 * Updates the certificate of a listener between nodes on SIGHUP, if it has changed. If the listener had to be closed for
 * this and can't be opened again, the process ends.
 */
export function reloadListener(
  { onReload, fatal }: Pick<ProcessContext, 'onReload' | 'fatal'>,
  { name, current, read, use, position, longestCallMs = () => 0 }: ReloadedListener,
): void {
  let used = current;
  onReload(name, async () => {
    if (isSame(await read(), used)) return;
    await sleep((position % turns) * turnMs, { clock: systemClock });
    for (let skipped = 0; skipped < maxSkippedTurns && longestCallMs() > turnMs / 2; skipped++) {
      await sleep(turns * turnMs, { clock: systemClock });
    }
    const next = await read();
    try {
      await use(next);
    } catch (error) {
      if (error instanceof ListenError) fatal(error);
      throw error;
    }
    used = next;
  });
}

function isSame(a: Identity, b: Identity): boolean {
  return a.cert === b.cert && a.key === b.key && a.ca === b.ca;
}
