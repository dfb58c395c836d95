import { Registry } from 'prom-client';
import { expect, onTestFinished, test, vi } from 'vitest';
import { dayMs, startOf, trafficIntervalMs } from '../../admin/history/source.ts';
import { summarizeTraffic } from '../../admin/history/traffic.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { quietLogger as logger } from '../../base/testing/quiet_logger.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { s3Metrics } from '../metrics/requests.ts';
import { readTotals } from './figures.ts';
import { HistoryRecorder, type RecorderOptions } from './recorder.ts';
import { timeKey, trafficPrefix } from './rows.ts';

const tickMs = 10_020;

/** Returns a store whose clock is at the start of an interval, and a function that starts a gateway. */
async function setUp() {
  const clock = new ManualClock();
  await clock.advance(trafficIntervalMs - (clock.nowMs() % trafficIntervalMs));
  const state = new MemoryState();
  function start(name: string, options: Partial<RecorderOptions> = {}) {
    const registry = new Registry();
    const metrics = s3Metrics(registry);
    const gateway = { name, adminUrl: `https://${name}`, servesS3: true };
    const recorder = new HistoryRecorder({
      ...{ state, logger, clock, gateway, totals: () => readTotals(registry) },
      work: async () => ({ jobs: [], eventTargets: [] }),
      capacity: async () => ({ storedBytes: 1, usedBytes: 2, freeBytes: 3 }),
      hasRoom: async () => true,
      ...options,
    });
    recorder.start();
    onTestFinished(() => recorder.close());
    const serve = (count: number, { status = 200, durationMs = 2, operation = 'GetObject' } = {}): void => {
      for (let i = 0; i < count; i++)
        metrics.requestFinished({
          operation,
          method: 'GET',
          status,
          durationMs,
          receivedBytes: 1,
          sentBytes: 10,
        });
    };
    const read = async () =>
      summarizeTraffic((await recorder.traffic(clock.startMs)).rows, { nowMs: clock.nowMs() });
    return { recorder, serve, read };
  }
  // A gateway that has just started sets its first timer a moment later.
  const pass = (ms: number): Promise<void> => clock.advance(0).then(() => clock.advance(ms));
  return { pass, clock, state, start };
}

test('adds up gateways and their histograms, and counts its own requests at once and only once', async () => {
  const { pass, start } = await setUp();
  const [a, b] = [start('a'), start('b')];
  a.serve(90);
  b.serve(7, { status: 404, operation: 'HeadObject' });
  b.serve(3, { status: 503, durationMs: 40_000 });
  expect((await a.read()).total.requests).toBe(90);
  await pass(tickMs);
  const figures = {
    requests: 100,
    client_errors: 7,
    server_errors: 3,
    received_bytes: 100,
    sent_bytes: 1000,
  };
  expect(await a.read()).toMatchObject({
    intervals: [{ ...figures, p50_ms: 2.5, p99_ms: 60_000, gateways: 2, seconds: 10.02 }],
    gateways: [
      { name: 'a', requests: 90, p99_ms: 2.5 },
      { name: 'b', requests: 10 },
    ],
  });
});

test('a restart keeps the requests of its interval, and the time without a process is a gap', async () => {
  const { pass, start } = await setUp();
  for (const count of [5, 2]) {
    const { serve, recorder } = start('a');
    serve(count);
    await recorder.close();
  }
  await pass(2 * trafficIntervalMs);
  const { intervals } = await start('a').read();
  expect(intervals).toMatchObject([
    { requests: 7, gateways: 1, seconds: 300 },
    { requests: 0, p50_ms: null },
  ]);
  expect(Date.parse(intervals[1]!.start) - Date.parse(intervals[0]!.start)).toBe(2 * trafficIntervalMs);
});

test('an idle gateway writes once in each interval', async () => {
  const { pass, state, start } = await setUp();
  const { read } = start('a');
  await pass(tickMs);
  const batches = vi.spyOn(state, 'batch');
  await pass(3 * trafficIntervalMs);
  expect(batches).toHaveBeenCalledTimes(3);
  expect((await read()).intervals.map(({ requests }) => requests)).toEqual([0, 0, 0, 0]);
});

test.each(['away', 'full', 'without room'])(
  'figures are missing while the database is %s, and follow later',
  async (fault) => {
    const { pass, state, start } = await setUp();
    let hasRoom = fault !== 'without room';
    state.isNearlyFull = fault === 'full';
    state.failure = fault === 'away' ? new UnavailableError('no leader') : undefined;
    start('a', { hasRoom: async () => hasRoom }).serve(4);
    await pass(trafficIntervalMs + tickMs);
    expect(state.rows.size).toBe(0);
    [hasRoom, state.isNearlyFull, state.failure] = [true, false, undefined];
    await pass(tickMs);
    expect((await start('b').read()).intervals.map(({ requests }) => requests)).toEqual([4, 0]);
  },
);

test('deletes the old rows of a gateway that is gone, and keeps the capacity for longer', async () => {
  const { pass, clock, state, start } = await setUp();
  const visit = async (name: string) => {
    const { recorder, serve, read } = start(name);
    serve(1);
    await pass(tickMs);
    await recorder.close();
    const samples = (await recorder.capacity(clock.startMs - dayMs)).length - 1;
    const reports = (await recorder.reports()).map((report) => report.name);
    return { traffic: (await read()).gateways.map((one) => one.name), reports, samples };
  };
  await visit('a');
  await pass(dayMs - tickMs);
  expect(await visit('b')).toEqual({ traffic: ['a', 'b'], reports: ['b', 'a'], samples: 2 });
  await pass(2 * dayMs);
  expect(await visit('c')).toEqual({ traffic: ['c'], reports: ['c'], samples: 3 });
  await pass(92 * dayMs);
  expect(await visit('d')).toEqual({ traffic: ['d'], reports: ['d'], samples: 1 });
  expect(state.rows.size).toBe(3);
});

test('reads only the intervals that are asked for, and skips a row of a later version', async () => {
  const { pass, clock, state, start } = await setUp();
  start('a');
  await pass(2 * trafficIntervalMs + tickMs);
  const fromMs = startOf(clock.nowMs(), trafficIntervalMs) - trafficIntervalMs;
  await state.set('state', timeKey(trafficPrefix, fromMs), Buffer.of(2));
  const { rows } = await start('b').recorder.traffic(fromMs);
  expect(rows.filter(({ gateway }) => gateway === 'a').map(({ startMs }) => startMs - fromMs)).toEqual([
    trafficIntervalMs,
    0,
  ]);
});
