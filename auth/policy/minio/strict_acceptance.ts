/**
 * Refuses policies that s3d can read but MinIO rejects. Only MinIO's own entrances check this, so that a call which failed there
 * grants nothing here. It isn't part of acceptance.ts, by whose rules stored policies are read.
 */
import { parseDate } from '../../../base/time/parse_date.ts';
import { PolicyError } from '../../errors.ts';
import { principalPatterns, quoted, withoutPrincipals } from './acceptance.ts';
import type { ConditionLine } from './conditions.ts';
import { linesOf, readStatements, type Source } from './source.ts';
import { serviceActions } from './vocabulary.ts';

/** `named` is a policy for users and groups, and `key` that of a service account. */
export type PolicyUse = 'named' | 'bucket' | 'session' | 'key';

const maxBytes: Partial<Record<PolicyUse, number>> = { session: 2048, key: 4096 };

/**
 * Checks a new policy in which `minioMistake` has found nothing.
 * @throws PolicyError that names the field.
 */
export function checkStrictly(json: unknown, use: PolicyUse): void {
  const sources = readStatements(withoutPrincipals(json));
  if (typeof sources === 'string') throw new PolicyError(sources);
  const { Statement: written, ...head } = json as { Statement: Record<string, unknown>[] };
  for (const [at, source] of sources.entries()) {
    const mistake =
      fieldMistake(source, { use, written: written[at] ?? {} }) ??
      (use === 'bucket' ? undefined : serviceMistake(source)) ??
      linesOf(source).map(valueMistake).find(Boolean);
    if (mistake !== undefined) throw new PolicyError(`statement ${at + 1}: ${mistake}`);
  }
  const limit = maxBytes[use];
  if (limit !== undefined && sizeBytes(head, sources) > limit)
    throw new PolicyError(`The policy of a ${use} may have at most ${limit} bytes without blanks`);
}

function fieldMistake(
  source: Source,
  { use, written }: { readonly use: PolicyUse; readonly written: Readonly<Record<string, unknown>> },
): string | undefined {
  const { Resource, NotResource, NotAction } = source;
  const empty = (['Action', 'NotAction'] as const).find(
    (name) => name in written && source[name].length === 0,
  );
  if (empty !== undefined) return `${empty} is empty`;
  if (NotAction.length > 0 && use !== 'named')
    return `the policy of a ${use} needs Action instead of NotAction`;
  if (use !== 'bucket') return undefined;
  if (Resource.length > 0 && NotResource.length > 0) return 'it needs either Resource or NotResource';
  return principalPatterns(written['Principal']).length === 0
    ? 'a Service as Principal can only be set in the console or with s3d admin apply'
    : undefined;
}

function serviceMistake(source: Source): string | undefined {
  const { Action, Resource, NotResource } = source;
  const unknown = Action.find((action) => /^(?:admin|kms|sts):/.test(action) && !serviceActions.has(action));
  if (unknown !== undefined) return `Action: MinIO has no action ${quoted(unknown)}`;
  const [first = ''] = Action;
  const keyMistake = (isWrong: (key: string) => boolean): string | undefined => {
    const line = linesOf(source).find(({ key }) => isWrong(key));
    return line && `Condition key ${quoted(line.key)} doesn't exist for ${quoted(first)}`;
  };
  if (first.startsWith('admin:')) return keyMistake((key) => /^(?:s3|sts):/.test(key));
  // MinIO counts `*` among the actions of STS.
  const isOfSts = (action: string): boolean => action === '*' || action.startsWith('sts:');
  if (Action.some(isOfSts))
    return Action.every(isOfSts)
      ? keyMistake((key) => key !== 'sts:DurationSeconds')
      : "Action '*' needs a statement of its own";
  const form = first.startsWith('kms:') ? /^arn:minio:kms:::[^/\\.]+$/ : /^arn:aws:s3:/;
  const foreign = [...Resource, ...NotResource].find((arn) => arn !== '*' && !form.test(arn));
  return foreign === undefined ? undefined : `Resource ${quoted(foreign)} doesn't fit the actions`;
}

/** The values that can be equal to a key. */
const possibleValues: ReadonlyMap<string, RegExp> = new Map([
  ['s3:x-amz-server-side-encryption', /^(?:AES256|aws:kms)$/],
  ['s3:x-amz-server-side-encryption-customer-algorithm', /^AES256$/],
  ['s3:x-amz-metadata-directive', /^(?:COPY|REPLACE)$/],
  ['s3:x-amz-content-sha256', /./s],
]);

function valueMistake(line: ConditionLine): string | undefined {
  const values = line.values.map(String);
  const start = `Condition ${line.operator} on ${quoted(line.key)}`;
  if (new Set(values).size < values.length) return `${start} has a value twice`;
  const wrong = values.find((value) => !isPossible(value, line));
  return wrong === undefined ? undefined : `${start} can't have the value ${quoted(wrong)}`;
}

function isPossible(value: string, { operator, key }: Omit<ConditionLine, 'values'>): boolean {
  if (/Bool|Null/.test(operator)) return /^(?:[01tTfF]|[tT]rue|TRUE|[fF]alse|FALSE)$/.test(value);
  if (operator.includes('Numeric')) return /^[-+]?\d{1,19}$/.test(value);
  if (operator.includes('Date'))
    return /^[\d-]{10}T[\d:]{8}(?:\.\d+)?(?:Z|[-+]\d\d:\d\d)$/.test(value) && parseDate(value) !== undefined;
  if (operator.includes('Binary')) {
    const bytes = Buffer.from(value, 'base64');
    return (
      bytes.toString('base64') === value &&
      isPossible(bytes.toString('latin1'), { operator: 'StringEquals', key })
    );
  }
  if (key === 's3:x-amz-copy-source') return /^\/?[a-z\d][\w.:-]{1,61}[a-z\d]\/./is.test(value);
  return operator.endsWith('Like') || possibleValues.get(key)?.test(value) !== false;
}

/** Returns the size of a policy as MinIO writes it: with lists, and without repetitions and empty fields. */
function sizeBytes(head: object, sources: readonly Source[]): number {
  const tidy = (_name: string, value: unknown): unknown =>
    Array.isArray(value) ? [...new Set(value)] : value;
  const statements = sources.map((source) => {
    const fields = Object.entries(source).filter(([, value = '']) => Object.keys(value).length > 0);
    return JSON.stringify(Object.fromEntries(fields), tidy);
  });
  return Buffer.byteLength(JSON.stringify({ ...head, Statement: [] }) + [...new Set(statements)].join());
}
