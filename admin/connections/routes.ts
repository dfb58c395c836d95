import type { Hono } from 'hono';
import { done, Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { connections as api } from './api.ts';

export function connectionRoutes({ connections }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(api);
  if (connections === undefined) return router;

  router.serve('GET /connections', async () => ({ connections: await connections.list() }));
  router.serve('PUT /connections/{kind}/{name}', async ({ path, query, body }) => {
    const warnings = await connections.set(path, body, { isStrict: query.strict });
    return { status: 'done', warnings } as const;
  });
  router.serve('DELETE /connections/{kind}/{name}', ({ path }) => done(connections.remove(path)));
  return router;
}
