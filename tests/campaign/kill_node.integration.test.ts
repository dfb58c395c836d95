import { expect, it } from 'vitest';
import { testSeed } from '../fuzz/seed.ts';
import { isShortRun } from '../../base/testing/short_run.ts';
import { runKillCampaign } from './kill_campaign.ts';

it(
  'a shard node loses nothing that it acknowledged when it is killed under load, again and again',
  { timeout: 180_000 },
  async () => {
    const kills = isShortRun ? 7 : 20;
    const counts = await runKillCampaign({
      kills,
      seed: testSeed,
      binaryEvery: 7,
      verifyEvery: isShortRun ? 2 : 6,
    });
    expect(counts.kills).toBe(kills);
    expect(counts.verified).toBeGreaterThan(2);
    expect(counts.checked).toBeGreaterThan(5 * kills);
    expect(counts.puts).toBeGreaterThan(kills);
  },
);
