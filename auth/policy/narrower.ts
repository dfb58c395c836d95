/** Merges concurrent changes of policies and lists. The result allows no more than either change does. */
import { isDeepStrictEqual } from 'node:util';
import { statementsOf, type StatementJson as Statement } from './anonymous_only.ts';
import { coversPattern } from './grants.ts';

interface PolicyDocument {
  readonly Version?: string;
}

const never = { DateLessThan: { 'aws:CurrentTime': '1970-01-01T00:00:00Z' } };

export function inBoth<T>(earlier: readonly T[], later: readonly T[]): T[] {
  return later.filter((item) => earlier.some((other) => isDeepStrictEqual(item, other)));
}

/** Returns the parts of an Allow that the statements of another policy allow too. */
type Sharing = (allow: Statement, others: readonly Statement[]) => readonly Statement[];

/** Undefined stands for a policy that was removed, and is returned only if one of the two was. */
export interface Narrowing {
  (earlier: string, later: string): string;
  (earlier: string | undefined, later: string | undefined): string | undefined;
}

/** Returns a policy with each Deny of either, and each Allow of both. */
export const narrowerPolicy = narrowingBy((allow, others) => (isIn(others, allow) ? [allow] : []));

/** Also keeps the actions and resources that different statements share, so a policy that is only extended stays as it was. */
export const commonPolicy = narrowingBy((allow, others) => {
  if (isIn(others, allow)) return [allow];
  const parts = others.flatMap((other) => overlapOf(allow, other) ?? []);
  // Two statements may not have the same Sid.
  return parts.includes(allow) ? [allow] : parts.map((part) => ({ ...part, Sid: undefined }));
});

function narrowingBy(shared: Sharing): Narrowing {
  const narrow = (earlier: string | undefined, later: string | undefined): string | undefined => {
    const [old = [], recent = []] = [earlier, later].map((text) =>
      text === undefined ? [] : statementsOf(text),
    );
    const within = (statements: readonly Statement[], others: readonly Statement[]): Statement[] =>
      statements.flatMap((statement) => (isDeny(statement) ? statement : shared(statement, others)));
    const kept = within(recent, old);
    const added = old.filter((statement) => isDeny(statement) && !isIn(recent, statement));
    if (added.length === 0 && isDeepStrictEqual(kept, recent)) return later;
    const hasEachDeny = recent.every((statement) => !isDeny(statement) || isIn(old, statement));
    if (hasEachDeny && isDeepStrictEqual(within(old, recent), old)) return earlier;
    // Two statements may not have the same Sid.
    const statements = [...kept, ...added.map((statement) => ({ ...statement, Sid: undefined }))];
    // A policy needs a statement, so those of the later one stay in a form that never applies.
    const Statement =
      statements.length > 0 ? statements : recent.map((one) => ({ ...one, Condition: never }));
    // Only this version has variables. In any other, an added Deny that has one would match nothing.
    const { Version } = JSON.parse(earlier ?? '{}') as PolicyDocument;
    const version = added.length > 0 && Version === '2012-10-17' && { Version };
    return JSON.stringify({
      ...(JSON.parse(later ?? earlier ?? '{}') as PolicyDocument),
      ...version,
      Statement,
    });
  };
  return narrow as Narrowing;
}

/** Returns a policy that has the Denys of this one, and allows nothing. */
export function withoutAllows(policy: string): string {
  const all = statementsOf(policy);
  const Statement = all.some(isDeny) ? all.filter(isDeny) : all.map((one) => ({ ...one, Condition: never }));
  return isDeepStrictEqual(Statement, all)
    ? policy
    : JSON.stringify({ ...(JSON.parse(policy) as object), Statement });
}

function isDeny({ Effect }: Statement): boolean {
  return Effect === 'Deny';
}

function isIn(statements: readonly Statement[], statement: Statement): boolean {
  return statements.some((other) => isDeepStrictEqual({ ...other, Sid: '' }, { ...statement, Sid: '' }));
}

/** Returns what two Allows share if they differ only in actions and resources, or if the other one has more principals. That is `allow` itself if the other one covers it. */
function overlapOf(allow: Statement, other: Statement): Statement | undefined {
  const fields = ['Action', 'Resource'] as const;
  const rest = (one: Statement): object => ({
    ...one,
    Sid: '',
    Principal: 'Principal' in one,
    Action: 'Action' in one,
    Resource: 'Resource' in one,
  });
  if (!isDeepStrictEqual(rest(allow), rest(other))) return undefined;
  if (!principalsOf(allow).isSubsetOf(principalsOf(other))) return undefined;
  let overlap = allow;
  for (const field of fields) {
    const [own, theirs] = [[allow[field] ?? []].flat(), [other[field] ?? []].flat()];
    const covered = coveredBy(theirs, own);
    if (covered.length === own.length) continue;
    const names = [...new Set([...covered, ...coveredBy(own, theirs)])];
    if (names.length === 0) return undefined;
    overlap = { ...overlap, [field]: names };
  }
  return overlap;
}

function principalsOf({ Principal = {} }: Statement): Set<string> {
  const byType = Object.entries(typeof Principal === 'string' ? { '': Principal } : (Principal as object));
  return new Set(
    byType.flatMap(([type, names]) => [names as string[]].flat().map((name) => `${type} ${name}`)),
  );
}

function coveredBy(patterns: readonly string[], names: readonly string[]): string[] {
  // A variable stands for any text, so only a wildcard at the end surely covers one.
  const isSure = (pattern: string, name: string): boolean =>
    pattern === name || !`${pattern}${name}`.includes('${') || /^[^*?]*\*$/.test(pattern);
  return names.filter((name) => patterns.some((one) => isSure(one, name) && coversPattern(one, name)));
}
