import type { Credential } from '../../auth/credentials.ts';
import { compiledDocument } from '../../auth/policy/compiled.ts';
import { keyValues } from '../../auth/policy/condition_keys.ts';
import { evaluatePolicy } from '../../auth/policy/evaluate.ts';
import { principalArn, principalOf } from '../../auth/policy/identity.ts';
import { forEachAddress } from '../../auth/policy/readings.ts';
import type { UnsignedCall } from '../query/actions.ts';
import { QueryError } from '../query/errors.ts';

/**
 * Applies the caller's Denies that test `sts:DurationSeconds` to an action that needs no permission. Other Denies don't
 * count: one of all actions but those of S3 isn't meant to keep a person from signing in.
 * @throws QueryError AccessDenied
 */
export function refuseDeniedDuration(
  call: UnsignedCall,
  { credential, durationS }: { readonly credential: Credential; readonly durationS: number },
): void {
  const { policies = [], limits = [], accountId: resourceAccount } = credential;
  // MinIO's policies have one name for both actions.
  const action = `sts:${call.action.replace('ClientGrants', 'WebIdentity')}`;
  // MinIO also obeys a Deny that names the sign-in.
  const heedsNames = call.dialect?.policyMeaning === true;
  const statements = [...policies, ...limits.flatMap((limit) => limit.policies)]
    .flatMap(({ rights }) =>
      typeof rights === 'string' ? compiledDocument(rights, 'identity', call.dialect).statements : [],
    )
    .filter(
      ({ conditions, namedActions }) =>
        (heedsNames && namedActions.includes(action)) ||
        conditions.some(({ key }) => key === 'sts:durationseconds'),
    );
  const resource = principalArn(credential);
  const own = keyValues({ credential, durationS, resourceAccount });
  const policy = { statements, variables: true, byAction: new Map() };
  const asked = { principal: principalOf(credential), action: action.toLowerCase(), resource };
  const { decision } = forEachAddress(call.values, (ofCall) => {
    const { denied } = evaluatePolicy(policy, { ...asked, values: (key) => own(key) ?? ofCall(key) });
    return { decision: denied ? 'explicitDeny' : 'allowed', by: undefined };
  });
  if (decision === 'allowed') return;
  throw new QueryError(
    'AccessDenied',
    `A policy denies ${action} for ${durationS} seconds to ${resource}. Ask for another DurationSeconds.`,
  );
}
