import type { z } from 'zod';

const typeNames: Readonly<Record<string, string>> = {
  string: 'text in quotes',
  number: 'a number',
  int: 'a whole number',
  boolean: 'true or false',
  array: 'a list',
};

/**
 * Returns what was expected, such as `expected a list`, if an issue is about a field that is missing in the input.
 * @param anObject what the format of the input calls an object, such as `a table`
 */
export function expectedIfMissing(
  issue: z.core.$ZodIssue,
  { input, anObject }: { readonly input: unknown; readonly anObject: string },
): string | undefined {
  const { message } = issue;
  if (issue.code === 'custom' || valueAt(input, issue.path) !== undefined) return undefined;
  const isOfLibrary = /^invalid /i.test(message);
  if (issue.code === 'invalid_type' && isOfLibrary)
    return `expected ${issue.expected === 'object' ? anObject : (typeNames[issue.expected] ?? issue.expected)}`;
  return message
    .slice(Math.max(message.search(/expected/i), 0))
    .replace(/^./, (first) => first.toLowerCase());
}

export function valueAt(input: unknown, path: readonly PropertyKey[]): unknown {
  return path.reduce((node, part) => (node as Record<PropertyKey, unknown> | undefined)?.[part], input);
}
