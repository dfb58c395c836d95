import { onTestFinished, vi } from 'vitest';
import { systemClock } from '../../base/time/clock.ts';

/**
 * Until the end of the test, the drivers that choose a protocol try the second one only if the first one fails, and not
 * because a busy machine makes it slow.
 */
export function useEndlessHeadStart(): void {
  const after = vi.spyOn(systemClock, 'after').mockReturnValue(() => undefined);
  onTestFinished(() => after.mockRestore());
}
