/** The parts that AssumeRoleWithWebIdentity and AssumeRoleWithLDAPIdentity share. */
import { principalArn, principalId } from '../../auth/policy/access.ts';
import { personOfRole } from '../credentials/ancestry.ts';
import { rightsOfExternal } from '../credentials/rights.ts';
import type { RoleOrigin, TokenContent } from '../credentials/tokens.ts';
import { ProviderError } from '../providers/errors.ts';
import type { Providers } from '../providers/providers.ts';
import type { UnsignedCall } from '../query/actions.ts';
import { LoginRefusedError, QueryError } from '../query/errors.ts';
import type { Fields } from '../query/xml.ts';
import type { DirectoryView } from '../store/directory.ts';
import { holderName, isDisabled, type ExternalPerson } from '../store/people.ts';
import { refuseDeniedDuration } from './duration.ts';
import { assumedAnswer, durationOf, hourS, sessionLimitsOf, type StsServices } from './requests.ts';

export interface ProviderServices extends StsServices {
  readonly providers: Providers;
}

/** A session keeps the groups that its person had at the login, so it must not last long. */
const maxDurationS = 12 * hourS;
/** MinIO's clients may ask for this much. They get a shorter session, and renew it by its expiry. */
const maxMinioDurationS = 365 * 24 * hourS;

const codes = {
  NoSuchProvider: 'InvalidParameterValue',
  InvalidToken: 'InvalidIdentityToken',
  ExpiredToken: 'ExpiredTokenException',
  WrongPassword: 'AccessDenied',
  NoRights: 'AccessDenied',
  Throttled: 'Throttling',
  Unavailable: 'IDPCommunicationError',
} as const satisfies Record<ProviderError['code'], QueryError['code']>;

/** Throws a provider's refusal as an error of STS, and any other error as it is. */
export function refuseLogin(error: unknown): never {
  if (!(error instanceof ProviderError)) throw error;
  const code = codes[error.code];
  const message = `${error.message.replace(/^./, (first) => first.toUpperCase())}.`;
  // Strangers can send any number of invalid tokens, so those stay out of the audit log.
  throw code === 'AccessDenied' ? new LoginRefusedError(message) : new QueryError(code, message);
}

/** Refuses a role to the token of a person who is locked out. */
export async function refuseLockedOut(
  directory: DirectoryView,
  { origin, context = {} }: { readonly origin: RoleOrigin; readonly context?: TokenContent['context'] },
): Promise<void> {
  const person = personOfRole(origin, context);
  if (person !== undefined && (await isDisabled(directory, person)))
    throw new LoginRefusedError(
      `The token's user ${holderName(person).name} is disabled here; ask an administrator.`,
    );
}

/** Issues a session with the rights that the config gives a person. It reads `DurationSeconds`, `Policy` and `PolicyArns`. */
export async function personSession(
  call: UnsignedCall,
  request: ExternalPerson &
    StsServices & { readonly isMinio?: boolean; readonly notAfterMs?: number | undefined },
): Promise<Fields> {
  const { accountId, identity, directory, sessions } = request;
  const rights = await directory.read((view) => rightsOfExternal(view, request));
  const credential = { ...rights, accessKeyId: '', secretAccessKey: '' };
  const durationS = durationOf(call.parameters, {
    maxS: request.isMinio === true ? maxMinioDurationS : maxDurationS,
  });
  refuseDeniedDuration(call, { credential, durationS });
  const who = { arn: principalArn(credential), id: principalId(credential) };
  const session = sessions.issue({
    source: { kind: 'external', accountId, identity },
    durationS: Math.min(durationS, maxDurationS),
    notAfterMs: request.notAfterMs,
    limits: await sessionLimitsOf(call, { directory, accountId }),
    actor: { principal: who.arn, client: call.client, action: call.action },
    notes: {
      admin: identity.admin,
      policies: identity.policies,
      groups: identity.groups,
    },
  });
  return assumedAnswer(session, who);
}
