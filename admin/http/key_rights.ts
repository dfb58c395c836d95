import type { Context, MiddlewareHandler } from 'hono';
import { isBeyondKey, isGranted } from '../../auth/policy.ts';
import { BackendError } from '../../backend/errors.ts';
import type { AdminEnv } from '../options.ts';

/** Returns whether the policy of the administrator's key grants an action on the bucket in the path, or else on all. */
export function keyGrants(c: Context<AdminEnv>, action: string): boolean {
  const { credential } = c.var;
  const bucket = c.req.param('bucket') ?? '*';
  return isGranted(credential.policy, action, bucket) && !isBeyondKey(credential, action, bucket);
}

/**
 * Refuses keys whose own policy doesn't grant an action. This is for routes that cover the buckets of all accounts, which
 * no request to S3 does. All others use `answerByS3`.
 */
export function needsGrant(action: string): MiddlewareHandler<AdminEnv> {
  return (c, next) => {
    if (keyGrants(c, action)) return next();
    throw new BackendError('AccessDenied', `the policy of the access key does not grant ${action}`);
  };
}
