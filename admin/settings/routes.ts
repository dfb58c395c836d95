import type { Hono } from 'hono';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { settings } from './api.ts';

export function configRoutes({ config }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(settings);
  if (config === undefined) return router;

  router.serve('GET /config', async () => ({ settings: await config.show() }));
  router.serve('GET /config/keys', () => ({ keys: config.describe() }));
  router.serve('PUT /config', async ({ body }, c) => {
    await config.change(body);
    // Only accepted changes are logged: a refused one might be that of a secret.
    c.set('subject', { config: body });
    return { settings: await config.show() };
  });
  return router;
}
