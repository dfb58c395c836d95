import { Registry } from 'prom-client';
import { expect, it } from 'vitest';
import { Job } from '../../base/async/job.ts';
import { jobMetrics } from './jobs.ts';

it('has a series for each figure of a job that is known', async () => {
  const registry = new Registry();
  const gc = new Job({ name: 'gc', scope: 'store', unit: 'objects' });
  gc.did(3);
  gc.setPaused(true);
  const scrub = new Job({ name: 'scrub', scope: 'node', unit: 'bytes' });
  jobMetrics(registry, () => Promise.resolve([gc.status({ left: 7 }), { ...scrub.status(), node: 0 }]));
  expect((await registry.metrics()).split('\n').filter((line) => line.startsWith('s3d_'))).toEqual([
    's3d_job_state{name="gc",state="paused"} 1',
    's3d_job_state{name="scrub",node="0",state="idle"} 1',
    's3d_job_paused{name="gc"} 1',
    's3d_job_paused{name="scrub",node="0"} 0',
    's3d_job_work_left{name="gc",unit="objects"} 7',
    's3d_job_work_total{name="gc",unit="objects"} 3',
    's3d_job_work_total{name="scrub",node="0",unit="bytes"} 0',
    's3d_job_errors_total{name="gc"} 0',
    's3d_job_errors_total{name="scrub",node="0"} 0',
  ]);
});

it('tells by how much a job with an interval misses it', async () => {
  const registry = new Registry();
  const job = { ...new Job({ name: 'scrub', scope: 'node', unit: 'bytes' }).status(), hasInterval: true };
  const delay = { passSeconds: 30, intervalSeconds: 10, remedy: 'hurry' };
  jobMetrics(registry, () =>
    Promise.resolve([
      { ...job, node: 0 },
      { ...job, node: 1, delay },
    ]),
  );
  expect((await registry.metrics()).match(/^s3d_job_overrun.*/gm)).toEqual([
    's3d_job_overrun_ratio{name="scrub",node="0"} 0',
    's3d_job_overrun_ratio{name="scrub",node="1"} 3',
  ]);
});
