import type { Context } from 'hono';
import { evaluateAccess } from '../../auth/policy/access.ts';
import { s3Arn } from '../../auth/policy/own_rights.ts';
import { BackendError } from '../../backend/errors.ts';
import type { AdminEnv } from '../options.ts';

/** Returns whether the policy of the administrator's key grants an action on the bucket in the path, or else on all. */
export function keyGrants(c: Context<AdminEnv>, action: string): boolean {
  const { credential } = c.var;
  const bucket = c.req.param('bucket') ?? '*';
  const question = { credential, action, resource: s3Arn(bucket), resourceAccount: credential.accountId };
  return evaluateAccess({ ...question, values: () => undefined }).decision === 'allowed';
}

/** @throws BackendError AccessDenied unless the policy of the administrator's key grants all the actions */
export function requireGrants(c: Context<AdminEnv>, actions: readonly string[]): void {
  const action = actions.find((one) => !keyGrants(c, one));
  if (action !== undefined)
    throw new BackendError('AccessDenied', `the policy of the access key does not grant ${action}`);
}
