/**
 * Decides requests by identity policies, grants, limits and trust policies. `s3/access/decide.ts` adds a bucket's policy
 * and ACLs to the same parts.
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_evaluation-logic.html
 */
import type { Dialect } from '../../base/dialect/dialect.ts';
import type { Credential } from '../credentials.ts';
import { StepBudget } from '../step_budget.ts';
import { allowedBy, deniedBy, refusedBy, type AccessAnswer, type Decider } from './answer.ts';
import { compiledDocument } from './compiled.ts';
import { keyValues } from './condition_keys.ts';
import type { ConditionValues } from './conditions.ts';
import { evaluatePolicy, maxPolicySteps } from './evaluate.ts';
import { principalOf } from './identity.ts';
import { isEnoughInAccount, noRights, ownRights, splitS3Arn } from './own_rights.ts';
import type { Principal } from './principal.ts';
import { forEachAddress } from './readings.ts';

export { describeAnswer } from './answer.ts';
export { principalArn, principalId } from './identity.ts';
export { checkDocument } from './new_policy.ts';

export interface AccessRequest {
  /** Undefined for a caller without one, whom only a trust policy can allow anything. */
  readonly credential: Credential | undefined;
  /** For a caller without a credential: the ARN of the OIDC provider that has verified its token. */
  readonly federated?: string | undefined;
  /** Such as `iam:CreateUser`. Case is ignored. */
  readonly action: string;
  /** An ARN, or `*` for an action without a resource. */
  readonly resource: string;
  /** ID of the account that owns the resource. Only a trust policy lets other accounts in. */
  readonly resourceAccount: string;
  /** Values of the request's condition keys. Those of the caller and of the resource's account are added. */
  readonly values: ConditionValues;
  /** The trust policy of the role that is the resource. It must allow the request, even to an administrator. */
  readonly trustPolicy?: string | undefined;
  /** Steps that are left for the request. Default: those for one evaluation. */
  readonly steps?: StepBudget | undefined;
  /** Needed for actions of S3. Default: `aws`. */
  readonly dialect?: Dialect | undefined;
}

const foreign: Decider = { kind: 'rule', source: 'the resource belongs to another account' };
const untrusted: Decider = { kind: 'rule', source: "the role's trust policy doesn't allow it" };

/**
 * Decides a request, and tells which statement or limit decides it.
 * @throws StepsExceededError
 */
export function evaluateAccess(request: AccessRequest): AccessAnswer {
  const { steps = new StepBudget(maxPolicySteps) } = request;
  return forEachAddress(request.values, (values) => evaluateOnce({ ...request, values, steps }));
}

function evaluateOnce(request: AccessRequest): AccessAnswer {
  const { credential, federated, resource, trustPolicy } = request;
  const principal: Principal =
    credential === undefined && federated !== undefined
      ? { kind: 'federated', providerArn: federated }
      : principalOf(credential);
  const { action, resourceAccount } = request;
  const usual = keyValues({ action, credential, isAnonymous: credential === undefined, resourceAccount });
  const question = {
    principal,
    action: action.toLowerCase(),
    resource,
    bucket: splitS3Arn(resource).bucket,
    values: (key: string) => request.values(key) ?? usual(key),
    steps: request.steps,
    dialect: request.dialect,
  };
  const own = credential === undefined ? noRights : ownRights(credential, question);
  if (own.denied !== undefined) return deniedBy(own.denied);
  const inAccount = credential?.accountId === resourceAccount;
  if (trustPolicy === undefined) {
    if (own.allowed === undefined) return refusedBy(undefined);
    if (own.beyond !== undefined) return refusedBy(own.beyond);
    return inAccount ? allowedBy(own.allowed) : refusedBy(foreign);
  }

  const trust = evaluatePolicy(compiledDocument(trustPolicy, 'trust'), question);
  const byTrust: Decider = {
    kind: 'statement',
    source: 'the trust policy',
    statement: trust.statement?.place,
  };
  if (trust.denied) return deniedBy(byTrust);
  // A `*` stands for all who have a credential, not for all who have an account at a provider.
  if (credential === undefined) return trust.allowed === 'named' ? allowedBy(byTrust) : refusedBy(untrusted);
  if (trust.allowed === 'none') return refusedBy(untrusted);
  if (inAccount && isEnoughInAccount(trust.allowed, own)) return allowedBy(byTrust);
  // AWS also wants a policy of the caller if the role is in another account. Here, as in Ceph, it is enough to be named.
  return (own.allowed !== undefined || trust.allowed === 'named') && own.beyond === undefined
    ? allowedBy(byTrust)
    : refusedBy(own.beyond);
}

/** A request that is only imagined. */
export interface Simulation extends Omit<AccessRequest, 'credential' | 'federated' | 'steps'> {
  readonly credential: Credential;
  /** For a bucket that exists, its owner counts instead. */
  readonly resourceAccount: string;
  /** Replaces the policy of the resource's bucket. */
  readonly bucketPolicy?: string | undefined;
  /**
   * True if the asker belongs to the credential's account and has no say in others. With policies and values of its choice,
   * it could guess the tags and ACLs of their objects. So their tags aren't read, and `bucketPolicy` meets none of their buckets.
   */
  readonly isConfined?: boolean;
  /** Asks for `unmetConditions`, which quote policies and values. */
  readonly withUnmetConditions?: boolean;
}

export interface Explanation extends AccessAnswer {
  /** Condition keys that the decision has read and that had no value, in lower case. */
  readonly missingKeys: readonly string[];
  /** If nothing allows the request, a sentence for each `Allow` that covers it but for a condition. */
  readonly unmetConditions?: readonly string[];
  /** ID of the account that owns the resource's bucket. Undefined if there is no such bucket. */
  readonly bucketAccount: string | undefined;
}

/**
 * Decides an imagined request as a real one, with the policy and the ACLs of its bucket. `s3/access/explain.ts` has it.
 * @throws PolicyError if `bucketPolicy` is invalid; StepsExceededError
 */
export type ExplainAccess = (simulation: Simulation) => Promise<Explanation>;
