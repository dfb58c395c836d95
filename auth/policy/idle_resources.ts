/** Finds the resources of a statement that no request can have. */
import { bucketNameMistake } from '../../base/text/bucket_name.ts';
import { knownObjectActions } from '../actions.ts';
import { pastedCharacter } from '../../base/text/pasted_characters.ts';
import { matchesWildcard } from './grants.ts';
import { s3Arn, splitS3Arn } from './own_rights.ts';
import { replaceVariables } from './pattern.ts';

/** AWS's resources of S3 that have a region or an account. Nobody reaches a bucket through them here. */
const otherS3Types =
  /^(?:accesspoint|access-grants|async-request|job|storage-lens|storage-lens-group)(?:[/*]|$)/;
const types = {
  iam: 'user/ group/ role/ policy/ oidc-provider/ root access-report/ delegation-request/ instance-profile/ mfa/ saml-provider/ server-certificate/ sms-mfa/ u2f/',
  sts: 'assumed-role/ federated-user/ self',
};

/** Returns whether a pattern matches any valid name. A letter is valid in every place, so only the length is varied. */
export function canMatchBucket(pattern: string): boolean {
  return ['aaa', 'a', ''].some(
    (run) => bucketNameMistake(pattern.replaceAll('?', 'a').replaceAll('*', run)) === undefined,
  );
}

/**
 * Returns why a resource matches nothing, with the fix. It takes a variable for any text.
 * @param all the resources of the statement. If the fix is among them, nothing is missing.
 */
export function whyNoResource(pattern: string, all: readonly string[]): string | undefined {
  const widest = replaceVariables(pattern, () => '*');
  const [, , service = '', region = '', account = '', ...rest] = widest.split(':');
  const name = rest.join(':');
  const lower = service.toLowerCase();
  if (lower !== 's3' && lower !== 'iam' && lower !== 'sts') return undefined;
  if (service !== lower) return `write '${lower}' in lower case`;
  // An object can have such a name, but the author has hardly meant it.
  if (/[\s\p{Cf}]$/u.test(name))
    return `it ends with ${pastedCharacter(name.slice(-1)) ?? 'a space; remove it'}`;
  if (/[,; ]arn:aws:/.test(name)) return 'it has several ARNs; write a list, with quotes around each';
  if (lower !== 's3') {
    if (/[^*]/.test(region)) return `an ARN of IAM or STS has no region; begin it with 'arn:aws:${lower}::'`;
    if (rest.length === 0) return undefined;
    if (region === '' && account === '')
      return "it lacks the account; write its ID or '*' before the last colon";
    const [start = '', afterWildcard] = name.split(/[*?]/);
    const fits = (type: string): boolean =>
      start.startsWith(type) || (afterWildcard !== undefined && type.startsWith(start));
    if (types[lower].split(' ').some(fits)) return undefined;
    return "users, groups, roles and policies have ARNs such as 'arn:aws:iam::ACCOUNT:user/NAME'";
  }
  if (otherS3Types.test(name)) return undefined;
  const problem = /[^*]/.test(region + account)
    ? "a bucket's ARN has no region and no account"
    : pathProblem(rest.length === 0 ? '*' : name);
  if (problem === undefined) return undefined;
  const { bucket, key } = splitS3Arn(s3Arn(name.trim().replace(/^(?:s3a?:\/\/|arn:aws:s3:::|\/)/i, '')));
  const path = bucket.toLowerCase() + (key !== '' ? `/${key}` : name.endsWith('/') ? '/*' : '');
  const fix = s3Arn(widest === pattern && pathProblem(path) === undefined ? path : 'BUCKET/KEY');
  return fix !== pattern && all.includes(fix) ? undefined : `${problem}; write '${fix.slice(0, 160)}'`;
}

function pathProblem(path: string): string | undefined {
  // A wildcard can stand for the slash, so what follows it may be part of a key.
  const [start = ''] = path.split(/[*?/]/, 1);
  const hasWildcard = /[*?]/.test(path.charAt(start.length));
  if (!canMatchBucket(hasWildcard ? `${start}*` : start)) return 'no bucket can have this name';
  return path === `${start}/` ? 'it is neither the bucket nor an object' : undefined;
}

/** Returns a test for whether an action, in lower case, may have one of the resources. In doubt, it may. */
export function actionFilter(resources: readonly string[]): (action: string) => boolean {
  const widest = resources.map((pattern) => replaceVariables(pattern, () => '*'));
  const of = (service: RegExp): string[] =>
    widest.filter((pattern) => service.test(pattern.split(':')[2] ?? '*'));
  if (of(/[*?]/).length > 0) return () => true;
  const hasIam = of(/^(?:iam|sts|remote)$/).length > 0;
  const hasObjects = of(/^s3$/).some((pattern) => /[*?/]/.test(pattern));
  const hasBuckets = of(/^s3$/).some((pattern) => !pattern.includes('/'));
  return (action) => {
    if (!action.startsWith('s3:')) return hasIam;
    return knownObjectActions.has(action) ? hasObjects : hasBuckets;
  };
}

/** Returns a function that tells why an action fits none of the resources. `idleActionsOf` tells buckets from objects. */
export function resourceFit(resources: readonly string[]): (action: string) => string | undefined {
  const widest = resources.map((pattern) => replaceVariables(pattern, () => '*'));
  const services = widest.map((pattern) => (pattern.split(':')[2] ?? '*').toLowerCase());
  const hasAllBuckets = widest.some((pattern) => matchesWildcard(pattern, s3Arn('*')));
  const hasS3 = services.some((service) => /[*?]|^s3(?:$|\D)/.test(service));
  const hasIam = services.some((service) => /[*?]|^(?:iam|sts)$/.test(service));
  return (action) => {
    const lower = action.toLowerCase();
    if (lower === 's3:listallmybuckets' && !hasAllBuckets)
      return `${action} is for all buckets, so give it a statement with the resource '*'`;
    if (lower.startsWith('s3:') && !hasS3)
      return `${action.slice(0, 64)} needs a resource that begins with '${s3Arn('')}'`;
    // The resource of iam:PassRole is a remote.
    if (/^(?:iam|sts):/.test(lower) && !hasIam && !matchesWildcard(lower, 'iam:passrole'))
      return `${action.slice(0, 64)} needs a resource that begins with 'arn:aws:iam::'`;
    return undefined;
  };
}
