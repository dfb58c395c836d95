import type { Hono } from 'hono';
import { given } from '../../base/given.ts';
import { accepted, Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { jobs as api, type DescribedJob } from './api.ts';
import type { ListedJob } from './ports.ts';

export function jobRoutes({ jobs }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(api);
  if (jobs === undefined) return router;

  router.serve('GET /jobs', async () => ({ jobs: (await jobs.list()).map(describeJob) }));
  for (const order of ['pause', 'resume', 'run'] as const) {
    router.serve(`POST /jobs/{name}/${order}`, ({ path }) => accepted(jobs.order(path.name, order)));
  }
  return router;
}

export function describeJob(job: ListedJob): DescribedJob {
  const { name, scope, state, unit, done, errors, leftSeconds, lastRunMs, lastError, delay } = job;
  return {
    name,
    scope,
    node: job.node ?? null,
    state,
    paused: job.isPaused,
    ...given({ pausable: job.isPausable, pause_risk: job.pauseRisk }),
    unit,
    progress: job.share ?? null,
    left: job.left ?? null,
    eta_s: leftSeconds === undefined ? null : Math.ceil(leftSeconds),
    per_s: job.perSecond ?? null,
    ...(delay && {
      late: {
        pass_s: Math.ceil(delay.passSeconds),
        interval_s: Math.ceil(delay.intervalSeconds),
        remedy: delay.remedy,
      },
    }),
    done,
    errors,
    last_run: lastRunMs === undefined ? null : new Date(lastRunMs).toISOString(),
    last_error:
      lastError === undefined
        ? null
        : { time: new Date(lastError.atMs).toISOString(), message: lastError.message },
  };
}
