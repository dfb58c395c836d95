import { Hono } from 'hono';
import { isBrowserVisit } from '../../base/http/browser_visit.ts';
import { healthOf } from '../cluster/health_routes.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';

const paths = [
  ...['/', '/login', '/browser', '/browser/:bucket/*'],
  ...['live', 'ready', 'cluster', 'cluster/read'].map((check) => `/minio/health/${check}`),
];

/** Answers the bookmarks and health checks that were made for the port of MinIO's console. They learn only a status. */
export function minioPaths({ dialect, view }: Pick<AdminOptions, 'dialect' | 'view'>): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();
  app.on('GET', paths, async (c, next) => {
    const { path } = c.req;
    const hasLogin = (c.req.header('authorization') ?? c.req.header('x-csrf-token')) !== undefined;
    const isStatusPage = path === '/' && (hasLogin || c.req.query('status') !== undefined);
    if (dialect?.().consolePaths !== true || isStatusPage) return next();
    c.header('Cache-Control', 'no-store');
    if (!path.startsWith('/minio/') && isBrowserVisit(c.env.incoming, '/')) {
      const bucket = c.req.param('bucket');
      return c.redirect(
        `/console/${bucket === undefined ? '' : `#/buckets?bucket=${encodeURIComponent(bucket)}`}`,
      );
    }
    if (c.req.query('maintenance') === 'true') return c.text("Use 's3d admin heal status'.\n", 501);
    // Even `live` needs readiness: this port opens before the S3 port, and whoever waits for it then calls S3.
    const passes = await healthOf(view)(path === '/minio/health/cluster' ? 'write' : 'ready');
    return c.text('The console is at /console/.\n', passes ? 200 : 503);
  });
  return app;
}
