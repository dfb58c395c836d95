import type { Hono } from 'hono';
import { Router } from '../http/router.ts';
import { describeJob } from '../jobs/routes.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { history as api } from './api.ts';
import { daysUntilFull, trendDays } from './forecast.ts';
import { capacityIntervalMs, dayMs, startOf, trafficIntervalMs } from './source.ts';
import { ageOf, gatherJobs } from './store_jobs.ts';
import { summarizeTraffic } from './traffic.ts';

export function historyRoutes({ history, jobs }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(api);
  if (history === undefined) return router;

  router.serve('GET /history/traffic', async ({ query: { hours, gateway } }) => {
    const fromMs = startOf(history.nowMs() - hours * 3_600_000, trafficIntervalMs);
    const { rows, isTruncated } = await history.traffic(fromMs);
    const nowMs = history.nowMs();
    return {
      from: new Date(fromMs).toISOString(),
      to: new Date(nowMs).toISOString(),
      interval_s: trafficIntervalMs / 1000,
      ...summarizeTraffic(rows, { nowMs, gateway }),
      truncated: isTruncated,
    };
  });

  router.serve('GET /history/capacity', async ({ query: { days } }) => {
    const nowMs = history.nowMs();
    const samples = await history.capacity(nowMs - Math.max(days, trendDays) * dayMs);
    return {
      interval_s: capacityIntervalMs / 1000,
      samples: samples
        .filter(({ atMs }) => atMs >= nowMs - days * dayMs)
        .map(({ atMs, storedBytes, usedBytes, freeBytes }) => ({
          time: new Date(atMs).toISOString(),
          stored_bytes: storedBytes,
          used_bytes: usedBytes,
          free_bytes: freeBytes,
        })),
      full_in_days: daysUntilFull(samples),
    };
  });

  router.serve('GET /gateways', async () => ({
    gateways: (await history.reports()).map((report, at) => ({
      name: report.name,
      admin_url: report.adminUrl,
      serves_s3: report.servesS3,
      answering: at === 0,
      ...ageOf(report, history.nowMs()),
    })),
  }));

  router.serve('GET /gateways/jobs', async () => {
    const own = ((await jobs?.list()) ?? []).map(describeJob);
    return gatherJobs(await history.reports(), { own, nowMs: history.nowMs() });
  });
  return router;
}
