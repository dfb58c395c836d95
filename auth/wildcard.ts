import type { StepBudget } from './step_budget.ts';

/** Token for `*`: matches any number of characters. */
export const anyRun = -1;
/** Token for `?`: matches exactly one character. */
const anyOne = -2;

/** A pattern as a list of tokens: UTF-16 code units, `anyRun` and `anyOne`. */
export type WildcardTokens = readonly number[];

/** Converts a text to tokens. If `wildcards` is false, `*` and `?` are ordinary characters. */
export function wildcardTokens(text: string, options: { readonly wildcards: boolean }): number[] {
  return Array.from({ length: text.length }, (_, at) => {
    const code = text.charCodeAt(at);
    if (!options.wildcards) return code;
    return code === 0x2a ? anyRun : code === 0x3f ? anyOne : code;
  });
}

/**
 * Returns whether the whole text matches the tokens.
 *
 * The part before the first `*` and the part after the last one have a fixed place. Each part between them is taken
 * where it first occurs, because a later place would only leave less text for the rest. Parts without `?` are found in
 * linear time. A part with `?` can take its length times that of the text.
 * @throws StepsExceededError if the budget doesn't suffice.
 */
export function matchesTokens(tokens: WildcardTokens, text: string, budget: StepBudget): boolean {
  const firstRun = tokens.indexOf(anyRun);
  if (firstRun < 0) return tokens.length === text.length && matchesAt(tokens, text, 0, budget);
  const end = text.length - (tokens.length - tokens.lastIndexOf(anyRun) - 1);
  if (firstRun > end || !matchesAt(tokens.slice(tokens.length - text.length + end), text, end, budget))
    return false;
  if (!matchesAt(tokens.slice(0, firstRun), text, 0, budget)) return false;
  let textAt = firstRun;
  let at = firstRun + 1;
  for (let run = tokens.indexOf(anyRun, at); run >= 0; run = tokens.indexOf(anyRun, at)) {
    const part = tokens.slice(at, run);
    budget.spend(1);
    const found = part.includes(anyOne)
      ? findWithGaps(part, text, { from: textAt, end }, budget)
      : findExactly(part, text, { from: textAt, end }, budget);
    if (found < 0) return false;
    textAt = found + part.length;
    at = run + 1;
  }
  return true;
}

interface Span {
  readonly from: number;
  readonly end: number;
}

function matchesAt(part: WildcardTokens, text: string, start: number, budget: StepBudget): boolean {
  let length = 0;
  while (length < part.length) {
    const token = part[length];
    if (token !== anyOne && token !== text.charCodeAt(start + length)) break;
    length += 1;
  }
  budget.spend(length + 1);
  return length === part.length;
}

function findWithGaps(part: WildcardTokens, text: string, { from, end }: Span, budget: StepBudget): number {
  for (let start = from; start + part.length <= end; start += 1) {
    if (matchesAt(part, text, start, budget)) return start;
  }
  return -1;
}

/** Finds a part without `?` by the algorithm of Knuth, Morris and Pratt, which never reads a character twice. */
function findExactly(part: WildcardTokens, text: string, { from, end }: Span, budget: StepBudget): number {
  if (from + part.length > end) return -1;
  if (part.length === 0) return from;
  const borders = bordersOf(part);
  let length = 0;
  let textAt = from;
  while (textAt < end && length < part.length) {
    const code = text.charCodeAt(textAt);
    while (length > 0 && part[length] !== code) length = borders[length - 1] ?? 0;
    if (part[length] === code) length += 1;
    textAt += 1;
  }
  budget.spend(part.length + textAt - from);
  return length === part.length ? textAt - length : -1;
}

/** Returns, for each beginning of the part, the length of the longest shorter beginning that it also ends with. */
function bordersOf(part: WildcardTokens): Uint32Array {
  const borders = new Uint32Array(part.length);
  let length = 0;
  for (let at = 1; at < part.length; at += 1) {
    while (length > 0 && part[length] !== part[at]) length = borders[length - 1] ?? 0;
    if (part[length] === part[at]) length += 1;
    borders[at] = length;
  }
  return borders;
}
