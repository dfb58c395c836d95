/** Asks the gateway how it would decide a request. */
import type { Draft, Explanation } from '../../admin/access/api.ts';
import { textOf } from '../api/http.ts';
import { iam } from '../api/iam.ts';
import type { Session } from '../api/session.ts';

interface Question {
  /** Name of a user, `role/NAME` or an ARN. If it is empty, only the draft counts. */
  readonly caller: string;
  readonly action: string;
  /** `BUCKET`, `BUCKET/KEY` or an ARN. */
  readonly resource: string;
  readonly context: Readonly<Record<string, string[]>>;
  /** A policy that isn't saved yet. */
  readonly draft: Draft | undefined;
}

export type Decision = Pick<Explanation, 'decision' | 'reason' | 'missing_keys' | 'notes'>;

export function decide(session: Session, question: Question): Promise<Decision> {
  return session.person.admin && question.caller !== ''
    ? session.post('/access/explain', question)
    : simulate(session, question);
}

/** IAM's simulation says less than the admin API does, but needs neither an administrator nor a caller. */
async function simulate(session: Session, question: Question): Promise<Decision> {
  const { caller, action, resource, draft } = question;
  const path = resource.replace(/^s3:\/\//, '');
  const isArn = path === '*' || path.startsWith('arn:');
  const [bucket = '', ...folders] = path.split('/');
  const isListing = !isArn && /^s3:ListBucket/i.test(action);
  const context = { ...(isListing && { 's3:prefix': [folders.join('/')] }), ...question.context };
  const name = caller.includes('/') ? caller : `user/${caller}`;
  const source = caller.startsWith('arn:') ? caller : `arn:aws:iam::${session.person.account_id}:${name}`;
  const answer = await iam(session, caller === '' ? 'SimulateCustomPolicy' : 'SimulatePrincipalPolicy', {
    PolicySourceArn: caller === '' ? undefined : source,
    [draft?.kind === 'bucket' ? 'ResourcePolicy' : 'PolicyInputList.member.1']: draft?.document,
    'ActionNames.member.1': action,
    'ResourceArns.member.1': isArn ? path : `arn:aws:s3:::${isListing ? bucket : path}`,
    ...Object.fromEntries(
      Object.entries(context).flatMap(([key, [value]], at) => [
        [`ContextEntries.member.${at + 1}.ContextKeyName`, key],
        [`ContextEntries.member.${at + 1}.ContextKeyValues.member.1`, value],
      ]),
    ),
  });
  const decision = textOf(answer, 'EvalDecision') as Decision['decision'];
  const policy = textOf(answer, 'SourcePolicyId').replace('PolicyInputList.1', 'the draft');
  const line = textOf(answer, 'StartPosition Line');
  const by = line === '' ? policy : `the statement at line ${line} of ${policy}`;
  const isBounded = textOf(answer, 'AllowedByPermissionsBoundary') === 'false';
  const refusal = isBounded ? "the permissions boundary doesn't allow it" : 'no policy allows it';
  return {
    decision,
    reason: policy === '' ? refusal : `${decision === 'allowed' ? 'allowed' : 'denied'} by ${by}`,
    missing_keys: Array.from(
      answer.querySelectorAll('MissingContextValues member'),
      (key) => key.textContent,
    ),
    notes: caller !== '' && draft?.replaces !== undefined ? ['the saved version has counted too'] : [],
  };
}
