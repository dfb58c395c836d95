/** Merges concurrent changes of policies and lists. The result allows no more than either change does. */
import { isDeepStrictEqual } from 'node:util';
import { statementsOf, type StatementJson as Statement } from './anonymous_only.ts';

interface PolicyDocument {
  readonly Version?: string;
}

const never = { DateLessThan: { 'aws:CurrentTime': '1970-01-01T00:00:00Z' } };

export function inBoth<T>(earlier: readonly T[], later: readonly T[]): T[] {
  return later.filter((item) => earlier.some((other) => isDeepStrictEqual(item, other)));
}

/**
 * Returns a policy with each Deny of either, and each Allow of both. Undefined stands for a policy that was removed, and
 * is returned only if one of the two was.
 */
export function narrowerPolicy(earlier: string, later: string): string;
export function narrowerPolicy(earlier: string | undefined, later: string | undefined): string | undefined;
export function narrowerPolicy(earlier: string | undefined, later: string | undefined): string | undefined {
  const [old = [], recent = []] = [earlier, later].map((text) =>
    text === undefined ? [] : statementsOf(text),
  );
  const isDeny = ({ Effect }: Statement): boolean => Effect === 'Deny';
  const isIn = (statements: readonly Statement[], statement: Statement): boolean =>
    statements.some((other) => isDeepStrictEqual({ ...other, Sid: '' }, { ...statement, Sid: '' }));
  const kept = recent.filter((statement) => isDeny(statement) || isIn(old, statement));
  const added = old.filter((statement) => isDeny(statement) && !isIn(recent, statement));
  if (added.length === 0 && kept.length === recent.length) return later;
  const isWithinOld = kept.every((statement) => isIn(old, statement));
  if (isWithinOld && old.every((statement) => isDeny(statement) || isIn(kept, statement))) return earlier;
  // Two statements may not have the same Sid.
  const statements = [...kept, ...added.map((statement) => ({ ...statement, Sid: undefined }))];
  // A policy needs a statement, so those of the later one stay in a form that never applies.
  const Statement = statements.length > 0 ? statements : recent.map((one) => ({ ...one, Condition: never }));
  // Only this version has variables. In any other, an added Deny that has one would match nothing.
  const { Version } = JSON.parse(earlier ?? '{}') as PolicyDocument;
  const version = added.length > 0 && Version === '2012-10-17' && { Version };
  return JSON.stringify({
    ...(JSON.parse(later ?? earlier ?? '{}') as PolicyDocument),
    ...version,
    Statement,
  });
}
