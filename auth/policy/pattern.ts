import type { StepBudget } from '../step_budget.ts';
import { anyRun, matchesTokens, wildcardTokens, type WildcardTokens } from '../wildcard.ts';

const literals: ReadonlySet<string> = new Set(['*', '?', '$']);

/** Returns the value of a policy variable such as `aws:username`, or undefined if the request has none. */
export type ResolveVariable = (name: string) => string | undefined;

/** Values of the policy variables, and the limit on steps, for the evaluation of a pattern. */
export interface PatternContext {
  readonly resolve: ResolveVariable;
  readonly steps: StepBudget;
}

/**
 * Returns whether the whole text matches a compiled pattern.
 * @throws StepsExceededError
 */
export type PatternTest = (text: string, context: PatternContext) => boolean;

type Piece = WildcardTokens | { readonly variable: string; readonly fallback: string | undefined };

/**
 * Compiles a pattern from a policy. `*` matches any characters, `?` matches one character, and `${name}` is replaced by
 * a value of the request. `${name, 'text'}` has a default value. `${*}`, `${?}` and `${$}` are the characters
 * themselves. The value of a variable is compared literally: for a user called `*`, it matches only a `*`.
 * @param options.wildcards if false, `*` and `?` are ordinary characters.
 * @param options.variables if false, `${` is ordinary text, as in policies of version 2008-10-17.
 * @throws RangeError if a variable is malformed.
 */
export function compilePattern(
  source: string,
  options: { readonly wildcards: boolean; readonly variables: boolean; readonly foldCase?: boolean },
): PatternTest {
  const fold = options.foldCase === true ? lowerCase : sameCase;
  const pieces = piecesOf(source, { ...options, fold });
  // Each kind of test is made by a function of its own, so that it keeps in memory only what it needs.
  if (!pieces.every((piece) => 'length' in piece)) return variableTest(pieces, fold);
  const tokens = pieces.flat();
  const star = tokens.findIndex((token) => token < 0);
  const prefix = String.fromCharCode(...(star < 0 ? tokens : tokens.slice(0, star)));
  if (star < 0) return exactTest(prefix, fold);
  if (tokens.slice(star).every((token) => token === anyRun)) return prefixTest(prefix, fold);
  return wildcardTest({ prefix, tokens }, fold);
}

type Fold = (text: string) => string;
const lowerCase: Fold = (text) => text.toLowerCase();
const sameCase: Fold = (text) => text;

function exactTest(whole: string, fold: Fold): PatternTest {
  return (text) => fold(text) === whole;
}

function prefixTest(prefix: string, fold: Fold): PatternTest {
  return (text) => fold(text).startsWith(prefix);
}

function wildcardTest(
  { prefix, tokens }: { readonly prefix: string; readonly tokens: WildcardTokens },
  fold: Fold,
): PatternTest {
  return (text, { steps }) => {
    const folded = fold(text);
    return folded.startsWith(prefix) && matchesTokens(tokens, folded, steps);
  };
}

function variableTest(pieces: readonly Piece[], fold: Fold): PatternTest {
  return (text, context) => {
    const tokens = resolvePieces(pieces, context, fold);
    return tokens !== undefined && matchesTokens(tokens, fold(text), context.steps);
  };
}

function piecesOf(
  source: string,
  options: {
    readonly wildcards: boolean;
    readonly variables: boolean;
    readonly fold: Fold;
  },
): Piece[] {
  const pieces: Piece[] = [];
  let at = 0;
  const literal = (text: string): void => void pieces.push(wildcardTokens(options.fold(text), options));
  if (options.variables) {
    for (let start = source.indexOf('${'); start >= 0; start = source.indexOf('${', at)) {
      const end = source.indexOf('}', start);
      if (end < 0) throw new RangeError('a policy variable has no end');
      literal(source.slice(at, start));
      pieces.push(variablePiece(source.slice(start + 2, end)));
      at = end + 1;
    }
  }
  literal(source.slice(at));
  return pieces;
}

function variablePiece(inside: string): Piece {
  if (literals.has(inside)) return wildcardTokens(inside, { wildcards: false });
  const match = /^\s*([\w./-]+:[^\s,']+)\s*(?:,\s*'([^']*)'\s*)?$/.exec(inside);
  if (match?.[1] === undefined) throw new RangeError('a policy variable is not well-formed');
  return { variable: match[1].toLowerCase(), fallback: match[2] };
}

function resolvePieces(
  pieces: readonly Piece[],
  { resolve, steps }: PatternContext,
  fold: Fold,
): number[] | undefined {
  const tokens: number[] = [];
  for (const piece of pieces) {
    if ('length' in piece) {
      steps.spend(piece.length);
      for (const token of piece) tokens.push(token);
      continue;
    }
    const value = resolve(piece.variable) ?? piece.fallback;
    if (value === undefined) return undefined;
    steps.spend(value.length);
    for (const code of wildcardTokens(fold(value), { wildcards: false })) tokens.push(code);
  }
  return tokens;
}

/**
 * Returns the texts between the wildcards of a pattern, with the values of its variables. There are none if a variable
 * has no value.
 * @throws RangeError if a variable is malformed.
 */
export function literalParts(
  source: string,
  { variables, resolve }: { readonly variables: boolean; readonly resolve: ResolveVariable },
): string[] {
  const parts: string[] = [];
  let part = '';
  for (const piece of piecesOf(source, { wildcards: true, variables, fold: sameCase })) {
    if ('variable' in piece) {
      const value = resolve(piece.variable) ?? piece.fallback;
      if (value === undefined) return [];
      part += value;
      continue;
    }
    for (const token of piece) {
      if (token < 0) parts.push(part);
      part = token < 0 ? '' : part + String.fromCharCode(token);
    }
  }
  return [...parts, part];
}

/** Replaces each `${...}` of a pattern. `replace` gets it with its brackets. */
export function replaceVariables(source: string, replace: (variable: string) => string): string {
  let result = '';
  let at = 0;
  for (let start = source.indexOf('${'); start >= 0; start = source.indexOf('${', at)) {
    const end = source.indexOf('}', start) + 1;
    if (end === 0) break;
    result += source.slice(at, start) + replace(source.slice(start, end));
    at = end;
  }
  return result + source.slice(at);
}

/**
 * Returns the names of a pattern's variables, in lower case.
 * @throws RangeError if a variable is malformed.
 */
export function variablesOf(source: string): string[] {
  return piecesOf(source, { wildcards: false, variables: true, fold: sameCase }).flatMap((piece) =>
    'variable' in piece ? [piece.variable] : [],
  );
}
