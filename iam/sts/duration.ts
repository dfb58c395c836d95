import type { Credential } from '../../auth/credentials.ts';
import { compiledDocument } from '../../auth/policy/compiled.ts';
import { keyValues } from '../../auth/policy/condition_keys.ts';
import { evaluatePolicy } from '../../auth/policy/evaluate.ts';
import { principalArn, principalOf } from '../../auth/policy/identity.ts';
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
  const statements = [...policies, ...limits.flatMap((limit) => limit.policies)]
    .flatMap(({ rights }) =>
      typeof rights === 'string' ? compiledDocument(rights, 'identity').statements : [],
    )
    .filter(({ conditions }) => conditions.some(({ key }) => key === 'sts:durationseconds'));
  const action = `sts:${call.action}`;
  const resource = principalArn(credential);
  const own = keyValues({ credential, durationS, resourceAccount });
  const { denied } = evaluatePolicy(
    { statements, variables: true, byAction: new Map() },
    {
      principal: principalOf(credential),
      action: action.toLowerCase(),
      resource,
      values: (key) => own(key) ?? call.values(key),
    },
  );
  if (!denied) return;
  throw new QueryError(
    'AccessDenied',
    `A policy denies ${action} for ${durationS} seconds to ${resource}. Ask for another DurationSeconds.`,
  );
}
