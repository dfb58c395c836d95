import { Hono } from 'hono';
import { AuthError } from '../../auth/errors.ts';
import { lockRoutes } from '../../s3db/locks/lock_routes.ts';
import { HttpError } from '../http/errors.ts';
import { ControlRefusedError } from '../../control/refused_error.ts';
import { readJson } from '../http/request_body.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';

/** The routes below `/v1/lock`. They are those of the database's REST service, for administrators' keys. */
export function adminLockRoutes({ locks }: AdminOptions): Hono<AdminEnv> {
  return locks === undefined
    ? new Hono()
    : lockRoutes<AdminEnv>(locks, (c) => readJson(c).catch(refuseLikeDatabase));
}

function refuseLikeDatabase(error: unknown): never {
  if (error instanceof AuthError) throw new HttpError(error.message, { code: error.code, status: 403 });
  if (error instanceof ControlRefusedError)
    throw new HttpError(error.message, { code: 'InvalidRequest', status: 400 });
  throw error;
}
