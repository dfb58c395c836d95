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

/** A store that lacks half of its disks must still let an operator sign in, look at it, and bring disks back or give them up. */
const worksInHalf = /^\/(?:console|access|account|diagnostics|disks|nodes|sets|metadata|audit|jobs)(?:\/|$)/;

/** @throws HttpError while the metadata is known to be outdated, and for a change also while missing disks may have a newer one */
export async function refuseOutdated(
  { outdated }: Pick<AdminOptions, 'outdated'>,
  { method, path }: { readonly method: string; readonly path: string },
): Promise<void> {
  const isChange = !['GET', 'HEAD', 'OPTIONS'].includes(method) && !worksInHalf.test(path);
  const reason = await outdated?.(isChange ? 'write' : 'read');
  if (reason !== undefined) throw new HttpError(reason, { code: 'ServiceUnavailable', status: 503 });
}

/** Guards all routes but the way out. The gate of the database doesn't cover settings and caches. */
export function onlyWayOut(options: Pick<AdminOptions, 'outdated'>): MiddlewareHandler<AdminEnv> {
  return async ({ req }, next) => {
    if (!wayOut.has(`${req.method === 'HEAD' ? 'GET' : req.method} ${req.path}`))
      await refuseOutdated(options, req);
    await next();
  };
}
