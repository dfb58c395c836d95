import { Registry } from 'prom-client';
import { expect, onTestFinished, test, vi } from 'vitest';
import { dayMs, startOf, trafficIntervalMs } from '../../admin/history/source.ts';
import { summarizeTraffic } from '../../admin/history/traffic.ts';
import type { DescribedJob } from '../../admin/jobs/api.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import type { Clock } from '../../base/time/clock.ts';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { quietLogger as logger } from '../../base/testing/quiet_logger.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { s3Metrics } from '../metrics/requests.ts';
import { readTotals } from './figures.ts';
import { HistoryRecorder, type RecorderOptions } from './recorder.ts';
import { encodeReport, timeKey, trafficPrefix } from './rows.ts';

const tickMs = 10_020;
const withNode = { work: async () => ({ jobs: [{ scope: 'node' } as DescribedJob], eventTargets: [] }) };

/** Returns a clock whose wall time is wrong by `errorMs`. */
function wrongClock(clock: Clock, errorMs: () => number): Clock {
  return {
    nowMs: () => clock.nowMs() + errorMs(),
    monotonicMs: () => clock.monotonicMs(),
    after: (...args) => clock.after(...args),
  };
}

/** Returns a store whose clock is at the start of an interval, and a function that starts a gateway. */
async function setUp() {
  const clock = new ManualClock();
  await clock.advance(trafficIntervalMs - (clock.nowMs() % trafficIntervalMs));
  const state = new MemoryState();
  state.timeMs = () => clock.nowMs();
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
    const { recorder, serve, read } = start(name, withNode);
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

test('a full disk gets no deletions either, because LevelDB refuses all keys after a failed write', async () => {
  const { pass, state, start } = await setUp();
  const { recorder } = start('a');
  await pass(tickMs);
  await recorder.close();
  await pass(2 * dayMs);
  const batches = vi.spyOn(state, 'batch');
  start('a', { hasRoom: async () => false });
  await pass(tickMs);
  expect(batches).not.toHaveBeenCalled();
});

test.each([2030, 1970])('a gateway whose clock says %i deletes nothing', async (year) => {
  const { pass, clock, state, start } = await setUp();
  start('a');
  await pass(tickMs);
  const before = [...state.rows.keys()];
  start('b', { clock: wrongClock(clock, () => Date.UTC(year, 0) - clock.startMs) });
  await pass(tickMs);
  expect([...state.rows.keys()]).toEqual(expect.arrayContaining(before));
});

test('a clock that is set back overwrites no requests', async () => {
  const { pass, clock, start } = await setUp();
  let errorMs = 0;
  const { serve, read } = start('a', { clock: wrongClock(clock, () => errorMs) });
  serve(5);
  await pass(trafficIntervalMs + tickMs);
  errorMs = -60_000;
  await pass(tickMs);
  serve(1);
  await pass(60_000);
  expect((await read()).total.requests).toBe(6);
});

test.each(['work', 'capacity'])('stops while it waits for the figures of %s', async (source) => {
  const { pass, start } = await setUp();
  const reading = Promise.withResolvers<never>();
  const { recorder } = start('a', { [source]: () => reading.promise });
  await pass(tickMs);
  const closed = vi.fn();
  void recorder.close().then(closed);
  await pass(0);
  reading.reject(new UnavailableError('no leader'));
  expect(closed).toHaveBeenCalled();
});

test('a gateway that stops leaves the list, unless the jobs of its shard nodes are missed', async () => {
  const { pass, start } = await setUp();
  const stopping = [start('pod'), start('node', withNode)];
  await pass(tickMs);
  for (const { recorder } of stopping) await recorder.close();
  expect(await start('a').recorder.reports()).toMatchObject([{ name: 'a' }, { name: 'node' }]);
});

test('killed gateways hide no running one, and are listed for a day even if their rows stay', async () => {
  const { pass, clock, state, start } = await setUp();
  for (let pod = 0; pod < 1000; pod++) {
    const report = { name: `pod-${pod}`, adminUrl: '', servesS3: true, jobs: [], eventTargets: [] };
    const { key, value } = encodeReport({ ...report, atMs: clock.nowMs() });
    await state.set('state', key, value);
  }
  const last = start('z', withNode).recorder;
  await pass(tickMs);
  await last.close();
  const { recorder } = start('a');
  await recorder.close();
  expect((await recorder.reports()).at(-1)?.name).toBe('z');
  await pass(2 * dayMs);
  expect(await recorder.reports()).toHaveLength(1);
});
