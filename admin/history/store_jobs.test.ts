import { expect, test } from 'vitest';
import type { DescribedJob } from '../jobs/api.ts';
import type { GatewayReport } from './source.ts';
import { gatherJobs } from './store_jobs.ts';

const nowMs = 1e9;
const job = (fields: Partial<DescribedJob>): DescribedJob => ({
  ...{
    name: 'gc',
    scope: 'store',
    node: null,
    state: 'standby',
    paused: false,
    unit: 'objects',
    done: 0,
    errors: 0,
  },
  ...{ progress: null, left: null, eta_s: null, per_s: null, last_run: null, last_error: null },
  ...fields,
});
const report = (name: string, ageS: number, ...jobs: DescribedJob[]): GatewayReport => ({
  ...{ name, adminUrl: '', servesS3: true, atMs: nowMs - ageS * 1000, jobs, eventTargets: [] },
});
const running = job({ state: 'running', per_s: 4, done: 70 });

test('a job has the figures of the gateway that runs it, and the queue that was just read', () => {
  const reports = [report('a', 0, job({})), report('killed', 60, running), report('c', 8, running)];
  expect(gatherJobs(reports, { own: [job({ left: 100 })], nowMs }).jobs).toMatchObject([
    { gateway: 'c', state: 'running', age_s: 8, done: 70, left: 100, eta_s: 25, silent: false },
  ]);
});

test('a pause and its end show before the other gateway has reported them', () => {
  const stateOf = (there: Partial<DescribedJob>, paused: boolean) =>
    gatherJobs([report('b', 5, job(there))], { own: [job({ paused })], nowMs }).jobs[0];
  expect(stateOf({ state: 'idle', per_s: 1 }, true)).toMatchObject({
    state: 'paused',
    paused: true,
    per_s: null,
  });
  expect(stateOf({ state: 'paused', paused: true }, false)).toMatchObject({ state: 'idle', paused: false });
});

test('of a silent gateway, only the jobs of its nodes stay', () => {
  const own = job({ name: 'access-log', scope: 'gateway', state: 'idle' });
  const scrub = (node: number) => job({ name: 'scrub', scope: 'node', node, state: 'idle' });
  const reports = [report('a', 0, job({}), own, scrub(0)), report('gone', 400, running, own, scrub(1))];
  const { jobs } = gatherJobs(reports, { own: [], nowMs });
  expect(jobs.map(({ name, gateway, silent }) => `${name} ${gateway} ${silent}`)).toEqual([
    ...['access-log a false', 'gc a false', 'scrub a false', 'scrub gone true'],
  ]);
});

test("an event target has the deliverer's queue and the counts of all gateways", () => {
  const target = { name: 'hook', type: 'webhook', delivered: 2, failed: 1, dropped: 0 };
  const reports = [
    { ...report('a', 0, job({ name: 'notifications' })), eventTargets: [{ ...target, queued: 99 }] },
    { ...report('b', 0, { ...running, name: 'notifications' }), eventTargets: [{ ...target, queued: 3 }] },
  ];
  expect(gatherJobs(reports, { own: [], nowMs }).event_targets).toEqual([
    { ...target, queued: 3, delivered: 4, failed: 2 },
  ]);
});

test('a report from a clock that was far ahead does not stand for a running gateway', () => {
  const reports = [report('a', 5, running), report('ahead', -86_400, running)];
  expect(gatherJobs(reports, { own: [], nowMs }).jobs).toMatchObject([{ gateway: 'a' }]);
});
