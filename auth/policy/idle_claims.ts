/** Finds the claims in a trust policy that may be misspelt. A provider can issue any claim, so no name is refused. */
import type { Condition } from './conditions.ts';
import type { StatementUse } from './idle_conditions.ts';
import { isWithinOneSlip } from './vocabulary.ts';

const usualClaims: readonly string[] = [
  // JWT and OpenID Connect. `oaud` is AWS's name for `aud`.
  'sub iss aud oaud exp nbf iat jti azp acr amr sid nonce auth_time scope client_id groups roles entitlements',
  'name given_name family_name middle_name nickname preferred_username profile picture website gender birthdate',
  'email email_verified phone_number phone_number_verified zoneinfo locale updated_at',
  // Keycloak, Entra ID, Google and Okta.
  'typ role realm_access.roles tid oid upn idp appid scp ver hd uid cid username',
  // GitHub Actions and GitLab.
  'repository repository_id repository_owner repository_owner_id repository_visibility actor actor_id event_name',
  'ref ref_type ref_path ref_protected sha head_ref base_ref environment runner_environment workflow workflow_ref',
  'job_workflow_ref namespace_id namespace_path project_id project_path user_id user_login user_email pipeline_source',
  // Kubernetes.
  'kubernetes.io.namespace kubernetes.io.serviceaccount.name kubernetes.io.pod.name',
].flatMap((line) => line.split(' '));

interface UnusualClaim {
  /** Says that s3d doesn't know the claim. */
  readonly words: string;
  /** The known claim that differs by one letter. */
  readonly meant: string | undefined;
}

/** Returns undefined unless a condition tests a claim of the statement's provider that is neither usual nor in the config. */
export function unusualClaim(
  { key }: Condition,
  { principals, signIn }: StatementUse,
): UnusualClaim | undefined {
  const prefix = principals
    .filter(({ type }) => type === 'Federated')
    .map(({ name }) => `${name.slice(name.indexOf('/') + 1).toLowerCase()}:`)
    .find((one) => key.startsWith(one));
  if (prefix === undefined) return undefined;
  const claim = key.slice(prefix.length);
  const known = [...usualClaims, ...(signIn?.claims ?? [])];
  if (known.includes(claim)) return undefined;
  // Many real claims have three letters, and differ by one of them.
  const isSimilar = (name: string): boolean =>
    isWithinOneSlip(claim, name) && (claim.length > 3 || name.length > 3 || sorted(claim) === sorted(name));
  return { words: `the unusual claim '${claim.slice(0, 64)}'`, meant: known.find(isSimilar) };
}

function sorted(word: string): string {
  return word.split('').sort().join('');
}
