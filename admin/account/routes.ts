import { Hono } from 'hono';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { accountBucketRoutes } from './bucket_routes.ts';
import { clientRoutes } from './client_routes.ts';
import { lifecycleRoutes } from './lifecycle_routes.ts';
import { offerRoutes } from './offers_routes.ts';
import { policyRoutes } from './policy_routes.ts';

/** Returns the routes under `/account/`. Their callers need not be administrators, so each route asks `CallerRights`. */
export function accountRoutes(options: AdminOptions): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();
  app.use('/account/*', (c, next) => {
    c.header('Cache-Control', 'no-store');
    return next();
  });
  app.route('/', accountBucketRoutes(options));
  app.route('/', clientRoutes(options));
  app.route('/', policyRoutes(options));
  app.route('/', lifecycleRoutes(options));
  app.route('/', offerRoutes(options));
  // The administrators' login would answer 401, which ends a console's session.
  app.all('/account/*', (c) => c.notFound());
  return app;
}
