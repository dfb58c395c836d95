import { expect, it } from 'vitest';
import { isShortRun } from '../../base/testing/short_run.ts';
import { searchCrashes } from './search.ts';

it(
  'nothing acknowledged is lost or served wrong, whichever call the machine stops at',
  { timeout: 600_000 },
  async () => {
    // A short run of CI has a stage of its own for more of them.
    const points = isShortRun ? 300 : 1500;
    const { crashes } = await searchCrashes({
      points,
      seconds: Infinity,
      seed: 1000,
      step: 1,
      only: undefined,
    });
    expect(crashes).toBeGreaterThan(points / 5);
  },
);
