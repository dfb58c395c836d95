import { expect, test } from 'vitest';
import { Admission } from './admission.ts';
import { Job } from './job.ts';
import { ManualClock } from '../testing/manual_clock.ts';

/** A process with one job that always has work. The requests are served by another thread. */
function machine({ isRepair = false } = {}) {
  const clock = new ManualClock();
  const admission = new Admission({ clock });
  const gateway = new Admission({ clock, shared: admission.shared });
  const job = new Job({ name: 'job', scope: 'store', unit: 'objects', isRepair, clock });
  job.admission = admission;
  let isResting = false;
  /** Runs for some time. `latencyOf` gets the number of objects that the job works on, and is absent without clients. */
  const run = async (seconds: number, latencyOf?: (objects: number) => number) => {
    const objects: number[] = [];
    for (let tick = 0; tick < seconds * 10; tick += 1) {
      if (!isResting) {
        isResting = true;
        void job.turn().then(() => (isResting = false));
      }
      await clock.advance(0);
      objects.push((isResting as boolean) ? 0 : job.atOnce(64));
      const ms = latencyOf?.(objects.at(-1)!);
      if (ms !== undefined) {
        gateway.requestStarted();
        clock.after(ms, () => gateway.requestFinished({ kind: 'read', durationMs: ms, latencyMs: ms }));
      }
      await clock.advance(100);
    }
    return { share: objects.filter(Boolean).length / objects.length, most: Math.max(...objects) };
  };
  return { clock, admission, job, run };
}

test('without clients, a job never rests', async () => {
  expect(await machine().run(6)).toEqual({ share: 1, most: 64 });
});

test.each([5, 230])('a job begins small, and grows while requests take their usual %i ms', async (ms) => {
  const { run, admission } = machine();
  admission.requestStarted();
  expect(await run(2, () => ms)).toEqual({ share: 0.15, most: 4 });
  await run(30, () => ms);
  expect(await run(4, () => ms)).toEqual({ share: 0.75, most: 64 });
});

test.each([
  { isRepair: false, share: 0.15 },
  { isRepair: true, share: 0.2 },
])(
  'a job that slows clients down keeps its minimum, and gets all when they leave: %j',
  async ({ isRepair, share }) => {
    const { run } = machine({ isRepair });
    const starved = (objects: number) => 100 + 300 * Math.sqrt(objects);
    await run(30, () => 100);
    await run(14, starved);
    expect(await run(4, starved)).toEqual({ share, most: 1 });
    await run(6);
    expect(await run(4)).toEqual({ share: 1, most: 64 });
  },
);

test('a delay of milliseconds shortens the work, but leaves the batches large', async () => {
  const { run } = machine();
  const quick = (objects: number) => (objects > 0 ? 10 : 1);
  await run(20, quick);
  expect(await run(4, quick)).toEqual({ share: 0.15, most: 64 });
});

test('requests that are too slow to fit into a rest are not taken for usual', async () => {
  const { run } = machine();
  await run(10, () => 3000);
  expect(await run(4, () => 3000)).toEqual({ share: 0.15, most: 1 });
});

test('a long upload counts as a client, and a refused request does not', async () => {
  const { run, admission } = machine();
  admission.requestStarted();
  await run(20);
  expect(await run(4)).toEqual({ share: 0.5, most: 16 });
  admission.requestFinished();
  expect(await run(4)).toEqual({ share: 1, most: 64 });
});

test('batches shrink while the event loop is late, also without clients', async () => {
  const { run, clock } = machine();
  const after = clock.after.bind(clock);
  clock.after = (ms, callback) => after(ms + 900, callback);
  await run(8);
  expect(await run(2)).toEqual({ share: 1, most: 1 });
  clock.after = after;
  await run(16);
  expect(await run(2)).toEqual({ share: 1, most: 64 });
});

test('a brief round needs no turn, unless it follows others without a pause; a signal ends the wait', async () => {
  const { job, admission, clock } = machine();
  admission.requestStarted();
  await clock.advance(1000);
  for (let round = 0; round < 2; round += 1) await job.round(() => job.turn().then(() => clock.advance(150)));
  const stop = new AbortController();
  const round = job.round(() => job.turn(stop.signal));
  await clock.advance(100);
  expect(job.status().state).toBe('running');
  stop.abort();
  await round;
});
