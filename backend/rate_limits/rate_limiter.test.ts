import { beforeEach, describe, expect, test } from 'vitest';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { MemoryState } from '../testing/memory_state.ts';
import { RateLimiter } from './rate_limiter.ts';
import { limitsRow, maxRateLimits, StoredRateLimits, useRows, type Tenant } from './rows.ts';

const tenant: Tenant = { kind: 'bucket', accountId: 'a', name: 'photos' };
const stepMs = 10;

let clock: ManualClock;
let state: MemoryState;
let limits: StoredRateLimits;
let warnings: string[];
beforeEach(async () => {
  clock = new ManualClock();
  state = Object.assign(new MemoryState(), { timeMs: () => clock.nowMs() });
  limits = new StoredRateLimits(state, async () => undefined);
  warnings = [];
  await limits.set({ ...tenant, requestsPerSecond: 100 });
});

function gateway(): RateLimiter {
  const warn = (_fields: unknown, message?: string): void => void warnings.push(message ?? '');
  return new RateLimiter({ state, clock, logger: { warn } });
}

/** Returns gateways that don't begin their rounds in the same moment. */
async function gateways(count: number): Promise<RateLimiter[]> {
  const all = Array.from({ length: count }, gateway);
  for (const one of all) {
    await request(one);
    await clock.advance(1000 / count);
  }
  return all;
}

async function request(limiter: RateLimiter): Promise<boolean> {
  await limiter.refresh();
  const meter = limiter.meterOf(tenant);
  if (meter?.allowsRequest() === false) return false;
  meter?.countRequest();
  return true;
}

/** Sends requests evenly at a rate to each gateway, and returns how many a second each has admitted. */
async function load(
  all: readonly RateLimiter[],
  rates: readonly number[],
  seconds: number,
): Promise<number[]> {
  const admitted = all.map(() => 0);
  for (let step = 0; step < (seconds * 1000) / stepMs; step++) {
    for (const [at, limiter] of all.entries()) {
      const sentBy = (steps: number): number => Math.floor((steps * stepMs * (rates[at] ?? 0)) / 1000);
      for (let sent = sentBy(step); sent < sentBy(step + 1); sent++)
        if (await request(limiter)) admitted[at]! += 1;
    }
    await clock.advance(stepMs);
  }
  return admitted.map((count) => count / seconds);
}

function expectNear(rates: number | readonly number[], wanted: number, tolerance = 0.1): void {
  const total = [rates].flat().reduce((sum, rate) => sum + rate, 0);
  expect(total).toBeGreaterThanOrEqual(wanted * (1 - tolerance));
  expect(total).toBeLessThanOrEqual(wanted * (1 + tolerance));
}

describe('a tenant that sends ten times its limit', () => {
  test.each([[[1000]], [[500, 500]], [[970, 25, 5]], [[125, 125, 125, 125, 125, 125, 125, 125]]])(
    'gets its limit with the load %j, counted from the first request',
    async (rates) => {
      const all = await gateways(rates.length);
      expectNear(await load(all, rates, 40), 100, 0.15);
      expectNear(await load(all, rates, 10), 100, 0.05);
    },
  );

  test('gets a limit that is smaller than the number of gateways', async () => {
    await limits.set({ ...tenant, requestsPerSecond: 2 });
    const all = await gateways(5);
    await load(all, [4, 4, 4, 4, 4], 20);
    expectNear(await load(all, [4, 4, 4, 4, 4], 40), 2, 0.15);
  });

  test('gains little by pausing between bursts, or by going from gateway to gateway', async () => {
    const all = await gateways(4);
    for (const patternOf of [
      (round: number) => all.map(() => (round % 2 === 0 ? 500 : 0)),
      (round: number) => all.map((_, at) => (round % 4 === at ? 1000 : 0)),
    ]) {
      const rounds = [];
      for (let round = 0; round < 32; round++) rounds.push(...(await load(all, patternOf(round), 2)));
      expect(rounds.reduce((sum, rate) => sum + rate) / 32).toBeLessThan(120);
    }
  });

  test('gets its limit of bytes, however its transfers are spread', async () => {
    const rate = 1024 ** 2;
    await limits.set({ ...tenant, bytesPerSecond: rate });
    const end = new AbortController();
    let movedBytes = 0;
    const transfer = async (limiter: RateLimiter): Promise<void> => {
      const meter = limiter.meterOf(tenant)!;
      const running = meter.beginTransfer(Infinity);
      while (!end.signal.aborted) {
        const bytes = meter.pieceBytes;
        await meter.wait(running.take(bytes), end.signal);
        movedBytes += bytes;
      }
    };
    const [a, b, c] = (await gateways(3)) as [RateLimiter, RateLimiter, RateLimiter];
    const transfers = [a, b, b, ...Array<RateLimiter>(10).fill(c)].map(transfer);
    await clock.advance(30_000);
    expectNear(movedBytes / 30, rate, 0.15);
    movedBytes = 0;
    await clock.advance(10_000);
    expectNear(movedBytes / 10, rate, 0.05);
    end.abort();
    await Promise.all(transfers);
  });

  test('leaves a modest client at another gateway alone', async () => {
    const all = await gateways(2);
    await load(all, [1000, 20], 10);
    expect((await load(all, [1000, 20], 10))[1]).toBe(20);
  });
});

