import { PolicyError } from '../errors.ts';

/** A character of a document. Both numbers begin at 1. */
export interface Position {
  readonly line: number;
  readonly column: number;
}

interface Span {
  readonly start: Position;
  readonly end: Position;
}

/** Where a statement stands in its document. */
export interface StatementPlace {
  /** The first statement has the number 1. */
  readonly number: number;
  readonly sid: string | undefined;
  /** Its two braces. */
  readonly span: Span | undefined;
}

/** Returns words such as `statement 2 ('ReadLogs', line 14)`. */
export function describePlace({ number, sid, span }: StatementPlace): string {
  const details = [
    ...(sid === undefined ? [] : [`'${sid.slice(0, 64)}'`]),
    ...(span === undefined ? [] : [`line ${span.start.line}`]),
  ];
  return `statement ${number}${details.length === 0 ? '' : ` (${details.join(', ')})`}`;
}

export function errorAt(place: StatementPlace, message: string): PolicyError {
  return new PolicyError(`${describePlace(place)}: ${message}`);
}

const token = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}\n]/g;

/**
 * Finds the statements in the text of a policy. They are the only objects directly inside the outermost one.
 * @param text valid JSON.
 */
export function statementSpans(text: string): Span[] {
  const spans: Span[] = [];
  let depth = 0;
  let line = 1;
  let lineStart = 0;
  let start: Position = { line, column: 1 };
  for (const { 0: found, index } of text.matchAll(token)) {
    const here = { line, column: index - lineStart + 1 };
    if (found === '\n') [line, lineStart] = [line + 1, index + 1];
    else if (found === '{' && ++depth === 2) start = here;
    else if (found === '}' && --depth === 1) spans.push({ start, end: here });
  }
  return spans;
}
