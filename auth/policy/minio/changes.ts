/** Tells what a change of the dialect does to a stored policy. */
import { dialects, type Dialect } from '../../../base/dialect/dialect.ts';
import { keyActions, knownActions, knownObjectActions } from '../../actions.ts';
import { PolicyError } from '../../errors.ts';
import type { Policy, Statement } from '../document.ts';
import { isBucketKey } from '../vocabulary.ts';
import { policyInForce } from './meaning.ts';

const maxNamed = 4;
const ownVariable = /\$\{minio:(?:ldap:)?/g;
const concernsS3 = /s3:|"NotAction"|"Action"\s*:\s*(?:\[[^\]]*)?"\*/i;
/** Conditions that the two dialects can read differently. */
const unlikeCondition =
  /userid|groups|principaltype|ObjectTag(?!ging)|signatureAge|copy-source|For\w+:\w*Not|"Null"|(?:Numeric|Date)Not|Binary/i;
/** Keys that both dialects treat alike if a request lacks them. */
const plainKey = /^(?:aws:(?:principaltype|sourceip|securetransport)|s3:prefix)$/;

/**
 * Returns short lines on what a policy allows and denies in the dialect `target`, unlike in the other one.
 * @param use.bucket the bucket of a bucket policy
 */
export function policyChanges(
  text: string,
  { bucket, target }: { readonly bucket?: string | undefined; readonly target: Dialect },
): string[] {
  const rules =
    bucket === undefined
      ? 'identity'
      : { bucket, actions: knownActions, objectActions: knownObjectActions, knownKey: isBucketKey };
  let asAws: Policy;
  let before: Policy;
  let after: Policy;
  try {
    asAws = policyInForce(text, { rules, dialect: dialects.aws });
    const asMinio = withVersionListing(policyInForce(text, { rules, dialect: dialects.minio }));
    [before, after] = target.policyMeaning ? [asAws, asMinio] : [asMinio, asAws];
  } catch (error) {
    if (error instanceof PolicyError) return [`can't be read, so it denies everything (${error.message})`];
    throw error;
  }
  return [
    ...line('opens: it also allows', onlyIn([after, before], 'Allow')),
    ...line('opens: it no longer denies', onlyIn([before, after], 'Deny')),
    ...line('closes: it no longer allows', onlyIn([before, after], 'Allow')),
    ...line('closes: it also denies', onlyIn([after, before], 'Deny')),
    ...(bucket === undefined ? [] : changesForUsers(asAws, target)),
    ...(/"aws:SourceIp"/i.test(text)
      ? [
          `${target.forwardedAddresses ? 'closes' : 'opens'}: without [proxy] trusted, aws:SourceIp ` +
            `${target.forwardedAddresses ? 'also' : 'no longer'} sees forwarded addresses`,
        ]
      : []),
    ...(/(?:aws|ldap):username/i.test(text) && concernsS3.test(text)
      ? [
          `may open or close: with MinIO's LDAP settings, aws:username names ${target.policyMeaning ? 'people of LDAP instead of users' : 'users instead of people of LDAP'}`,
        ]
      : []),
    ...(hasUnlikeCondition(text, asAws) && concernsS3.test(text)
      ? ['may open or close: its conditions are read differently']
      : []),
  ];
}

/** A decision with MinIO's meaning lets `s3:ListBucket` list versions too. */
function withVersionListing(policy: Policy): Policy {
  const statements = policy.statements.map((one) => ({
    ...one,
    coversAction: (action: string) =>
      one.coversAction(action) || (action === 's3:listbucketversions' && one.coversAction('s3:listbucket')),
  }));
  return { ...policy, statements };
}

/** MinIO lacks `aws:PrincipalType` in this spelling, so it keeps AWS's meaning. Only plain policies are cleared by that. */
function hasUnlikeCondition(text: string, { statements }: Policy): boolean {
  const isPlain =
    !text.includes('${') &&
    statements.every(({ conditions }) => conditions.every(({ key }) => plainKey.test(key)));
  return unlikeCondition.test(isPlain ? text.replaceAll('"aws:PrincipalType"', '') : text);
}

/** A migration in the dialect `aws` limits statements to anonymous callers in this way. */
function mayBindUsers({ conditions }: Statement): boolean {
  return !conditions.some(
    ({ key, operator, values }) =>
      key === 'aws:principaltype' && operator === 'StringEquals' && values.join() === 'Anonymous',
  );
}

function changesForUsers({ statements }: Policy, { bucketPolicies }: Dialect): string[] {
  return [...new Set(statements.filter(mayBindUsers).map(({ effect }) => effect))].map(
    (effect) =>
      `${(effect === 'Deny') === bucketPolicies ? 'opens' : 'closes'}: ` +
      `its ${effect} ${bucketPolicies ? 'no longer' : 'also'} applies to the users of the bucket's account`,
  );
}

/** Returns the actions that have the effect on some resource only in the first policy. */
function onlyIn([one, other]: readonly [Policy, Policy], effect: Statement['effect']): string[] {
  return keyActions.filter((action) => {
    const use = { effect, action: action.toLowerCase() };
    const others = resourcesOf(other, use);
    return [...resourcesOf(one, use)].some(([limits, paths]) => {
      const covered = new Set([...(others.get('') ?? []), ...(others.get(limits) ?? [])]);
      return !covered.has('*') && paths.some((path) => !covered.has(path));
    });
  });
}

/** Returns the principals and the values in conditions as one text. A translation changes keys and operators. */
function limitsOf({ principals, notPrincipals, conditions }: Statement): string {
  const names = principals.everyone ? [] : principals.written.map(({ name }) => `${notPrincipals} ${name}`);
  const values = conditions.flatMap((one) =>
    one.values.map((value) => `=${value.replaceAll(ownVariable, '${aws:')}`),
  );
  return [...names, ...values].sort().join();
}

/** Returns the resources on which an action has the effect, by the limits of their statements. */
function resourcesOf(
  { statements }: Policy,
  { effect, action }: { readonly effect: string; readonly action: string },
): Map<string, string[]> {
  const fits = (path: string): boolean => {
    if (!knownActions.has(action)) return path === '*';
    return knownObjectActions.has(action) ? /[*/]/.test(path) : !path.includes('/');
  };
  const pathsOf = ({ resourcePatterns, notResources }: Statement): string[] => {
    const paths = resourcePatterns
      .map((arn) => arn.replace('arn:aws:s3:::', '').replaceAll(ownVariable, '${aws:'))
      .filter(fits);
    return notResources ? [`not ${paths.sort().join()}`] : paths;
  };
  const found = statements.filter((one) => one.effect === effect && one.coversAction(action));
  return new Map(
    [...Map.groupBy(found, limitsOf)].map(([limits, alike]) => [limits, alike.flatMap(pathsOf)]),
  );
}

function line(start: string, actions: readonly string[]): string[] {
  const more = actions.length > maxNamed ? ` and ${actions.length - maxNamed} more` : '';
  return actions.length === 0 ? [] : [`${start} ${actions.slice(0, maxNamed).join(', ')}${more}`];
}
