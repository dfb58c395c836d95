import type { Hono } from 'hono';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { maintenance as api } from './api.ts';
import { backgroundRoutes } from './background_routes.ts';
import { describeStore } from './info.ts';
import { inspectRoutes } from './inspect_routes.ts';

export function maintenanceRoutes(options: AdminOptions): Hono<AdminEnv> {
  const router = new Router(api);
  const { view, maintenance } = options;
  if (maintenance === undefined) return router;

  router.serve('GET /info', () => describeStore(options, maintenance));
  router.route('/', backgroundRoutes(view, maintenance));
  router.route('/', inspectRoutes(view, maintenance));
  return router;
}
