/**
 * Decides who may call a route. The evaluator is asked about actions of IAM, so a policy means the same here as at the
 * IAM API. The condition key `minio:action` has the route's name in MinIO's policies, which are translated to match it.
 */
import type { Credential } from '../../auth/credentials.ts';
import { evaluateAccess } from '../../auth/policy/access.ts';
import { keyValues } from '../../auth/policy/condition_keys.ts';
import type { ConditionValues } from '../../auth/policy/conditions.ts';
import { HttpError } from '../http/errors.ts';
import type { AdminOptions } from '../options.ts';

/** Stands for all that concerns the whole store. AWS has no such action, so only `iam:*` and `*` cover it. */
const storeAction = 'iam:AdministerStore';

/** A request for one of MinIO's `admin:` actions. */
export interface AdminRequest {
  readonly credential: Credential;
  readonly action: string;
  /** Values of the condition keys that depend on the request alone; see `requestValues`. */
  readonly values: ConditionValues;
}

export function withAction({ action, values }: Omit<AdminRequest, 'credential'>): ConditionValues {
  const ofAction = keyValues({ minioAction: action });
  return (key) => ofAction(key) ?? values(key);
}

/** Returns whether a policy that wasn't translated denies the action by MinIO's name. Such a policy allows nothing. */
export function isDeniedByName(request: AdminRequest): boolean {
  return decide(request, request.action) === 'explicitDeny';
}

/** Returns whether the caller may use an action on the whole store. Only the accounts of the config's administrators can. */
export function mayAdministerStore(request: AdminRequest, { access }: Pick<AdminOptions, 'access'>): boolean {
  const { admin, isOfAdmin = false, accountId } = request.credential;
  const isTrusted =
    admin || isOfAdmin || access?.configured.some((key) => key.admin && key.accountId === accountId) === true;
  return isTrusted && !isDeniedByName(request) && decide(request, storeAction) === 'allowed';
}

export function accessDenied(action: string): HttpError {
  return new HttpError(`Access Denied. This needs the right ${action}`, {
    code: 'AccessDenied',
    status: 403,
  });
}

function decide(request: AdminRequest, action: string): ReturnType<typeof evaluateAccess>['decision'] {
  const { credential } = request;
  const values = withAction(request);
  return evaluateAccess({ credential, action, resource: '*', resourceAccount: credential.accountId, values })
    .decision;
}
