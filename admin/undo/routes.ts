import type { Hono } from 'hono';
import type { UndoJob } from '../../backend/engine/rows/undo_rows.ts';
import type { UndoRequest } from '../../backend/engine/undo/order.ts';
import type { WindowStatus } from '../../backend/engine/undo/status.ts';
import { isoTime } from '../../base/time/iso_time.ts';
import { ControlRefusedError } from '../../control/refused_error.ts';
import { done, Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { undo as api, type DescribedUndoJob, type DescribedWindow, type Moment } from './api.ts';

export function undoRoutes({ undo, access }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(api);
  if (undo === undefined) return router;

  function requestOf(
    bucket: string,
    { prefix, exact, to, ago_s: agoS, take_back: takesBack, into }: Moment,
  ): UndoRequest {
    if ((to === undefined) === (agoS === undefined))
      throw new ControlRefusedError('InvalidArgument', 'give either to or ago_s');
    const toMs = to === undefined ? (access?.clock ?? Date.now)() - (agoS ?? 0) * 1000 : Date.parse(to);
    return { bucket, prefix, isExact: exact, toMs: Math.floor(toMs), takesBack, into };
  }

  router.serve('GET /undo', async ({ query }) => {
    const { isEnabled, defaultWindowMs, buckets, isTruncated } = await undo.status(query.bucket);
    return {
      enabled: isEnabled,
      default_window_s: defaultWindowMs / 1000,
      buckets: buckets.map(describeWindow),
      truncated: isTruncated,
    };
  });
  router.serve('POST /undo/enable', () => done(undo.enable()));
  router.serve('PUT /undo/buckets/{bucket}/window', ({ path, body }, c) => {
    const { window_s: seconds, deleted: ofDeleted = false } = body;
    c.set('subject', { window_s: String(seconds), deleted: String(ofDeleted) });
    return done(
      undo.setWindow(path.bucket, seconds === null ? undefined : Math.ceil(seconds * 1000), { ofDeleted }),
    );
  });
  router.serve('GET /undo/buckets/{bucket}/kept', async ({ path, query }) => {
    const after = query.after === undefined ? undefined : Buffer.from(query.after, 'base64url');
    const { versions, next } = await undo.kept({ ...query, bucket: path.bucket, after });
    return {
      versions: versions.map(({ key, version, isOverwritten, endedMs }) => ({
        key,
        version_id: version.versionId,
        size: version.sizeBytes,
        last_modified: isoTime(version.mtimeMs),
        ended: isoTime(endedMs),
        overwritten: isOverwritten,
      })),
      next: next === undefined ? null : Buffer.from(next).toString('base64url'),
    };
  });
  router.serve('POST /undo/buckets/{bucket}/preview', async ({ path, body }) => {
    const request = requestOf(path.bucket, body);
    const { counts, examples, problems, notes, ...found } = await undo.preview({
      ...request,
      after: body.after,
    });
    return {
      ...{ to: isoTime(request.toMs), counts, examples, problems, notes },
      creates_bucket: found.createsBucket,
      younger: isoTime(found.youngerMs) ?? null,
      next: found.next ?? null,
    };
  });
  router.serve('POST /undo/buckets/{bucket}/job', async ({ path, body }, c) => {
    const request = requestOf(path.bucket, body);
    c.set('subject', { prefix: body.prefix ?? '', to: isoTime(request.toMs), into: body.into ?? '' });
    return describeJob(await undo.start(request));
  });
  router.serve('GET /undo/buckets/{bucket}/job', async ({ path }) => {
    const job = await undo.lastJob(path.bucket);
    return { job: job === undefined ? null : describeJob(job) };
  });
  router.serve('DELETE /undo/buckets/{bucket}/job', ({ path }) => done(undo.cancel(path.bucket)));
  router.serve('POST /undo/buckets/{bucket}/erase', async ({ path, body }, c) => {
    c.set('subject', body);
    const { versions, kept, copies, hasMoreCopies, isReplicated } = await undo.erase({ ...path, ...body });
    return { versions, kept_versions: kept, copies, more_copies: hasMoreCopies, replicated: isReplicated };
  });
  return router;
}

function describeWindow(status: WindowStatus): DescribedWindow {
  return {
    bucket: status.bucket,
    id: status.id,
    deleted: isoTime(status.deletedMs) ?? null,
    window_s: status.windowMs / 1000,
    default: status.isDefault,
    back_to: isoTime(status.backToMs) ?? null,
    kept_versions: status.versions,
    kept_bytes: status.bytes,
    estimated: status.isEstimated,
    job: status.job === undefined ? null : describeJob(status.job),
  };
}

function describeJob({ bucket, prefix, target, state, counts, problems, ...job }: UndoJob): DescribedUndoJob {
  return {
    ...{ bucket, prefix, exact: job.isExact, to: isoTime(job.toMs), target, started: isoTime(job.startedMs) },
    state: state === 'finished' ? (counts.failed > 0 ? 'incomplete' : 'done') : state,
    ...{ counts, problems, waiting: job.waiting ?? null },
  };
}
