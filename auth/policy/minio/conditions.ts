/** Translates MinIO's conditions and policy variables. */
import { withKeyArn, withoutKeyArn } from '../../../base/dialect/key_arn.ts';
import { strictUtf8 } from '../../../base/text/strict_utf8.ts';
import { exactTagKey, ldapNameKey, storedTagKeys } from './key_values.ts';
import { commonKeys, isOperator, isS3Key } from './vocabulary.ts';

type Value = string | number | boolean;

/** One operator with one key. */
export interface ConditionLine {
  readonly operator: string;
  readonly key: string;
  readonly values: readonly Value[];
}

/** Lines that must all hold. `never` if no request meets the condition, and `unknown` if s3d can't say it. */
type Translated = readonly ConditionLine[] | 'never' | 'unknown';

export interface Terms {
  /** Whether MinIO kept its own users. It then gives `ldap:username` their name. */
  readonly hasOwnUsers: boolean;
  readonly isOfBucket?: boolean;
  /** Whether the result goes to the evaluator, and not into a stored document. */
  readonly isInForce?: boolean;
  /** Whether keys, operators and ARNs that MinIO lacks keep AWS's meaning. */
  readonly keepsAwsKeys?: boolean;
  readonly keepsAwsVariables?: boolean;
}

/** Keys that have other values in s3d, or none. */
const unknownKeys: ReadonlySet<string> = new Set([
  'aws:principaltype',
  'aws:groups',
  's3:LocationConstraint',
]);
/** If a request lacks one of these, MinIO sees an empty text, and s3d no value. */
const neverAbsentKeys: ReadonlySet<string> = new Set(['aws:Referer', 'aws:UserAgent', 's3:versionid']);
/** The same holds for these if the caller is anonymous. */
const ofSigner = /:(?:username|userid|authType|signatureversion)$/;
const tagKey = /^s3:(?:Existing|Request)ObjectTag\/./;
const operatorForm = /^(?:(ForAllValues|ForAnyValue):)?([A-Za-z]+)$/;

function ourKey(key: string, { hasOwnUsers, isInForce }: Terms): string {
  if (isInForce === true) {
    if (key === 's3:ExistingObjectTagKeys') return storedTagKeys;
    if (key === 'ldap:username') return ldapNameKey;
    if (tagKey.test(key)) return exactTagKey(key);
    if (/:(?:username|groups|principaltype)$/.test(key)) return key.replace(/^\w+/, 'minio');
  }
  // `aws:userid` is the user's name in MinIO, also for a service account.
  return key === 'aws:userid' || (key === 'ldap:username' && hasOwnUsers) ? 'aws:username' : key;
}

/** Returns whether a condition stays as it is, because MinIO lacks its key or its operator. */
export function isOfAws({ operator, key }: ConditionLine, { keepsAwsKeys }: Terms): boolean {
  return keepsAwsKeys === true && !(isS3Key(key) && isOperator(operator));
}

/** Returns the text with s3d's variables, or undefined if it has one that s3d lacks. */
export function translateVariables(text: string, terms: Terms): string | undefined {
  const [first = '', ...rest] = text.split('${');
  let result = first;
  for (const part of rest) {
    const name = part.slice(0, Math.max(0, part.indexOf('}')));
    const key = commonKeys.has(name) ? ourKey(name, terms) : name;
    if (unknownKeys.has(key) || key === 's3:signatureAge') return undefined;
    // MinIO takes all other variables as plain text.
    const isVariable = commonKeys.has(name) || (terms.keepsAwsVariables === true && !name.startsWith('s3:'));
    result += isVariable ? `\${${key}${part.slice(name.length)}` : `\${$}{${part}`;
  }
  return result;
}

export function translateCondition(
  line: ConditionLine,
  terms: Terms & { readonly isDeny: boolean },
): Translated {
  if (terms.isInForce === true && line.operator.endsWith('BinaryEquals')) {
    const values = line.values.map((value) => strictUtf8(Buffer.from(String(value), 'base64')) ?? value);
    return translateCondition(
      { ...line, operator: line.operator.replace('Binary', 'String'), values },
      terms,
    );
  }
  const key = ourKey(line.key, terms);
  if (!(isS3Key(line.key) || key === storedTagKeys) || unknownKeys.has(key) || /^s3:\w+ObjectTag$/.test(key))
    return 'unknown';
  const isEmpty = neverAbsentKeys.has(key) || (terms.isOfBucket === true && ofSigner.test(key));
  const holdsWithout = holdsWithoutValue(line, isEmpty);
  const [, quantifier, name] = operatorForm.exec(line.operator) ?? [];
  if (name === undefined) return 'unknown';
  if (name === 'Null' && isEmpty) return holdsWithout ? [] : 'never';
  if (key === 's3:signatureAge') {
    // Only presigned URLs have an age in MinIO.
    if (holdsWithout) return 'unknown';
    return [line, { operator: 'StringEqualsIgnoreCase', key: 's3:authType', values: ['REST-QUERY-STRING'] }];
  }
  const isText = name.startsWith('String');
  const excludes = isText && terms.isInForce === true && terms.isDeny !== name.includes('Not');
  const values = (excludes ? allSpellings(line) : line.values).map((value) =>
    isText ? translateVariables(String(value), terms) : value,
  );
  if (!values.every((value) => value !== undefined)) return 'unknown';
  if (name === 'Null' || name.endsWith('IfExists')) return [{ operator: name, key, values }];

  // MinIO negates the result of the quantifier, and AWS each comparison within it.
  const isNegated = name.includes('Not');
  const needsAll = (quantifier === 'ForAllValues') !== isNegated;
  let operator: string;
  if (!holdsWithout) operator = isNegated ? `ForAnyValue:${name}` : name;
  else if (needsAll) operator = isNegated ? name : `ForAllValues:${name}`;
  else operator = `${isNegated ? 'ForAnyValue:' : ''}${name}IfExists`;
  return [{ operator, key, values }];
}

/** A condition that excludes a KMS key must exclude both its name and its ARN. */
function allSpellings({ key, values }: ConditionLine): readonly Value[] {
  if (!key.endsWith('-aws-kms-key-id')) return values;
  return [...new Set(values.map(String).flatMap((id) => [withKeyArn(id), withoutKeyArn(id)]))];
}

/** Returns whether a condition holds in MinIO for a request that lacks its key, which MinIO may see as empty. */
export function holdsWithoutValue(
  { operator, key, values }: ConditionLine,
  isEmpty = neverAbsentKeys.has(key),
): boolean {
  if (operator.endsWith('Null')) return (String(values[0]) === 'true') !== isEmpty;
  if (operator.endsWith('IfExists') || operator.endsWith('NotIpAddress')) return true;
  if (!/String|Binary/.test(operator)) return false;
  const empty = operator.endsWith('Like') ? /^\**$/ : /^$/;
  const matches = isEmpty
    ? values.some((value) => empty.test(String(value)))
    : operator.startsWith('ForAllValues:');
  return matches !== operator.includes('Not');
}
