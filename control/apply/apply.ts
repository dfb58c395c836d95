import type { SignInFacts } from '../../auth/policy/warnings.ts';
import { BackendError } from '../../backend/errors.ts';
import type { StoredRateLimits } from '../../backend/rate_limits/rows.ts';
import type { Logger } from '../../base/logger.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import type { Actor, Directory } from '../../iam/store/directory.ts';
import { isRefusal } from '../../s3/errors.ts';
import type { Applied, Change } from './shapes.ts';
import { describeRefusal, planBuckets, type BucketOptions, type BucketStep } from './buckets.ts';
import type { Declaration } from './declaration.ts';
import { changeIdentities, type IdentityOptions, type IdentityOutcome } from './identities.ts';
import { refuse } from '../../base/text/declaration_problems.ts';
import { declaredPolicyWarnings } from './policy_warnings.ts';
import { planRateLimits } from './rate_limits.ts';
import { send, type S3Caller } from './s3_calls.ts';

/** For more, reading the whole directory at once is faster than reading row by row. */
const fewIdentities = 20;

export interface ApplyOptions
  extends Pick<BucketOptions, 'prune' | 'configured'>, Pick<IdentityOptions, 'usedKeys'> {
  readonly caller: S3Caller;
  readonly actor: Actor;
  readonly directory: Directory;
  readonly rateLimits?: StoredRateLimits | undefined;
  readonly signIn?: SignInFacts | undefined;
  readonly isDryRun: boolean;
  readonly logger: Logger;
  /** Called before each step. If it throws, the rest is not done. */
  readonly beforeStep: () => Promise<void> | void;
}

/**
 * Checks a declaration against the store, and makes its changes: first those of buckets and rate limits, so that no new key finds a bucket
 * without its protections, and then the identities. A step that fails is reported in `failure`.
 * @throws DeclarationError, and errors of the store during the check. Nothing was changed then.
 */
export async function applyDeclaration(declaration: Declaration, options: ApplyOptions): Promise<Applied> {
  const { caller, actor, directory, prune, configured, usedKeys, isDryRun, rateLimits } = options;
  const { credential } = caller;
  const { buckets, account_id: accountId = credential.accountId } = declaration;
  if (buckets !== undefined && accountId !== credential.accountId)
    refuse(
      'account_id',
      `only a key of this account can declare its buckets, and the caller's is of '${credential.accountId}'`,
    );
  const { users, groups, roles, policies } = declaration;
  const isLarge =
    [users, groups, roles, policies].flatMap((kind = {}) => Object.keys(kind)).length > fewIdentities;
  const identities = (isCheck: boolean): Promise<IdentityOutcome> =>
    directory.change(
      actor,
      (change) => changeIdentities(change, { declaration, accountId, prune, usedKeys, caller: credential }),
      { isDryRun: isCheck, isLarge, mayHaveParts: true },
    );

  const plan = await planBuckets(caller, { buckets, prune, configured });
  const rates = await planRateLimits(declaration, { accountId, prune, rateLimits });
  const steps = [...plan.steps, ...rates.steps];
  let outcome = await identities(true);
  const done = new Set<Omit<Change, 'done'>>();
  let place = '';
  let failure: Applied['failure'];
  try {
    for (const step of isDryRun ? [] : steps) {
      place = step.change.place;
      await options.beforeStep();
      await ('request' in step ? makeStep(caller, step) : rateLimits?.set(step.limit));
      done.add(step.change);
    }
    if (!isDryRun && outcome.changes.length > 0) {
      place = 'policies, groups, roles and users';
      await options.beforeStep();
      outcome = await identities(false);
      for (const change of outcome.changes) done.add(change);
    }
  } catch (error) {
    options.logger.warn({ err: error, place }, 'a step of a declaration failed');
    failure = { place, message: isRefusal(error) ? describeRefusal(error) : messageOf(error) };
  }
  const changes = [...steps.map(({ change }) => change), ...outcome.changes];
  return {
    account_id: accountId,
    dry_run: isDryRun,
    changes: changes.map((change) => ({ ...change, done: done.has(change) })),
    leftovers: [...plan.leftovers, ...rates.leftovers, ...outcome.leftovers],
    warnings: [
      ...declaration.warnings,
      ...outcome.warnings,
      ...declaredPolicyWarnings(declaration, options.signIn),
    ],
    failure,
  };
}

async function makeStep(caller: S3Caller, { request }: BucketStep): Promise<void> {
  try {
    await send(caller, request);
  } catch (error) {
    // Another gateway may apply the same declaration at the same time.
    const code = request.method === 'DELETE' ? 'NoSuchBucket' : 'BucketAlreadyOwnedByYou';
    if (!(error instanceof BackendError && error.code === code)) throw error;
  }
}
