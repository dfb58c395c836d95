/** The signed actions of STS: https://docs.aws.amazon.com/STS/latest/APIReference/API_Operations.html */
import { evaluateAccess, principalArn, principalId } from '../../auth/policy/access.ts';
import { keyValues } from '../../auth/policy/condition_keys.ts';
import { isRoot } from '../../auth/policy/identity.ts';
import { inheritedContext } from '../credentials/ancestry.ts';
import type { SessionTag, TokenSource } from '../credentials/tokens.ts';
import type { Actions, SignedCall } from '../query/actions.ts';
import { QueryError } from '../query/errors.ts';
import type { Parameters } from '../query/parameters.ts';
import type { Fields } from '../query/xml.ts';
import { actorOf } from '../store/audit.ts';
import { isSameName } from '../store/checks.ts';
import { refuseDeniedDuration } from './duration.ts';
import {
  assumedAnswer,
  credentialsAnswer,
  durationOf,
  hourS,
  refuseParameters,
  roleArnOf,
  sessionLimitsOf,
  sessionNameRule,
  type StsServices,
} from './requests.ts';
import { assumeRole, type RoleRequest, findRole } from './roles.ts';
import { belowLogin } from './sessions.ts';

export function stsActions(services: StsServices): Actions {
  return {
    GetCallerIdentity: ({ credential }) => ({
      Arn: principalArn(credential),
      // As in AWS, the ID of the root is that of its account.
      UserId: isRoot(credential) ? credential.accountId : principalId(credential),
      Account: credential.accountId,
    }),
    GetSessionToken: (call) => getSessionToken(call, services),
    AssumeRole: async (call) => {
      refuseParameters(call, ['SerialNumber', 'TokenCode', 'ProvidedContexts']);
      if (call.dialect?.sessionsWithoutRole === true) {
        const role = await findRole(services.directory, roleArnOf(call.parameters) ?? '');
        if (role === undefined) return assumeAsInMinio(call, services);
      }
      const externalId = call.parameters.optional('ExternalId', {
        min: 2,
        max: 1224,
        pattern: /^[\w+=,.@:/-]+$/,
      });
      const asked = keyValues({ externalId, durationS: durationOf(call.parameters) });
      const values: SignedCall['values'] = (key) => asked(key) ?? call.values(key);
      const roleArn = roleArnOf(call.parameters);
      return roleArn === undefined
        ? narrowOwnRights(
            { ...call, values },
            { ...services, durationS: durationOf(call.parameters), nameRule: sessionNameRule },
          )
        : assumeNamedRole({ ...call, values }, { ...services, roleArn });
    },
  };
}

function getSessionToken(call: SignedCall, { sessions }: StsServices): Fields {
  const { credential, parameters } = call;
  // A caller who sends a policy expects fewer rights than this action gives.
  refuseParameters(call, ['SerialNumber', 'TokenCode', 'Policy', 'PolicyArns']);
  if (credential.temporary !== undefined) {
    throw new QueryError('AccessDenied', 'Cannot call GetSessionToken with session credentials');
  }
  const durationS = durationOf(parameters, { defaultS: 12 * hourS, maxS: 36 * hourS });
  refuseDeniedDuration(call, { credential, durationS });
  return credentialsAnswer(
    sessions.issue({
      source: sessions.keySource(credential),
      durationS,
      notAfterMs: credential.expiresMs,
      actor: actorOf(call),
    }),
  );
}

const anyName = { min: 0, max: 2048 };

/** MinIO has no roles, and ignores the parameters that clients must send for them. */
async function assumeAsInMinio(call: SignedCall, services: StsServices): Promise<Fields> {
  const { credential, parameters } = call;
  if ((credential.temporary ?? credential.serviceKeyOf) !== undefined)
    throw new QueryError(
      'AccessDenied',
      'A service account or a session can only assume a role that exists.',
    );
  const durationS = Number(parameters.optional('DurationSeconds', { min: 0 }) || hourS);
  if (!Number.isInteger(durationS) || durationS < 900 || durationS > 365 * 24 * hourS)
    throw new QueryError('InvalidParameterValue', 'DurationSeconds must be from 900 seconds to 365 days.');
  const values: SignedCall['values'] = (key) => keyValues({ durationS })(key) ?? call.values(key);
  return narrowOwnRights({ ...call, values }, { ...services, durationS, nameRule: anyName });
}

