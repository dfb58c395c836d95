/** Finds the condition keys that never have a value, and the values of a condition that no request can match. */
import type { Dialect } from '../../base/dialect/dialect.ts';
import { normalDn } from '../../base/text/normal_dn.ts';
import { choicesOfKey, typeOfKey, whyNoValue, type KeyType } from './condition_keys.ts';
import type { Condition } from './conditions.ts';
import type { DocumentKind } from './document.ts';
import { wildcardMatcher } from './grants.ts';
import { replaceVariables, variablesOf } from './pattern.ts';
import type { WrittenPrincipal } from './principal.ts';

/** What the config says about the people who sign in, and about how their requests are read. */
export interface SignInFacts {
  /** Whether `[ldap]` acts as MinIO, so that DNs keep their case and can have policies. */
  readonly hasMinioDirectory?: boolean;
  /** Names of the providers. */
  readonly providers: readonly string[];
  /** Claims that at least one provider passes on as `jwt:CLAIM`, in lower case. */
  readonly claims: readonly string[];
  /** Default: `aws`. */
  readonly dialect?: Dialect | undefined;
  readonly trustsProxies?: boolean;
}

/** The requests that a statement is about. */
export interface StatementUse {
  readonly kind: DocumentKind | 'bucket';
  /** If undefined, every provider and claim may exist. */
  readonly signIn?: SignInFacts | undefined;
  /** Its actions in lower case, without wildcards. */
  readonly covered: readonly string[];
  /** The subset of `covered` that can apply to the statement's resources. */
  readonly actions: readonly string[];
  /** Empty if it can be anybody. */
  readonly principals: readonly WrittenPrincipal[];
  /** Whether the policy's version has variables. */
  readonly variables: boolean;
}

/** Returns a clause that says that a key never has a value, and why. */
export function whyAbsent(key: string, use: StatementUse): string | undefined {
  let reason = whyNoValue(key, use);
  if (reason !== undefined && whyNoValue(key, { ...use, actions: use.covered }) === undefined)
    reason += ", and the statement's resources fit none of the actions that have it";
  reason ??= whyNoClaim(key, use);
  return reason === undefined ? undefined : `${key.slice(0, 128)} never has a value, because ${reason}`;
}

