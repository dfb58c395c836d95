import { causesOf } from '../../base/error_causes.ts';
import { InvariantError } from '../../s3db/raft/invariant.ts';

/** Messages of libraries that say less than the error's cause. */
const uninformative = new Set(['Database failed to open']);

/**
 * Returns the message for a process that can't start or continue. For errors of the system and of our own types, it is
 * one line with the messages of the error and its causes. All other errors are bugs and are printed with their stack.
 */
export function describeFailure(error: unknown): string {
  const chain = causesOf(error);
  const root = chain.at(-1);
  if (root === undefined) return String(error);
  if (!chain.every(isForOperators)) return chain[0]?.stack ?? root.message;
  const texts: string[] = [];
  for (const { message } of chain) {
    const isSaid = texts.some((text) => text.includes(message));
    if (!isSaid && !uninformative.has(message)) texts.push(message);
  }
  return texts.join(': ');
}

function isForOperators(error: Error): boolean {
  if ('code' in error && typeof error.code === 'string') return true;
  return !(error instanceof InvariantError) && error.name !== 'Error' && !(error.name in globalThis);
}
