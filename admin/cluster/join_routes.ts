import { Hono } from 'hono';
import type { Logger } from '../../base/logger.ts';
import { auditAction, auditRefusal, clientOf } from '../http/login.ts';
import type { JoinEndpoint, AdminEnv } from '../options.ts';

/**
 * Returns the route `GET /join`, which gives the cluster's config to hosts that know the cluster secret. The config
 * contains secret keys, so the route doesn't exist over plain HTTP.
 */
export function joinRoutes(endpoint: JoinEndpoint | undefined, logger: Logger): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();
  if (endpoint === undefined) return app;
  app.get('/join', async (c) => {
    const { refusal } = await endpoint.authenticate(c.env.incoming);
    const client = { client: clientOf(c.env.incoming), accessKeyId: 'cluster secret' };
    if (refusal !== undefined) {
      auditRefusal(logger, c, { ...client, reason: refusal });
      return c.json({ error: 'AccessDenied', message: refusal }, 401);
    }
    c.res = c.json({ config: await endpoint.config() });
    auditAction(logger, c, client);
    return c.res;
  });
  return app;
}
