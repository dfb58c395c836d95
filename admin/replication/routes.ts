import type { Hono } from 'hono';
import type { ComparisonStatus, ReplicationControl, RouteStatus } from '../../backend/replication/control.ts';
import { isoTime } from '../../base/time/iso_time.ts';
import { done, Router } from '../http/router.ts';
import type { AdminEnv } from '../options.ts';
import { replication as api, type ReplicationRoute } from './api.ts';

export function replicationRoutes(replication: ReplicationControl): Hono<AdminEnv> {
  const router = new Router(api);

  router.serve('GET /replication', async ({ query }) => ({
    routes: (await replication.status(query.bucket)).map(routeJson),
  }));
  router.serve('POST /replication/{bucket}/retry', ({ path }) => done(replication.retry(path.bucket)));
  router.serve(
    'POST /replication/{bucket}/compare',
    async ({ path, body: { mend = false, force, cursor, sample_share: sampleShare } }, c) => {
      c.set('subject', { mend, ...(force === true ? { force } : {}) });
      const page = await replication.compare({
        bucket: path.bucket,
        mend,
        force,
        cursor,
        sampleShare,
        signal: c.req.raw.signal,
      });
      const differences = page.differences.map(({ destination, key, versionId, kind, isQueued }) => ({
        destination,
        key,
        version_id: versionId,
        kind,
        is_queued: isQueued,
      }));
      return { compared: page.compared, sampled: page.sampled, differences, next: page.next ?? null };
    },
  );
  return router;
}

function routeJson(status: RouteStatus): ReplicationRoute {
  return {
    bucket: status.bucket,
    remote: status.remote,
    destination: status.destination,
    backlog: status.backlog,
    backlog_bytes: status.backlogBytes,
    failed: status.failed,
    oldest_age_seconds: Math.floor(status.oldestAgeMs / 1000),
    is_estimate: status.isEstimate,
    is_backfilling: status.isBackfilling,
    is_unconfirmed: status.isUnconfirmed,
    failures: status.failures.map(({ key, versionId, error }) => ({ key, version_id: versionId, error })),
    last_error: status.lastError?.message ?? null,
    last_error_at: isoTime(status.lastError?.atMs) ?? null,
    last_success_at: isoTime(status.lastSuccessMs) ?? null,
    ...(status.comparison && { comparison: comparisonJson(status.comparison) }),
  };
}

function comparisonJson(status: ComparisonStatus): NonNullable<ReplicationRoute['comparison']> {
  const { last } = status;
  return {
    interval_seconds: status.intervalMs / 1000,
    sample_share: status.sampleShare,
    verdict: status.verdict,
    last:
      last === undefined
        ? null
        : {
            began_at: isoTime(last.beganMs),
            ended_at: isoTime(last.endedMs),
            compared: last.compared,
            sampled: last.sampled,
            differences: last.differences,
            waiting: last.waiting,
            deleted: last.deleted,
            examples: last.examples.map(({ key, versionId, kind }) => ({ key, version_id: versionId, kind })),
          },
    is_running: status.isRunning,
    is_overdue: status.isOverdue,
    is_failing: status.isFailing,
    last_error: status.lastError?.message ?? null,
    last_error_at: isoTime(status.lastError?.atMs) ?? null,
  };
}
