/** Runs the checks that storing a policy would run, and finds the line of each mistake. */
import { PolicyError } from '../../auth/errors.ts';
import { checkDocument } from '../../auth/policy/access.ts';
import { hasTooManyWildcards, maxPolicyBytes } from '../../auth/policy/document.ts';
import { statementSpans } from '../../auth/policy/places.ts';
import { isPublicPolicy } from '../../auth/policy/public_policy.ts';
import { actionMistake } from '../../auth/policy/vocabulary.ts';
import { documentWarnings, type SignInFacts } from '../../auth/policy/warnings.ts';
import { isTable } from '../../base/text/declaration_problems.ts';
import { jsonMistake } from '../../base/text/json_mistake.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { accessPolicies } from '../../s3/access/condition_keys.ts';
import type { PolicyDraft, PolicyFinding } from './policy_api.ts';

const maxFindings = 50;

type Remark = Omit<PolicyFinding, 'line'>;
type Fields = Readonly<Record<string, unknown>>;

export function policyFindings(draft: PolicyDraft, signIn?: SignInFacts): PolicyFinding[] {
  const { document } = draft;
  const refusal = refusalOf(draft, signIn);
  if (refusal !== undefined && Buffer.byteLength(document) > maxPolicyBytes)
    return [{ severity: 'error', line: 1, message: refusal }];
  const lines = document.split('\n');
  const syntax = jsonMistake(document);
  if (syntax !== undefined) {
    const { line, column, problem } = syntax;
    return [{ severity: 'error', line, message: `This is not valid JSON in column ${column}: ${problem}` }];
  }

  const { Version, Statement = [] } = (parseJson(document) ?? {}) as Fields;
  const spans = statementSpans(document);
  const statements = [Statement].flat().filter(isTable);
  // One by one, each statement could use up the limit that bounds the work on a whole policy.
  if (refusal !== undefined && draft.kind !== 'bucket' && hasTooManyWildcards(statements))
    return [{ severity: 'error', line: 1, message: refusal }];
  // The checker stops at its first mistake, so it gets the statements one by one.
  const findings = Iterator.from(statements)
    .flatMap((statement, at) => {
      const range = { from: spans[at]?.start.line ?? 1, to: spans[at]?.end.line ?? lines.length };
      const version = Version === '2012-10-17' ? { Version } : {};
      const alone = { ...draft, document: JSON.stringify({ ...version, Statement: [statement] }) };
      return Iterator.from(remarksOn(statement, alone, signIn)).map((remark) => ({
        ...remark,
        line: lineOf(remark.message, { lines, ...range }),
      }));
    })
    .take(maxFindings - 1)
    .toArray();
  const errors = findings.filter(({ severity }) => severity === 'error');
  if (refusal !== undefined && !errors.some(({ message }) => message.startsWith(withoutPlace(refusal)))) {
    const placed = /^statement \d+ \((?:'.{0,64}', )?line (\d+)\)/s.exec(refusal)?.[1];
    const message = withoutPlace(refusal);
    const line = Number(placed ?? lineOf(message, { lines, from: 1, to: lines.length }));
    findings.push({ severity: 'error', line, message });
  }
  return findings.sort((a, b) => a.line - b.line);
}

function refusalOf(
  { kind, document, bucket = '' }: PolicyDraft,
  signIn: SignInFacts | undefined,
): string | undefined {
  try {
    if (kind === 'bucket') accessPolicies().read(document, bucket, signIn?.dialect);
    else checkDocument(document, kind, signIn?.dialect);
    return undefined;
  } catch (error) {
    if (!(error instanceof PolicyError)) throw error;
    return error.message;
  }
}

function withoutPlace(message: string): string {
  return message.replace(/^statement \d+(?: \((?:(?:'.{0,64}', )?line \d+|'.{0,64}')\))?: /s, '');
}

/** @param alone a policy that has only this statement */
function remarksOn(statement: Fields, alone: PolicyDraft, signIn: SignInFacts | undefined): Remark[] {
  const { kind, document, bucket = '' } = alone;
  const refusal = refusalOf(alone, signIn);
  if (refusal !== undefined) {
    const advice = kind === 'bucket' ? bucketAdvice(refusal, { statement, bucket }) : undefined;
    const message = withoutPlace(refusal);
    return [{ severity: 'error', message: advice === undefined ? message : `${message}: ${advice}` }];
  }
  const isPublic =
    kind === 'bucket' && isPublicPolicy(accessPolicies().read(document, bucket, signIn?.dialect));
  const sparesUsers =
    kind === 'bucket' && signIn?.dialect?.bucketPolicies === true && statement['Effect'] === 'Deny';
  return [
    ...(sparesUsers ? ["In the dialect minio, this Deny binds no user of the bucket's account"] : []),
    ...(isPublic
      ? ['This Principal makes the bucket public: the statement allows everybody, even without a key']
      : []),
    ...documentWarnings(document, { kind, bucket, signIn }).map((text) =>
      text.replace(/^statement 1 \((?:'.{0,64}', )?line 1\)/s, 'The statement'),
    ),
  ].map((message) => ({ severity: 'warning', message }));
}

/** S3's words for a mistake in a bucket policy don't say which part is wrong. */
function bucketAdvice(
  refusal: string,
  { statement, bucket }: { readonly statement: Fields; readonly bucket: string },
): string | undefined {
  const arn = `arn:aws:s3:::${bucket}`;
  if (refusal.startsWith('Invalid effect')) return 'write "Allow" or "Deny", in this spelling';
  if (refusal.includes('has invalid resource')) return `it must be ${arn} or begin with ${arn}/`;
  if (refusal.startsWith('Action does not apply'))
    return `objects need a resource such as ${arn}/*, and the bucket itself needs ${arn}`;
  if (!refusal.includes('has invalid action')) return undefined;
  return [statement['Action'] ?? statement['NotAction']]
    .flat()
    .values()
    .map((action) => (typeof action === 'string' ? actionMistake(action, { isGranting: false }) : undefined))
    .find((mistake) => mistake !== undefined);
}

/**
 * Returns the line of the string that a message is about: the first one that it quotes, or else the first one that it
 * names as a word. Without one, it is the first line of the range.
 */
function lineOf(
  message: string,
  { lines, from, to }: { readonly lines: readonly string[]; readonly from: number; readonly to: number },
): number {
  const words = ` ${message.toLowerCase().replaceAll(/[:,;] /g, ' ')} `;
  let best = { line: from, rank: Infinity };
  for (let line = from; line <= to; line++) {
    const strings = (lines[line - 1] ?? '').split('"').filter((_, at) => at % 2 === 1);
    for (const text of strings.filter(({ length }) => length > 2)) {
      const asWord = words.indexOf(` ${text.toLowerCase()} `);
      const quoted = message.indexOf(`'${text}'`);
      // A value such as s3:GetObject says more than a field's name does. A quotation may also be the advised fix.
      const isValue = text.includes(':');
      const at = Math.min(...[asWord, quoted].filter((index) => index >= 0));
      const rank = isValue || quoted >= 0 ? at : words.length + at;
      if (rank < best.rank) best = { line, rank };
    }
  }
  return best.line;
}
