/** Translates MinIO's conditions and policy variables. */

type Value = string | number | boolean;

/** One operator with one key. */
export interface ConditionLine {
  readonly operator: string;
  readonly key: string;
  readonly values: readonly Value[];
}

/** Lines that must all hold. `never` if no request meets the condition, and `unknown` if s3d can't say it. */
type Translated = readonly ConditionLine[] | 'never' | 'unknown';

export interface Dialect {
  /** Whether MinIO kept its own users. It then gives `ldap:username` their name. */
  readonly hasOwnUsers: boolean;
}

const words = (...lines: string[]): ReadonlySet<string> => new Set(lines.join(' ').split(' '));

/** Keys that MinIO also replaces as variables. */
const variableKeys = words(
  'aws:username aws:SourceIp aws:SecureTransport aws:CurrentTime aws:EpochTime aws:Referer aws:UserAgent',
  's3:authType s3:signatureversion s3:x-amz-content-sha256 ldap:user ldap:username ldap:groups',
  'jwt:sub jwt:iss jwt:aud jwt:jti jwt:upn jwt:name jwt:groups jwt:given_name jwt:family_name jwt:middle_name',
  'jwt:nickname jwt:preferred_username jwt:profile jwt:picture jwt:website jwt:email jwt:gender jwt:birthdate',
  'jwt:phone_number jwt:address jwt:scope jwt:client_id',
);
const otherKeys = words(
  's3:prefix s3:delimiter s3:max-keys s3:versionid s3:signatureAge s3:RequestObjectTagKeys',
  's3:x-amz-copy-source s3:x-amz-metadata-directive s3:x-amz-storage-class s3:x-amz-server-side-encryption',
  's3:x-amz-server-side-encryption-customer-algorithm s3:x-amz-server-side-encryption-aws-kms-key-id',
  's3:object-lock-mode s3:object-lock-legal-hold s3:object-lock-retain-until-date',
  's3:object-lock-remaining-retention-days',
);
/** Variables that have other values in s3d, or none. */
const unknownVariables = words('aws:principaltype aws:groups s3:LocationConstraint s3:signatureAge');
/** If a request lacks one of these, MinIO sees an empty text, and s3d no value. */
const neverAbsentKeys = words('aws:Referer aws:UserAgent s3:versionid');
const tagKey = /^s3:(?:Existing|Request)ObjectTag\/./;
const operatorForm = /^(?:(ForAllValues|ForAnyValue):)?([A-Za-z]+)$/;

function ourKey(key: string, { hasOwnUsers }: Dialect): string {
  // `aws:userid` is the user's name in MinIO, also for a service account.
  return key === 'aws:userid' || (key === 'ldap:username' && hasOwnUsers) ? 'aws:username' : key;
}

/** Returns the text with s3d's variables, or undefined if it has one that s3d lacks. */
export function translateVariables(text: string, dialect: Dialect): string | undefined {
  const [first = '', ...rest] = text.split('${');
  let result = first;
  for (const part of rest) {
    const name = part.slice(0, Math.max(0, part.indexOf('}')));
    if (unknownVariables.has(name)) return undefined;
    const key = ourKey(name, dialect);
    // MinIO takes all other variables as plain text.
    result += variableKeys.has(key) ? `\${${key}${part.slice(name.length)}` : `\${$}{${part}`;
  }
  return result;
}

export function translateCondition(line: ConditionLine, dialect: Dialect): Translated {
  const key = ourKey(line.key, dialect);
  if (!variableKeys.has(key) && !otherKeys.has(key) && !tagKey.test(key)) return 'unknown';
  const [, quantifier, name] = operatorForm.exec(line.operator) ?? [];
  if (name === undefined) return 'unknown';
  if (name === 'Null' && neverAbsentKeys.has(key)) return holdsWithoutValue(line) ? [] : 'never';
  if (key === 's3:signatureAge') {
    // Only presigned URLs have an age in MinIO.
    if (holdsWithoutValue(line)) return 'unknown';
    return [line, { operator: 'StringEqualsIgnoreCase', key: 's3:authType', values: ['REST-QUERY-STRING'] }];
  }
  const isText = name.startsWith('String');
  const values = line.values.map((value) => (isText ? translateVariables(String(value), dialect) : value));
  if (!values.every((value) => value !== undefined)) return 'unknown';
  if (name === 'Null' || name.endsWith('IfExists')) return [{ operator: name, key, values }];

  // MinIO negates the result of the quantifier, and AWS each comparison within it.
  const isNegated = name.includes('Not');
  const needsAll = (quantifier === 'ForAllValues') !== isNegated;
  let operator: string;
  if (!holdsWithoutValue(line)) operator = isNegated ? `ForAnyValue:${name}` : name;
  else if (needsAll) operator = isNegated ? name : `ForAllValues:${name}`;
  else operator = `${isNegated ? 'ForAnyValue:' : ''}${name}IfExists`;
  return [{ operator, key, values }];
}

/** Returns whether a condition holds in MinIO for a request that lacks its key. */
export function holdsWithoutValue({ operator, key, values }: ConditionLine): boolean {
  if (operator.endsWith('Null')) return (String(values[0]) === 'true') !== neverAbsentKeys.has(key);
  if (operator.endsWith('IfExists') || operator.endsWith('NotIpAddress')) return true;
  if (!/String|Binary/.test(operator)) return false;
  const empty = operator.endsWith('Like') ? /^\**$/ : /^$/;
  const matches = neverAbsentKeys.has(key)
    ? values.some((value) => empty.test(String(value)))
    : operator.startsWith('ForAllValues:');
  return matches !== operator.includes('Not');
}
