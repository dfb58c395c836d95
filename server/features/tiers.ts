import { unread, type Problem } from '../../admin/cluster/verdict.ts';
import { readTierHealth, type TierHealth } from '../../backend/engine/tiers/tiers.ts';
import { counted } from '../../base/text/counted.ts';
import { readGauge } from '../metrics/instruments.ts';
import { sharedReading } from '../metrics/reading.ts';
import { healthReading, type Feature } from './feature.ts';

/** Reports what the engine's jobs have found out about the tiers. */
export const tiers: Feature = {
  metrics: ({ registry, engine }) => {
    const read = sharedReading(() => readTierHealth(engine));
    const gauge = (name: string, help: string, value: (tier: TierHealth) => number | undefined): void =>
      readGauge(registry, {
        name,
        help,
        labelNames: ['tier'],
        read: async () =>
          (await read())?.flatMap((tier) => {
            const known = value(tier);
            return known === undefined ? [] : [[{ tier: tier.name }, known] as const];
          }),
      });
    gauge(
      's3d_tier_unreadable_versions',
      "Versions that the tier's check could not read; absent while that isn't known",
      ({ check }) => (check.state === 'unknown' ? undefined : check.unreadable),
    );
    gauge('s3d_tier_owned', '1 if this store is known to own the tier, else 0', ({ ownership }) =>
      Number(ownership === 'own'),
    );
  },
  warnings: ({ engine }) => {
    // Commands change this state, and `health` should agree with them at once. It is only a few rows.
    const read = sharedReading(() => readTierHealth(engine), { ...healthReading, keepMs: () => 200 });
    return async () => {
      const all = await read();
      return all === undefined ? [unread('the state of the tiers')] : tierWarnings(all);
    };
  },
};

/** Returns the warnings for `/health`. They name no tier and no remote, because they are public. */
function tierWarnings(all: readonly TierHealth[]): Problem[] {
  const about = (fits: (tier: TierHealth) => boolean, say: (some: string) => string): string[] => {
    const count = all.filter(fits).length;
    return count === 0 ? [] : [`${say(counted(count, 'tier'))}; see 's3d admin tier list'`];
  };
  const bad = [
    about(
      ({ check }) => check.state === 'damaged',
      (some) => `content in ${some} can't be read`,
    ),
    about(
      ({ ownership }) => ownership !== 'own' && ownership !== 'unknown',
      (some) => `this store doesn't own ${some}, and deletes nothing there`,
    ),
  ];
  const open = [
    about(
      ({ check }) => check.state === 'unknown',
      (some) => `the content of ${some} has not been checked`,
    ),
    about(
      ({ ownership }) => ownership === 'unknown',
      (some) => `the owner's mark of ${some} could not be renewed`,
    ),
  ];
  return [...bad.flat(), ...open.flat().map((unknown) => ({ unknown }))];
}
