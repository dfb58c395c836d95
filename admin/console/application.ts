import { Hono } from 'hono';
import { isBrowserVisit } from '../../base/http/browser_visit.ts';
import type { LoginThrottle } from '../../base/http/login_throttle.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { assetRoutes } from './asset_routes.ts';
import { eventRoutes } from './event_routes.ts';
import { minioPaths } from './minio_paths.ts';
import { ownRoutes } from './own_routes.ts';
import { s3Routes } from './s3_routes.ts';
import { sessionRoutes } from './session_routes.ts';
import { shareRoutes } from './share_routes.ts';
import { zipRoutes } from './zip_routes.ts';

const securityHeaders = new Map([
  ['Content-Security-Policy', "sandbox; default-src 'none'; frame-ancestors 'none'"],
  ['Cross-Origin-Resource-Policy', 'same-origin'],
  ['X-Content-Type-Options', 'nosniff'],
  ['Referrer-Policy', 'same-origin'],
  ['Cache-Control', 'no-store'],
  // An object's own Cache-Control replaces the one above. A shared cache must still not give it to other people.
  ['Vary', '*'],
]);

/** Returns all routes under `/console`. They check sessions themselves, because not only administrators sign in. */
export function consoleApplication(admin: AdminOptions, throttle: LoginThrottle): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();
  if (admin.console === undefined) return app;
  const options = { ...admin, ...admin.console };
  app.get('/', async (c, next) => {
    if (!isBrowserVisit(c.env.incoming)) return next();
    c.header('Cache-Control', 'no-store');
    return c.redirect('/console/');
  });
  app.route('/', minioPaths(admin));
  // Providers that were set up for MinIO send browsers here.
  app.use('/oauth_callback', async (c) => {
    c.header('Cache-Control', 'no-store');
    return c.redirect(`/console/callback${new URL(c.req.url).search}`);
  });
  app.use('/console/*', (c, next) => {
    // The S3 app writes directly to the response of node:http, so the headers are set there.
    c.env.outgoing.setHeaders(securityHeaders);
    return next();
  });
  app.route('/', assetRoutes());
  app.route('/console', sessionRoutes(options, throttle));
  app.route('/console', ownRoutes(options, throttle));
  app.route('/console', s3Routes(options));
  app.route('/console', shareRoutes(options));
  app.route('/console', zipRoutes(options));
  app.route('/console', eventRoutes(options));
  return app;
}
