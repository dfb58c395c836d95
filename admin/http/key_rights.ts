import type { Context } from 'hono';
import { isGrantedThroughout } from '../../auth/policy/reach.ts';
import { BackendError } from '../../backend/errors.ts';
import type { AdminEnv } from '../options.ts';

/**
 * Returns whether the policies of the administrator's key allow an action on the bucket in the path, or else on all
 * buckets. The routes that ask check no single object, so rights to a part of the bucket aren't enough.
 */
export function keyGrants(c: Context<AdminEnv>, action: string): boolean {
  const bucket = c.req.param('bucket') ?? '*';
  return isGrantedThroughout(c.var.credential, {
    action: action.toLowerCase(),
    bucket,
    dialect: c.var.dialect,
  });
}

/** @throws BackendError AccessDenied unless the policy of the administrator's key grants all the actions */
export function requireGrants(c: Context<AdminEnv>, actions: readonly string[]): void {
  const action = actions.find((one) => !keyGrants(c, one));
  if (action !== undefined)
    throw new BackendError('AccessDenied', `the policy of the access key does not grant ${action}`);
}
