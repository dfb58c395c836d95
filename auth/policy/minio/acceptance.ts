/** Which policies MinIO accepts. Unlike MinIO, s3d refuses an unknown field: it may be a misspelt `Condition`. */
import { isTable } from '../../../base/text/declaration_problems.ts';
import { PolicyError } from '../../errors.ts';
import { matchesWildcard, wildcardMatcher } from '../grants.ts';
import { isOnObjects, theirActions } from './actions.ts';
import type { ConditionLine } from './conditions.ts';
import { arnPrefix, linesOf, readStatements, type Source } from './source.ts';
import { commonKeys, hasKey, isOperator, isS3Key } from './vocabulary.ts';

type Fields = Readonly<Record<string, unknown>>;

const documentFields = ['Version', 'Id', 'Statement'];
const statementFields = 'Sid Effect Principal Action NotAction Resource NotResource Condition'.split(' ');

/** Returns a policy with the usual spelling of its fields, whose case MinIO ignores. */
export function withUsualNames(json: unknown): unknown {
  const document = respelt(json, documentFields);
  if (!isTable(document)) return document;
  const list = document['Statement'] ?? [];
  return {
    ...document,
    Statement: Array.isArray(list) ? list.map((one) => respelt(one, statementFields)) : list,
  };
}

function respelt(json: unknown, names: readonly string[]): unknown {
  if (!isTable(json)) return json;
  const fields = new Map<string, unknown>();
  for (const [written, value] of Object.entries(json)) {
    const name = names.find((usual) => usual.toLowerCase() === written.toLowerCase()) ?? written;
    if (fields.has(name)) throw new PolicyError(`Policy has the field ${name} twice in one object`);
    fields.set(name, value);
  }
  return Object.fromEntries(fields);
}

/** Returns a policy without its principals. In that of a user, MinIO ignores them. */
export function withoutPrincipals(json: unknown): unknown {
  if (!isTable(json)) return json;
  const without = ({ Principal: _named, NotPrincipal: _excepted, ...rest }: Fields): Fields => rest;
  return { ...json, Statement: [json['Statement']].flat().map((one) => (isTable(one) ? without(one) : one)) };
}

/**
 * Returns why MinIO refuses a policy, with the field, or undefined.
 * @param bucket the bucket of a bucket policy
 */
export function minioMistake(json: unknown, bucket?: string): string | undefined {
  if (!isTable(json)) return 'A policy must be an object of JSON';
  const unknown = Object.keys(json).find((name) => !documentFields.includes(name));
  if (unknown !== undefined) return `Unknown field ${unknown.slice(0, 64)}`;
  if (json['Version'] !== '2012-10-17') return 'Version must be "2012-10-17"';
  if (typeof (json['Id'] ?? '') !== 'string') return 'Id must be a text';
  if (!Array.isArray(json['Statement'])) return 'Statement must be a list';
  const written = json['Statement'] as Fields[];
  const sources = readStatements(withoutPrincipals(json));
  if (typeof sources === 'string') return sources;
  for (const [at, source] of sources.entries()) {
    if (JSON.stringify(written[at]?.['Condition']) === '{}') return `statement ${at + 1}: Condition is empty`;
    const principal = written[at]?.['Principal'];
    // Access logs need such a statement, and it lets no client in.
    if (bucket !== undefined && isTable(principal) && Object.keys(principal).join() === 'Service') continue;
    const mistake =
      (bucket === undefined ? undefined : bucketMistake(source, { bucket, principal })) ??
      statementMistake(source, { isOfBucket: bucket !== undefined });
    if (mistake !== undefined) return `statement ${at + 1}: ${mistake}`;
  }
  return undefined;
}

/** Returns the patterns in a `Principal`, of which MinIO reads only `AWS`. */
export function principalPatterns(principal: unknown): string[] {
  if (!isTable(principal)) return principal === '*' ? ['*'] : [];
  return [principal['AWS']].flat().filter((name) => typeof name === 'string');
}

