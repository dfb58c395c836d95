import type { Hono } from 'hono';
import type { Logger } from '../../base/logger.ts';
import { auditAction, auditRefusal, clientOf } from '../http/login.ts';
import { Router } from '../http/router.ts';
import type { JoinEndpoint, AdminEnv } from '../options.ts';
import { cluster, type JoinConfig } from './api.ts';

/**
 * Returns the route `GET /join`, which gives the cluster's config to hosts that know the cluster secret. The config
 * contains secret keys, so the route doesn't exist over plain HTTP.
 */
export function joinRoutes(endpoint: JoinEndpoint | undefined, logger: Logger): Hono<AdminEnv> {
  const router = new Router(cluster);
  if (endpoint === undefined) return router;
  router.serveRaw('GET /join', async (_, c) => {
    const { refusal } = await endpoint.authenticate(c.env.incoming);
    const client = { client: clientOf(c.env.incoming), accessKeyId: 'cluster secret' };
    if (refusal !== undefined) {
      auditRefusal(logger, c, { ...client, reason: refusal });
      return c.json({ error: 'AccessDenied', message: refusal }, 401);
    }
    c.res = c.json({ config: await endpoint.config() } satisfies JoinConfig);
    auditAction(logger, c, client);
    return c.res;
  });
  return router;
}
