import { expect, test } from 'vitest';
import { RateLimiter } from '../../backend/rate_limits/rate_limiter.ts';
import { StoredRateLimits } from '../../backend/rate_limits/rows.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { openStore } from './testing/store.ts';

const limited = `
rate_limit = { requests_per_second = 1 }
[buckets.photos]
rate_limit = { bytes_per_second = "1MiB" }
[users.ann]
rate_limit = { requests_per_second = 10, bytes_per_second = 20000 }`;
const plain = '[buckets.photos]\nversioning = "Enabled"\ntags = { a = "b" }\n[users.ann]';

test('a declaration sets, keeps and prunes rate limits, and no limit holds it up', async () => {
  const [state, clock] = [new MemoryState(), new ManualClock()];
  const rateLimits = new StoredRateLimits(state, async () => undefined);
  const store = await openStore({ rateLimiter: new RateLimiter({ state, clock, logger: quietLogger }) });
  const apply = async (text: string, options = {}): Promise<string[]> => {
    const { changes, leftovers, failure } = await store.apply(text, { rateLimits, ...options });
    expect(failure).toBeUndefined();
    await clock.advance(5000);
    const lines = [
      ...changes.map(({ action, place }) => `${action} ${place}`),
      ...leftovers.map(({ place }) => `left ${place}`),
    ];
    return lines.filter((line) => line.endsWith('rate_limit'));
  };
  const places = ['users.ann.rate_limit', 'buckets.photos.rate_limit'];
  const made = ['rate_limit', ...places].map((place) => `create ${place}`);
  expect(await apply(limited, { isDryRun: true })).toEqual(made);
  expect(await rateLimits.list()).toEqual([]);
  expect(await apply(limited)).toEqual(made);
  expect(await rateLimits.list()).toMatchObject([
    { kind: 'account', requestsPerSecond: 1 },
    { kind: 'user', name: 'ann', requestsPerSecond: 10, bytesPerSecond: 20_000 },
    { kind: 'bucket', name: 'photos', bytesPerSecond: 1024 ** 2 },
  ]);
  expect(await apply(limited)).toEqual([]);
  expect(await apply(plain)).toEqual(places.map((place) => `left ${place}`));
  expect(await apply(plain, { prune: true })).toEqual(places.map((place) => `delete ${place}`));
  expect(await apply('rate_limit = {}')).toEqual(['delete rate_limit']);
  expect(await rateLimits.list()).toEqual([]);
  await expect(apply('rate_limit = { bytes_per_second = 5 }')).rejects.toThrow('rate_limit.bytes_per_second');
});
