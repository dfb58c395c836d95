import type { MiddlewareHandler } from 'hono';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { HttpError } from './errors.ts';

/** The routes that show what is wrong, and those that accept the older state. Health checks come before this guard. */
const wayOut = new Set([
  ...['/metrics', '/findings', '/cluster', '/nodes', '/disks', '/minio/health/live'].map(
    (path) => `GET ${path}`,
  ),
  ...['/logs', '/logs/follow', '/report'].map((path) => `GET /diagnostics${path}`),
  'POST /metadata/accept-older',
  'POST /audit/resume',
]);

/** @throws HttpError while the metadata is known to be outdated */
export function refuseOutdated({ outdated }: Pick<AdminOptions, 'outdated'>): void {
  const reason = outdated?.();
  if (reason !== undefined) throw new HttpError(reason, { code: 'ServiceUnavailable', status: 503 });
}

/** Refuses all other routes while the metadata is outdated. The gate of the database doesn't cover settings and caches. */
export function onlyWayOut(options: Pick<AdminOptions, 'outdated'>): MiddlewareHandler<AdminEnv> {
  return ({ req: { method, path } }, next) => {
    if (!wayOut.has(`${method === 'HEAD' ? 'GET' : method} ${path}`)) refuseOutdated(options);
    return next();
  };
}
