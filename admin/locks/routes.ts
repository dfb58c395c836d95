import { Hono } from 'hono';
import { AuthError } from '../../auth/errors.ts';
import { lockRoutes } from '../../s3db/locks/lock_routes.ts';
import { ControlRefusedError } from '../http/refused_error.ts';
import { readJson } from '../http/request_body.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';

/** The routes below `/v1/lock`. They are those of the database's REST service, for administrators' keys. */
export function adminLockRoutes({ locks }: AdminOptions): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();
  if (locks !== undefined) app.route('/', lockRoutes(locks, readJson));
  app.onError((error, c) => {
    const { message } = error;
    if (error instanceof AuthError) return c.json({ error: error.code, message }, 403);
    if (error instanceof ControlRefusedError) return c.json({ error: 'InvalidRequest', message }, 400);
    throw error;
  });
  return app;
}
