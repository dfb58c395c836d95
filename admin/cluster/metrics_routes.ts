import type { Hono, MiddlewareHandler } from 'hono';
import { BackendError } from '../../backend/errors.ts';
import { badDeprecatedParameter, selectMetrics, wantsDeprecated } from '../../base/deprecated_metrics.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { health } from './api.ts';

/** Serves the metrics to Prometheus. */
export function metricsRoutes({ registry }: Pick<AdminOptions, 'registry'>): Hono<AdminEnv> {
  const router = new Router(health);
  router.serveRaw('GET /metrics', async (_, c) => {
    const deprecated = wantsDeprecated(c.req.query('deprecated'));
    if (deprecated === undefined) throw new BackendError('InvalidArgument', badDeprecatedParameter);
    c.header('Content-Type', registry.contentType);
    return c.body(selectMetrics(await registry.metrics(), { deprecated }));
  });
  return router;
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
