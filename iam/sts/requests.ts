/** Parameters and answers that the actions of STS share. */
import { PolicyError } from '../../auth/errors.ts';
import { checkDocument } from '../../auth/policy/access.ts';
import { sessionId, withId } from '../../auth/policy/minio/documents.ts';
import { checkStrictly } from '../../auth/policy/minio/strict_acceptance.ts';
import { refuseAsMinio, usualText } from '../../auth/policy/new_policy.ts';
import { given } from '../../base/given.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { maxTokenLength, type Session, type SessionLimit } from '../credentials/tokens.ts';
import type { UnsignedCall } from '../query/actions.ts';
import { QueryError } from '../query/errors.ts';
import type { Parameters } from '../query/parameters.ts';
import type { Fields } from '../query/xml.ts';
import { namePattern } from '../store/checks.ts';
import type { Directory, DirectoryView } from '../store/directory.ts';
import type { Sessions } from './sessions.ts';

export interface StsServices {
  readonly directory: Directory;
  readonly sessions: Sessions;
}

export const hourS = 3600;
const minDurationS = 900;
/** Without a role, a session may last as long as a presigned URL. */
const maxDurationS = 7 * 24 * hourS;
const maxPolicyLength = 10_240;
const maxPolicyArns = 10;

/** The form of `RoleSessionName` and `SourceIdentity`. */
export const sessionNameRule = { min: 2, max: 64, pattern: namePattern };

/** Returns `DurationSeconds`. Default: one hour, and at most a week. */
export function durationOf(parameters: Parameters, { defaultS = hourS, maxS = maxDurationS } = {}): number {
  return parameters.integer('DurationSeconds', { min: minDurationS, max: maxS }) ?? Math.min(defaultS, maxS);
}

/**
 * Returns the limit that `Policy` and `PolicyArns` ask for, or none. Call it only for a caller who gets a session, because
 * its error tells whether a policy exists.
 * @param options.accountId the account of the session
 * @param options.kind default: `key`, which is that of a session without a role
 * @throws PolicyError, QueryError
 */
export async function sessionLimitsOf(
  call: UnsignedCall,
  options: {
    readonly directory: DirectoryView;
    readonly accountId: string;
    readonly kind?: SessionLimit['kind'];
  },
): Promise<SessionLimit[]> {
  const { directory, accountId, kind = 'key' } = options;
  const { parameters } = call;
  const policy = sessionPolicyOf(call, kind);
  const arns = parameters
    .members('PolicyArns', maxPolicyArns)
    .map((member) => parameters.required(`${member}.arn`, { max: 2048, pattern: /^arn:[\x21-\x7e]+$/ }));
  for (const arn of arns) {
    if ((await directory.findPolicy(accountId, arn)) === undefined) {
      throw new QueryError('MalformedPolicyDocument', `The account ${accountId} has no policy ${arn}.`);
    }
  }
  return policy === undefined && arns.length === 0 ? [] : [{ kind, ...given({ policy }), arns }];
}

function sessionPolicyOf(
  { parameters, dialect }: UnsignedCall,
  kind: SessionLimit['kind'],
): string | undefined {
  const isAsMinio = dialect?.acceptedPolicies === true;
  const sent = parameters.optional('Policy', { min: isAsMinio ? 0 : 1, max: maxPolicyLength }) ?? '';
  if (sent === '') return undefined;
  if (!isAsMinio) {
    checkDocument(sent, 'session');
    return sent;
  }
  try {
    const json: unknown = parseJson(usualText(sent));
    const policy = withId(json, sessionId);
    // MinIO has no roles, so their sessions may also use what only AWS has.
    if (kind === 'key') {
      refuseAsMinio(policy);
      checkStrictly(json, 'session');
    }
    checkDocument(policy, 'session', dialect);
    return policy;
  } catch (error) {
    throw error instanceof PolicyError ? new QueryError('InvalidParameterValue', error.message) : error;
  }
}

/**
 * Returns `RoleArn`, or undefined if the caller wants no role. Some clients insist on the parameter, so MinIO's manual
 * gives it as `arn:xxx:xxx:xxx:xxxx`. Any other value must name a role: a typing error must not yield the caller's rights.
 */
export function roleArnOf(parameters: Parameters): string | undefined {
  const arn = parameters.optional('RoleArn', { min: 0, max: 2048 }) ?? '';
  return /^(?:arn(?::x+)+)?$/.test(arn) ? undefined : arn;
}

/** Returns the element `Credentials`. */
export function credentialsAnswer({ accessKeyId, secretAccessKey, token, content }: Session): Fields {
  return {
    Credentials: {
      AccessKeyId: accessKeyId,
      SecretAccessKey: secretAccessKey,
      SessionToken: token,
      Expiration: new Date(content.expiresMs),
    },
  };
}

/** Returns the elements that all `AssumeRole` actions have. `PackedPolicySize` is the percentage of the longest token. */
export function assumedAnswer(session: Session, who: { readonly arn: string; readonly id: string }): Fields {
  return {
    ...credentialsAnswer(session),
    AssumedRoleUser: { Arn: who.arn, AssumedRoleId: who.id },
    PackedPolicySize: Math.ceil((100 * session.token.length) / maxTokenLength),
  };
}

export function refuseParameters({ action, parameters }: UnsignedCall, names: readonly string[]): void {
  const name = names.find((one) => parameters.has(one));
  if (name !== undefined)
    throw new QueryError('ValidationError', `${action} doesn't support the parameter ${name}.`);
}
