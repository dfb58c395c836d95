import type { Finding } from './api.ts';

/** Judgement of the store. Only `good` may lead to exit code 0 or a green page. */
export type Verdict = 'good' | 'bad' | 'unknown';

/** Says what could not be found out. */
export interface Unknown {
  readonly unknown: string;
}

/** Line about something that is wrong, or that could not be checked. An empty list of them means that all is well. */
export type Problem = string | Unknown;

export function unread(what: string): Unknown {
  return { unknown: `${what} could not be read in time` };
}

export function problemText(problem: Problem): string {
  return typeof problem === 'string' ? problem : problem.unknown;
}

/** Returns the verdict. What is known to be wrong goes before what is unknown. */
export function verdictOf(findings: readonly Finding[]): Verdict {
  const open = findings.filter(({ severity }) => severity !== 'note');
  if (open.length === 0) return 'good';
  return open.every(({ unknown }) => unknown === true) ? 'unknown' : 'bad';
}