test('a tenant below its limit is never refused, wherever its load goes', async () => {
  const all = await gateways(3);
  for (const rates of [
    [80, 0, 0],
    [0, 80, 0],
    [30, 30, 20],
    [0, 0, 80],
  ])
    expect(await load(all, rates, 5)).toEqual(rates);
});

test('the share of a dead gateway goes to the others, and its row is deleted', async () => {
  const [dying, other] = (await gateways(2)) as [RateLimiter, RateLimiter];
  await load([dying, other], [500, 500], 15);
  await dying.close();
  await load([other], [500], 6);
  expectNear(await load([other], [500], 10), 100);
  await load([other], [10], 50);
  expect(await Array.fromAsync(useRows.scan(state))).toHaveLength(1);
});

test('limits and shares hold while the database is down, with one warning of each kind', async () => {
  const all = await gateways(2);
  await load(all, [500, 500], 25);
  state.failure = new UnavailableError('down');
  expectNear(await load(all, [500, 500], 20), 100);
  expect(warnings).toHaveLength(4);
  state.failure = undefined;
  await limits.set(tenant);
  await load(all, [500, 500], 3);
  expect(await load(all, [500, 500], 1)).toEqual([500, 500]);
});

test('a database that hangs delays requests once, by half a second', async () => {
  const limiter = gateway();
  state.get = () => new Promise(() => undefined);
  const first = request(limiter);
  await clock.advance(500);
  expect(await first).toBe(true);
  await clock.advance(10_000);
  expect(await request(limiter)).toBe(true);
});

test('the first request after a pause waits for the limits, and an idle gateway touches no row', async () => {
  const limiter = gateway();
  await load([limiter], [10], 2);
  await clock.advance(15_000);
  expect(await Array.fromAsync(useRows.scan(state))).toEqual([]);
  state.failure = new Error('touched');
  await clock.advance(60_000);
  expect(warnings).toEqual([]);
  state.failure = undefined;
  await limits.set({ ...tenant, requestsPerSecond: 1 });
  expect([await request(limiter), await request(limiter)]).toEqual([true, false]);
});

describe('the stored limits', () => {
  test('are set only when all gateways know them, but can always be lifted', async () => {
    const gated = new StoredRateLimits(state, (version) => Promise.reject(new Error(`needs ${version}`)));
    await expect(gated.set({ ...tenant, requestsPerSecond: 5 })).rejects.toThrow('needs 9');
    state.isNearlyFull = true;
    await gated.set(tenant);
    expect(await limits.list()).toEqual([]);
  });

  test('have a bound, at which they can still be changed', async () => {
    const many = Array.from({ length: maxRateLimits }, (_, i) => ({
      ...tenant,
      name: `b${i}`,
      requestsPerSecond: 1,
    }));
    await limitsRow.write(state, { limits: many });
    await expect(limits.set({ ...tenant, requestsPerSecond: 1 })).rejects.toThrow('1000 rate limits');
    await limits.set({ ...tenant, name: 'b7', requestsPerSecond: 2 });
    expect(await limits.list()).toHaveLength(maxRateLimits);
  });
});
