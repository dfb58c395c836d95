import { Hono } from 'hono';
import { accessRoutes } from './access/routes.ts';
import { accountRoutes } from './account/routes.ts';
import { bucketRoutes } from './buckets/bucket_routes.ts';
import { uploadRoutes } from './buckets/upload_routes.ts';
import { usageRoutes } from './buckets/usage_routes.ts';
import { configRoutes } from './settings/routes.ts';
import { connectionRoutes } from './connections/routes.ts';
import { consoleApplication } from './console/application.ts';
import { consoleRoutes } from './console/routes.ts';
import { diagnosticsRoutes } from './diagnostics/routes.ts';
import { ticketedTraces } from './diagnostics/trace_tickets.ts';
import { healthRoutes } from './cluster/health_routes.ts';
import { jobRoutes } from './jobs/routes.ts';
import { joinRoutes } from './cluster/join_routes.ts';
import { keyRoutes } from './keys/routes.ts';
import { adminLockRoutes } from './locks/routes.ts';
import { adminLogin } from './http/login.ts';
import { LoginThrottle } from '../base/http/login_throttle.ts';
import { maintenanceRoutes } from './maintenance/routes.ts';
import { metricsRoutes, reportFailedLogins } from './cluster/metrics_routes.ts';
import { nodeRoutes } from './cluster/node_routes.ts';
import { codeRoutes } from './code/routes.ts';
import { fromOwnPages } from './http/csrf_guard.ts';
import { objectRoutes } from './buckets/object_routes.ts';
import type { AdminEnv, AdminOptions } from './options.ts';
import { answerErrors } from './http/errors.ts';
import { onlyWayOut } from './http/outdated.ts';
import { routePath } from './http/route_path.ts';
import { userRoutes } from './users/routes.ts';
import { recoveryKeyRoutes } from './recovery_key/routes.ts';
import { storageClassRoutes, tierRoutes } from './tiers/routes.ts';
import { undoRoutes } from './undo/routes.ts';

/**
 * Creates the app of the admin listener. Health checks are open to everybody, and routes under `/account/` to every valid
 * key; all others need an administrator. The listener has its own port, because `health` and `metrics` are valid bucket names.
 */
export function createAdminApp(options: AdminOptions): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>({ getPath: routePath });

  const loginThrottle = options.loginThrottle ?? new LoginThrottle(() => performance.now());
  const login = adminLogin({ ...options, loginThrottle });
  app.route('/', healthRoutes(options.view, login));

  app.use('*', reportFailedLogins(options));
  app.use('*', fromOwnPages(options.hosts));
  // A joining host has no administrator's key, so this route authenticates it by the cluster secret instead.
  app.route('/', joinRoutes(options.join, options.logger));
  app.use('*', onlyWayOut(options));
  app.route('/', consoleApplication(options, loginThrottle));
  app.use('/diagnostics/trace/*', ticketedTraces(options));
  // A request that none of these routes answers goes on to the administrators' login.
  app.use('/account/*', adminLogin({ ...options, loginThrottle }, 'anybody'));
  app.route('/', storageClassRoutes(options));
  app.route('/', accountRoutes(options));
  app.use('*', login);
  // Commands and scripts read the cluster right after they have changed it.
  app.use('*', async (c, next) => {
    await next();
    if (c.req.method !== 'GET' && c.req.method !== 'HEAD') options.view.invalidate?.();
  });

  app.route('/', metricsRoutes(options));
  app.get('/openapi.json', async (c) => c.json((await import('./openapi/document.ts')).openApiDocument()));
  app.route('/', consoleRoutes(options));
  app.route('/', nodeRoutes(options));
  app.route('/', codeRoutes(options));
  for (const routes of options.featureRoutes ?? []) app.route('/', routes(options));
  app.route('/', tierRoutes(options));
  app.route('/', undoRoutes(options));
  app.route('/', jobRoutes(options));
  app.route('/', configRoutes(options));
  app.route('/', connectionRoutes(options));
  app.route('/', diagnosticsRoutes(options));
  app.route('/', adminLockRoutes(options));
  app.route('/', userRoutes(options));
  app.route('/', keyRoutes(options));
  app.route('/', recoveryKeyRoutes(options));
  app.route('/', accessRoutes(options));
  app.route('/', bucketRoutes(options));
  app.route('/', usageRoutes(options));
  app.route('/', uploadRoutes(options));
  app.route('/', maintenanceRoutes(options));
  app.route('/', objectRoutes(options));

  app.notFound((c) => c.json({ error: 'NotFound', message: `no such path: ${c.req.path}` }, 404));
  app.onError(answerErrors(options.logger));
  return app;
}