function bucketMistake(
  { Action, Resource, NotResource }: Source,
  { bucket, principal }: { readonly bucket: string; readonly principal: unknown },
): string | undefined {
  if (principalPatterns(principal).length === 0) return 'Principal must be "*" or have "AWS"';
  const patterns = [...Resource, ...NotResource].map((arn) => arn.replace(arnPrefix, ''));
  if (patterns.length === 0) return 'it needs Resource or NotResource';
  const foreign = patterns.find(
    (pattern) => !matchesWildcard(pattern.replace(/(?<=\*).*|\/.*/s, ''), bucket),
  );
  if (foreign !== undefined) return `Resource ${quoted(foreign)} is not in the bucket`;
  const idle = Action.find((action) =>
    actionsOf(action).some(isOnObjects)
      ? !patterns.some((pattern) => /[*/]/.test(pattern))
      : patterns.every((pattern) => pattern.includes('/')),
  );
  return idle === undefined ? undefined : `Action ${quoted(idle)} applies to no Resource of the statement`;
}

function statementMistake(
  source: Source,
  { isOfBucket }: { readonly isOfBucket: boolean },
): string | undefined {
  const { Action, NotAction, Resource, NotResource } = source;
  if ((Action.length === 0) === (NotAction.length === 0)) return 'it needs either Action or NotAction';
  const resource = [...Resource, ...NotResource].find(
    (arn) => !/^(?:\*$|arn:(?:aws:s3|minio:kms):::[^/])/.test(arn),
  );
  if (resource !== undefined) return `Resource ${quoted(resource)} must begin with ${arnPrefix} and a bucket`;
  const lines = linesOf(source);
  const ofLine = lines.map(lineMistake).find((mistake) => mistake !== undefined);
  if (ofLine !== undefined) return `Condition ${ofLine}`;

  const service = ['admin:', 'kms:', 'sts:AssumeRoleWithWebIdentity'].find((start) =>
    Action.some((action) => action.startsWith(start)),
  );
  if (service !== undefined) {
    const other = Action.find((action) => !action.startsWith(service));
    if (other !== undefined) return `Action ${quoted(other)} needs a statement without ${service}`;
    const line = lines.find(({ key }) => isS3Key(key) && !commonKeys.has(key));
    return line && `Condition key ${quoted(line.key)} exists only for actions of S3`;
  }
  if ((Resource.length === 0) === (NotResource.length === 0) && !Action.includes('*'))
    return 'it needs either Resource or NotResource';
  for (const pattern of new Set(Action)) {
    const actions = actionsOf(pattern);
    // MinIO ignores unknown actions in a bucket policy. Here they could have AWS's meaning, so they must grant nothing.
    const isHarmless = isOfBucket && (source.Effect === 'Deny' || pattern.endsWith('Acl'));
    if (actions.length === 0 && isHarmless && lines.every(({ key }) => commonKeys.has(key))) continue;
    if (actions.length === 0) return `Action: MinIO has no action ${quoted(pattern)}`;
    const line = lines.find(({ key }) => !actions.some((action) => hasKey(action, key)));
    if (line !== undefined) return `Condition key ${quoted(line.key)} doesn't exist for ${quoted(pattern)}`;
  }
  return undefined;
}

function lineMistake({ operator, key, values }: ConditionLine): string | undefined {
  if (!isOperator(operator)) return `has the operator ${quoted(operator)}, which MinIO lacks`;
  // Earlier releases have written `aws:PrincipalType` into the policies that they moved in.
  if (!isS3Key(key) && isS3Key(key.toLowerCase()))
    return `has the key ${quoted(key)}, which MinIO spells ${quoted(key.toLowerCase())}`;
  if (!isS3Key(key) && !/^(?:sts|svc):DurationSeconds$/.test(key))
    return `has the key ${quoted(key)}, which MinIO lacks`;
  if (operator.endsWith('Bool') && key !== 'aws:SecureTransport')
    return 'Bool is only for aws:SecureTransport';
  if (operator.endsWith('IpAddress') && key !== 'aws:SourceIp') return `${operator} is only for aws:SourceIp`;
  if (/Bool|Null|Numeric|Date/.test(operator))
    return values.length === 1 ? undefined : `${operator} on ${quoted(key)} needs one value`;
  const areTexts = values.length > 0 && values.every((value) => typeof value === 'string');
  return areTexts ? undefined : `${operator} on ${quoted(key)} needs texts`;
}

function actionsOf(pattern: string): string[] {
  return theirActions.filter(wildcardMatcher(pattern));
}

export function quoted(text: string): string {
  return `'${text.slice(0, 64)}'`;
}
