import { Hono } from 'hono';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { answerRestError } from '../rest_errors.ts';
import { backgroundRoutes } from './background_routes.ts';
import { describeStore } from './info.ts';
import { inspectRoutes } from './inspect_routes.ts';
import { uploadRoutes } from './upload_routes.ts';
import { usageRoutes } from './usage_routes.ts';

/**
 * Routes for the maintenance of a store; `openapi/maintenance.ts` lists them. They cover the buckets of all accounts, and
 * show names and sizes but no content. Those that show object keys set a subject, which puts them into the audit log.
 */
export function maintenanceRoutes(options: AdminOptions): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();
  const { maintenance } = options;
  if (maintenance === undefined) return app;

  app.get('/info', async (c) => c.json(await describeStore(options, maintenance)));
  app.route('/', backgroundRoutes(options.view, maintenance));
  app.route('/', usageRoutes(options, maintenance));
  app.route('/', uploadRoutes(options, maintenance));
  app.route('/', inspectRoutes(options.view, maintenance));

  app.onError(answerRestError);
  return app;
}
