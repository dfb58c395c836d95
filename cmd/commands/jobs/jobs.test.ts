import { expect, it } from 'vitest';
import { jobLines, type ReportedJob } from './jobs.ts';

const nowMs = Date.parse('2030-01-01T00:10:00Z');
const job = (fields: Partial<ReportedJob>): ReportedJob => ({
  ...{
    name: 'gc',
    gateway: 'a:1',
    scope: 'store',
    node: null,
    state: 'idle',
    paused: false,
    unit: 'objects',
  },
  ...{ progress: null, left: null, eta_s: null, per_s: null, done: 0, errors: 0 },
  ...{ last_run: null, last_error: null },
  ...fields,
});
const cells = (jobs: ReportedJob[]): string[][] => jobLines(jobs, nowMs).map((line) => line.split(/ {2,}/));

it('shows a job of the store once, where it ran last, and the errors of all gateways', () => {
  const error = { time: '2030-01-01T00:05:00Z', message: 'no room' };
  const lines = cells([
    job({ last_run: '2030-01-01T00:08:00Z', errors: 1, last_error: error }),
    job({ gateway: 'b:1', last_run: '2030-01-01T00:09:30Z', left: 50, per_s: 0.5, eta_s: 100 }),
    job({ gateway: 'c:1', state: 'standby' }),
    job({ name: 'scrub', scope: 'node', node: 2, state: 'running', progress: 0.259 }),
    job({ name: 'scrub', scope: 'node', node: 1, gateway: 'b:1', state: 'paused', paused: true }),
  ]);
  expect(lines.slice(1)).toEqual([
    ['gc', 'b:1', 'idle', '-', '50 objects', '0.5 objects/s', '1m 40s', '30s ago', '0'],
    ['scrub', 'b:1 node 1', 'paused', '-', '-', '-', '-', '-', '0'],
    ['scrub', 'a:1 node 2', 'running', '25%', '-', '-', '-', '-', '0'],
    ['last error of gc on a:1, 5m ago: no room'],
  ]);
});

it('names no place for a job that runs on a gateway which was not asked', () => {
  const [, row, hint] = cells([job({ state: 'standby' })]);
  expect(row?.slice(0, 3)).toEqual(['gc', '-', 'standby']);
  expect(hint?.join()).toContain('-all');
});
