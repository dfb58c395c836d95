import { expect, it } from 'vitest';
import { searchCrashes } from './search.ts';

it(
  'nothing acknowledged is lost or served wrong, whichever call the machine stops at',
  { timeout: 600_000 },
  async () => {
    // `make crash-points` tries many more, also in every run of CI.
    const points = 300;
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
