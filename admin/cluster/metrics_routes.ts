import { Hono, type MiddlewareHandler } from 'hono';
import { badDeprecatedParameter, selectMetrics, wantsDeprecated } from '../../base/deprecated_metrics.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';

/** Serves the metrics to Prometheus. */
export function metricsRoutes({ registry }: Pick<AdminOptions, 'registry'>): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();
  app.get('/metrics', async (c) => {
    const deprecated = wantsDeprecated(c.req.query('deprecated'));
    if (deprecated === undefined) {
      return c.json({ error: 'InvalidArgument', message: badDeprecatedParameter }, 400);
    }
    c.header('Content-Type', registry.contentType);
    return c.body(selectMetrics(await registry.metrics(), { deprecated }));
  });
  return app;
}

/** Reports the requests of all routes that were refused for their credentials. */
export function reportFailedLogins({ onFailedLogin }: AdminOptions): MiddlewareHandler<AdminEnv> {
  return async (c, next) => {
    await next();
    // Browsers send their first request without credentials, which is no attempt to log in.
    if (c.req.method === 'GET' && c.req.header('authorization') === undefined) return;
    if (c.res.status === 401) onFailedLogin?.('refused');
    if (c.res.status === 429) onFailedLogin?.('throttled');
  };
}
