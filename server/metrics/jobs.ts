import type { Registry } from 'prom-client';
import type { Admission } from '../../base/async/admission.ts';
import type { ListedJob } from '../../admin/jobs/ports.ts';
import { readCounter, readGauge, type Labels, type ReadMetric } from './instruments.ts';
import { sharedReading } from './reading.ts';

/** Longer than the limit of a single job's reading, so that one which hangs doesn't hide all jobs. */
const waitMs = 4000;

/** Registers what `s3d admin jobs` shows. The label is `name`, because Prometheus sets `job` itself. */
export function jobMetrics(
  registry: Registry,
  list: () => Promise<readonly ListedJob[]>,
  admission?: Admission,
): void {
  readGauge(registry, {
    name: 's3d_job_admitted_ratio',
    help: 'Share of the time in which background jobs may work beside clients; repair gets at least 0.2',
    read: () => [[{}, admission?.share ?? null]],
  });
  const jobs = sharedReading(list, { waitMs });
  const metric = (
    name: string,
    help: string,
    value: (job: ListedJob) => number | undefined,
    more?: 'state' | 'unit',
  ): ReadMetric => ({
    name,
    help,
    labelNames: ['name', 'node', ...(more === undefined ? [] : [more])],
    read: async () =>
      (await jobs())?.map((job) => [
        { ...labelsOf(job), ...(more === undefined ? {} : { [more]: job[more] }) },
        value(job) ?? null,
      ]),
  });
  const gauges = [
    metric(
      's3d_job_state',
      'Is 1 for the state of each job: running, idle, paused, standby or failing',
      () => 1,
      'state',
    ),
    metric('s3d_job_paused', 'Whether an administrator has paused the job', (job) => Number(job.isPaused)),
    metric('s3d_job_progress_ratio', "Share of the job's current pass that is done", (job) => job.share),
    metric('s3d_job_work_left', 'Work that waits for the job', (job) => job.left, 'unit'),
    metric(
      's3d_job_time_left_seconds',
      'Estimated time until the job has done that work',
      (job) => job.leftSeconds,
    ),
    metric(
      's3d_job_overrun_ratio',
      "Duration of a whole pass divided by the job's interval if it can't keep that, and otherwise 0",
      ({ delay, hasInterval }) => {
        if (hasInterval !== true) return undefined;
        return delay === undefined ? 0 : delay.passSeconds / delay.intervalSeconds;
      },
    ),
    metric(
      's3d_job_last_run_timestamp_seconds',
      "End of the job's last round in this process",
      ({ lastRunMs }) => lastRunMs && lastRunMs / 1000,
    ),
  ];
  for (const gauge of gauges) readGauge(registry, gauge);
  readCounter(
    registry,
    metric('s3d_job_work_total', 'Work that the job has done', (job) => job.done, 'unit'),
  );
  readCounter(
    registry,
    metric('s3d_job_errors_total', 'Errors of the job', (job) => job.errors),
  );
}

function labelsOf({ name, node }: ListedJob): Labels {
  return node === undefined ? { name } : { name, node };
}