function whyNoClaim(key: string, { signIn, principals }: StatementUse): string | undefined {
  const colon = key.indexOf(':');
  if (key.startsWith('jwt:')) {
    if (signIn === undefined || signIn.claims.includes(key.slice(colon + 1))) return undefined;
    return signIn.claims.length === 0
      ? 'the config has no [[oidc]] provider; add one'
      : 'no [[oidc]] provider has the claim in context_claims; add it there';
  }
  if (/^https?:\/\//.test(key)) return "an issuer's keys begin with its host; remove what stands before it";
  if (principals.length === 0 || principals.some(({ type }) => type !== 'Federated')) return undefined;
  if (/^(?:ldap:|aws:(?:username|principalarn)$)/.test(key))
    return "the bearer of a token lacks it; test a claim, such as 'ISSUER:sub'";
  const issuers = principals.map(({ name }) => name.slice(name.indexOf('/') + 1).toLowerCase());
  if (/^(?:aws|iam|sts):/.test(key) || issuers.some((issuer) => key.startsWith(`${issuer}:`)))
    return undefined;
  return `Principal names another issuer; begin the key with '${issuers[0]?.slice(0, 128)}:'`;
}

/** Returns why a variable keeps a resource or a value from matching. */
export function whyNoVariable(pattern: string, use: StatementUse): string | undefined {
  if (!use.variables)
    return /\$\{[\w./-]+:/.test(pattern) ? 'policy variables need "Version": "2012-10-17"' : undefined;
  const withoutDefaults = replaceVariables(pattern, (variable) => (variable.includes(',') ? '_' : variable));
  return variablesOf(withoutDefaults)
    .map((key) => whyAbsent(key, use))
    .find((reason) => reason !== undefined);
}

/** What the values of a type are, and the operators that can read them. Those for text can read all. */
const types: Partial<Record<KeyType, readonly [what: string, operators: RegExp, example: string]>> = {
  IPAddress: ['an address', /IpAddress/, 'IpAddress'],
  Bool: ['true or false', /Bool/, 'Bool'],
  Numeric: ['a number', /Numeric|Date/, 'NumericEquals'],
  Date: ['a time', /Date/, 'DateLessThan'],
  ARN: ['an ARN', /Arn/, 'ArnLike'],
  // Such text can be a number or an ARN.
  String: ['text', /Numeric|Date|Arn/, 'StringEquals or Null'],
};

/** Returns why an operator can read no value of its key. */
export function whyUnfit({ key, operator }: Condition): string | undefined {
  // A tag can have any value.
  if (/^(?:String|Binary|Null)/.test(operator) || key.includes('/')) return undefined;
  const type = key === 'aws:epochtime' ? 'Numeric' : typeOfKey(key);
  const [what, operators, example] = (type && types[type]) ?? [];
  if (operators === undefined || operators.test(operator)) return undefined;
  return `${key.slice(0, 128)} is ${what}, which ${operator} can't compare; use an operator such as ${example}`;
}

/** Returns why no request matches one value of a condition. */
export function whyNoMatch(value: string, condition: Condition, use: StatementUse): string | undefined {
  const { key, operator, values } = condition;
  if (key === 'aws:principalisawsservice' && operator === 'Bool' && value.toLowerCase() === 'true')
    return (
      whyNoValue('aws:principalservicename', use) &&
      'it is true only where a bucket policy decides the delivery of access logs'
    );
  if (operator === 'Bool' && typeOfKey(key) === 'Bool') return whyNoChoice(value, condition);
  if (!/^(?:String|Arn)/.test(operator)) return undefined;
  if (key === 's3:x-amz-copy-source') {
    const fix = value.replace(/^(?:\/|s3:\/\/|arn:aws:s3:::)/, '');
    if (!values.includes(fix)) return `the key begins with the bucket's name; write '${fix.slice(0, 160)}'`;
  }
  if (value.includes('${')) return whyNoVariable(value, use);
  const type = typeOfKey(key);
  const not = operator.includes('Not') ? 'Not' : '';
  const hasWildcard = /[*?]/.test(value);
  const isPlainWildcard = hasWildcard && !/^Arn|Like$/.test(operator);
  if (type === 'IPAddress' && (value.includes('/') || isPlainWildcard))
    return `${operator} knows no networks; use ${not}IpAddress`;
  if (type === 'ARN' && isPlainWildcard) return `${operator} knows no wildcards; use Arn${not}Like`;
  const compared = operator.endsWith('IgnoreCase') ? value.toLowerCase() : value;
  if ((key === 'ldap:user' || key === 'ldap:groups') && use.signIn?.hasMinioDirectory !== true) {
    const dn = normalDn(value);
    if (dn !== compared && !values.includes(dn))
      return `DNs are compared in lower case, without spaces around commas; write '${dn.slice(0, 160)}'`;
  }
  if (type === 'Bool' && !hasWildcard && compared !== 'true' && compared !== 'false')
    return "the key is 'true' or 'false'; use Bool";
  if (key === 'aws:principalarn' && /^arn:aws:(?:sts|iam)::[^:]*:(?:assumed-role|group)\//.test(value))
    return "the key has the ARN of a user or a role, such as 'arn:aws:iam::ACCOUNT:role/NAME'";
  return whyNoChoice(value, condition);
}

/** Judges a value of a key that has a fixed set. A wrong case is harmless if the right spelling stands beside it. */
function whyNoChoice(value: string, { key, operator, values }: Condition): string | undefined {
  const choices = choicesOfKey(key);
  if (choices === undefined || (operator.endsWith('Like') && choices.some(wildcardMatcher(value))))
    return undefined;
  const meant = choices.find((choice) => choice.toLowerCase() === value.toLowerCase());
  if (meant !== undefined && (/Bool|IgnoreCase/.test(operator) || values.includes(meant))) return undefined;
  return `${key} can only be '${choices.join("' or '")}'`;
}