/**
 * Serves AssumeRole without a role. It needs no permission, because it gives no right, but a `Deny` forbids it. The
 * caller's limits and expiry carry over. Tags and names go only to the audit log: no trust policy has checked them, so
 * policies must not see them.
 */
async function narrowOwnRights(
  call: SignedCall,
  options: StsServices & { readonly durationS: number; readonly nameRule: typeof anyName },
): Promise<Fields> {
  const { directory, sessions, durationS, nameRule } = options;
  const { credential, parameters, values } = call;
  const { accountId } = credential;
  const arn = principalArn(credential);
  const question = {
    credential,
    action: 'sts:AssumeRole',
    resource: arn,
    resourceAccount: accountId,
    values,
  };
  if (evaluateAccess(question).decision === 'explicitDeny') {
    throw new QueryError('AccessDenied', `User: ${arn} is not authorized to perform: sts:AssumeRole`);
  }
  const terms = sessions.termsOf(credential);
  const session = sessions.issue({
    ...terms,
    limits: [
      ...terms.limits,
      ...(credential.temporary?.isLogin === true ? [belowLogin] : []),
      ...(await sessionLimitsOf(call, { directory, accountId })),
    ],
    // With a new time, a session would escape the Deny on `aws:TokenIssueTime` that has ended it.
    issuedMs: credential.temporary?.issuedMs,
    durationS,
    notAfterMs: credential.expiresMs,
    actor: actorOf(call),
    notes: {
      sessionName: parameters.optional('RoleSessionName', nameRule),
      sourceIdentity: parameters.optional('SourceIdentity', sessionNameRule),
      tags: tagsOf(parameters),
    },
  });
  return assumedAnswer(session, { arn, id: principalId(credential) });
}

function assumeNamedRole(
  call: SignedCall,
  options: StsServices & { readonly roleArn: string },
): Promise<Fields> {
  const { credential, parameters } = call;
  const terms = options.sessions.termsOf(credential);
  const inherited = terms.tags.filter(({ isTransitive }) => isTransitive);
  const tags = tagsOf(parameters);
  if (tags.some((tag) => inherited.some(({ key }) => isSameName(key, tag.key)))) {
    throw new QueryError(
      'InvalidParameterValue',
      "A tag has the key of one of the caller's transitive tags.",
    );
  }
  const [earlierIdentity] = terms.context['aws:sourceidentity'] ?? [];
  const sourceIdentity = parameters.optional('SourceIdentity', sessionNameRule) ?? earlierIdentity;
  if (earlierIdentity !== undefined && sourceIdentity !== earlierIdentity) {
    throw new QueryError('ValidationError', "The source identity of a session can't be changed.");
  }
  return assumeRole(call, {
    ...options,
    ...ancestryOf(terms.source),
    context: inheritedContext(terms),
    sessionName: parameters.required('RoleSessionName', sessionNameRule),
    caller: { credential },
    tags: [...inherited, ...tags],
    sourceIdentity,
    actor: actorOf(call),
  });
}

function ancestryOf(source: TokenSource): Pick<RoleRequest, 'origin' | 'earlierRoles'> {
  switch (source.kind) {
    case 'key':
    case 'password':
      return { origin: source };
    case 'external':
      return {
        origin: { kind: 'configured', provider: source.identity.provider, accountId: source.accountId },
      };
    case 'role':
      return { origin: source.origin, earlierRoles: [...source.earlierRoles, source.role] };
  }
}

function tagsOf(parameters: Parameters): SessionTag[] {
  const tags = parameters.tags();
  const transitive = parameters.list('TransitiveTagKeys', { maxMembers: 50, max: 128 });
  if (!transitive.every((key) => tags.some((tag) => isSameName(tag.key, key)))) {
    throw new QueryError(
      'InvalidParameterValue',
      'Each of TransitiveTagKeys must be the key of one of Tags.',
    );
  }
  return tags.map((tag) => ({ ...tag, isTransitive: transitive.some((key) => isSameName(tag.key, key)) }));
}
