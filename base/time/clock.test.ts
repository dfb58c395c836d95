import { expect, onTestFinished, test, vi } from 'vitest';
import { foregroundClock } from './clock.ts';

test('a deadline that has passed fires without a warning', async () => {
  const warn = vi.spyOn(process, 'emitWarning');
  onTestFinished(() => warn.mockRestore());
  await new Promise<void>((resolve) => {
    foregroundClock.after(-0.25, resolve);
  });
  expect(warn).not.toHaveBeenCalled();
});
