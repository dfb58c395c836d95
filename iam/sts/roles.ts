/** Assuming a role, for callers with a credential and for those whom a provider has verified. */
import type { Credential } from '../../auth/credentials.ts';
import { evaluateAccess } from '../../auth/policy/access.ts';
import { keyValues } from '../../auth/policy/condition_keys.ts';
import type { ConditionValues } from '../../auth/policy/conditions.ts';
import type { KeyFacts } from '../../auth/policy/key_facts.ts';
import {
  refOf,
  type EntityRef,
  type RoleOrigin,
  type SessionTag,
  type TokenContent,
} from '../credentials/tokens.ts';
import type { UnsignedCall } from '../query/actions.ts';
import { QueryError } from '../query/errors.ts';
import type { Fields } from '../query/xml.ts';
import { arnOf } from '../store/arns.ts';
import type { Actor } from '../store/directory.ts';
import type { Role } from '../store/entities.ts';
import { refuseLockedOut } from './provider_sessions.ts';
import { assumedAnswer, durationOf, hourS, sessionLimitsOf, type StsServices } from './requests.ts';

const maxEarlierRoles = 8;
const roleArnForm = /^arn:aws:iam::([^\s:]{1,255}):role(\/(?:[!-~]*\/)?)([\w+=,.@-]{1,64})$/;

export interface RoleRequest {
  readonly roleArn: string;
  readonly sessionName: string;
  /** A credential, or the ARN of the OIDC provider that has verified the caller's token. */
  readonly caller: { readonly credential: Credential } | { readonly federated: string };
  readonly origin: RoleOrigin;
  readonly earlierRoles?: readonly EntityRef[];
  /** A key may be repeated, for a claim with several values. */
  readonly tags?: readonly SessionTag[];
  readonly sourceIdentity?: string | undefined;
  /** Values of condition keys for the trust policy, and for all requests of the session. */
  readonly context?: TokenContent['context'];
  /** The claims of the caller's token. The trust policy must allow the call with each of these readings. */
  readonly claimReadings?: readonly [ConditionValues, ...ConditionValues[]];
  readonly actor: Actor;
}

/**
 * Returns the parts of a role's ARN.
 * @throws QueryError ValidationError
 */
export function parseRoleArn(arn: string): { accountId: string; path: string; name: string } {
  const [, accountId, path, name] = roleArnForm.exec(arn) ?? [];
  if (accountId !== undefined && path !== undefined && name !== undefined) return { accountId, path, name };
  throw new QueryError(
    'ValidationError',
    'The parameter RoleArn must have the form arn:aws:iam::ACCOUNT:role/NAME.',
  );
}

/** Finds the role of an ARN, whatever its path. */
export async function findRole(directory: StsServices['directory'], arn: string): Promise<Role | undefined> {
  if (!roleArnForm.test(arn)) return undefined;
  const { accountId, name } = parseRoleArn(arn);
  return directory.find({ kind: 'role', accountId, name });
}

/**
 * Issues a session of a role, if its trust policy and the caller's own policies allow the call's action. It reads
 * `DurationSeconds`, `Policy` and `PolicyArns`; the trust policy also sees `call.values`.
 * @throws QueryError AccessDenied, with the same message if the role doesn't exist
 */
export async function assumeRole(call: UnsignedCall, request: RoleRequest & StsServices): Promise<Fields> {
  const { directory, sessions, sessionName, origin, caller, sourceIdentity } = request;
  const { earlierRoles = [], tags = [] } = request;
  const role = await trustingRole(call, request);
  await refuseLockedOut(directory, request);
  if (earlierRoles.length > maxEarlierRoles) {
    throw new QueryError('ValidationError', `A chain may have at most ${maxEarlierRoles + 1} roles.`);
  }
  const { accountId } = role;
  const arn = `arn:aws:sts::${accountId}:assumed-role/${role.name}/${sessionName}`;
  const session = sessions.issue({
    source: { kind: 'role', role: refOf(role), sessionName, origin, earlierRoles },
    durationS: durationOf(call.parameters, { maxS: earlierRoles.length > 0 ? hourS : role.maxSessionS }),
    notAfterMs: 'credential' in caller ? caller.credential.expiresMs : undefined,
    limits: await sessionLimitsOf(call, { directory, accountId, kind: 'session' }),
    tags,
    context: {
      ...request.context,
      ...(sourceIdentity === undefined ? {} : { 'aws:sourceidentity': [sourceIdentity] }),
    },
    actor: request.actor,
    notes: { session: arn, sourceIdentity, tags },
  });
  return {
    ...assumedAnswer(session, { arn, id: `${role.id}:${sessionName}` }),
    SourceIdentity: sourceIdentity,
  };
}

async function trustingRole(call: UnsignedCall, request: RoleRequest & StsServices): Promise<Role> {
  const { directory, roleArn, caller, actor, tags = [], sourceIdentity } = request;
  const refusal = (action: string): QueryError =>
    new QueryError(
      'AccessDenied',
      `User: ${actor.principal} is not authorized to perform: ${action} on resource: ${roleArn}`,
    );
  const { accountId, path, name } = parseRoleArn(roleArn);
  // An invalid parameter must get the same answer whether or not the role exists.
  const facts = sessionFacts(call, request);
  const role = await directory.find({ kind: 'role', accountId, name });
  if (role?.path !== path) throw refusal(`sts:${call.action}`);
  const question = {
    credential: undefined,
    ...caller,
    resource: arnOf('role', role),
    resourceAccount: accountId,
    trustPolicy: role.trustPolicy,
  };
  const resourceTags = role.tags.map(({ key, value }) => [key, value] as const);
  const isAllowed = (action: string): boolean =>
    (request.claimReadings ?? [undefined]).every((claims) => {
      const asked = keyValues({ ...facts, action, resourceTags, claims });
      const values: ConditionValues = (key) => call.values(key) ?? asked(key);
      return evaluateAccess({ ...question, action, values }).decision === 'allowed';
    });
  const refused = [
    `sts:${call.action}`,
    ...(tags.length === 0 ? [] : ['sts:TagSession']),
    ...(sourceIdentity === undefined ? [] : ['sts:SetSourceIdentity']),
  ].find((action) => !isAllowed(action));
  if (refused !== undefined) throw refusal(refused);
  return role;
}

function sessionFacts(call: UnsignedCall, request: RoleRequest): KeyFacts {
  const { context, sessionName, sourceIdentity, tags = [] } = request;
  return {
    context,
    sessionName,
    sourceIdentity,
    durationS: durationOf(call.parameters),
    requestTags: tags.map(({ key, value }) => [key, value]),
    transitiveTagKeys: [...new Set(tags.filter(({ isTransitive }) => isTransitive).map(({ key }) => key))],
  };
}
