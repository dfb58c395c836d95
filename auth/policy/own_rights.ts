/** The caller's side of a decision: its grants, its identity policies and its limits. */
import type { Dialect } from '../../base/dialect/dialect.ts';
import type { Credential, NamedPolicy } from '../credentials.ts';
import type { Decider } from './answer.ts';
import { compiledDocument } from './compiled.ts';
import { evaluatePolicy, type PolicyQuestion } from './evaluate.ts';
import { isGranted } from './grants.ts';
import type { PrincipalMatch } from './principal.ts';

const s3Prefix = 'arn:aws:s3:::';

/** Returns the ARN of a bucket, or of an object if `key` isn't empty. */
export function s3Arn(bucket: string, key = ''): string {
  return key === '' ? `${s3Prefix}${bucket}` : `${s3Prefix}${bucket}/${key}`;
}

/** Returns the bucket and the key of an ARN. Both are empty for anything but a resource of S3. */
export function splitS3Arn(arn: string): { readonly bucket: string; readonly key: string } {
  const path = arn.startsWith(s3Prefix) ? arn.slice(s3Prefix.length) : '';
  const slash = path.indexOf('/');
  return slash < 0 ? { bucket: path, key: '' } : { bucket: path.slice(0, slash), key: path.slice(slash + 1) };
}

interface OwnQuestion extends PolicyQuestion {
  /** The bucket of the resource. Grants see nothing else of it. */
  readonly bucket: string;
  /** Default: `aws`. */
  readonly dialect?: Dialect | undefined;
}

export interface OwnRights {
  /** A `Deny` in a policy or a limit. If there is one, the other fields don't matter. */
  readonly denied?: Decider | undefined;
  /** The grant or the statement of an identity policy that allows the request. */
  readonly allowed?: Decider | undefined;
  /** A limit that doesn't allow the request. One of the kind `key` comes before others. */
  readonly beyond?: Decider | undefined;
}

export const noRights: OwnRights = {};

const byGrants: Decider = { kind: 'grant', source: 'the grants of the user' };
const byAdmin: Decider = { kind: 'rule', source: 'the rights of an administrator' };

/** @throws StepsExceededError */
export function ownRights(credential: Credential, question: OwnQuestion): OwnRights {
  const { action, bucket } = question;
  const identity = credential.policies === undefined ? noRights : weigh(credential.policies, question);
  if (identity.denied !== undefined) return identity;
  let beyond: Decider | undefined;
  for (const { kind: limit, policies } of credential.limits ?? []) {
    const { denied, allowed } = weigh(policies, question);
    if (denied !== undefined) return { denied: { ...denied, limit } };
    if (allowed === undefined && (beyond === undefined || limit === 'key')) {
      beyond = { kind: 'limit', limit, source: policies.map(({ source }) => source).join(', ') };
    }
  }
  if (isGranted(credential.policy, action, bucket)) return { allowed: byGrants, beyond };
  const isAdmins = credential.admin && (action.startsWith('iam:') || action.startsWith('sts:'));
  return { allowed: isAdmins ? byAdmin : identity.allowed, beyond };
}

function weigh(policies: readonly NamedPolicy[], question: OwnQuestion): OwnRights {
  let allowed: Decider | undefined;
  for (const { source, rights, keepsAwsMeaning = false } of policies) {
    if (typeof rights !== 'string') {
      if (isGranted(rights, question.action, question.bucket)) allowed ??= { kind: 'grant', source };
      continue;
    }
    let answer = evaluatePolicy(compiledDocument(rights, 'identity', question.dialect), question);
    if (keepsAwsMeaning && question.dialect?.policyMeaning === true && !answer.denied) {
      const ofAws = evaluatePolicy(compiledDocument(rights, 'identity'), question);
      if (ofAws.denied || ofAws.statement === undefined) answer = ofAws;
    }
    const { denied, statement } = answer;
    if (statement === undefined) continue;
    const by = { kind: 'statement', source, statement: statement.place } as const;
    if (denied) return { denied: by };
    allowed ??= by;
  }
  return { allowed };
}

/**
 * Returns whether an `Allow` in a resource's policy is enough for a caller of the resource's account. One that names
 * only the account leaves the decision to the caller's own policies.
 */
export function isEnoughInAccount(match: PrincipalMatch, { beyond }: OwnRights): boolean {
  if (match === 'named') return beyond?.limit !== 'key';
  return (match === 'role' || match === 'everyone') && beyond === undefined;
}
