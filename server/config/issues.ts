import type { z } from 'zod';
import { unknownKey } from '../../base/text/declaration_problems.ts';
import { expectedIfMissing, valueAt } from '../../base/text/missing_field.ts';
import { pastedCharacter } from '../../base/text/pasted_characters.ts';
import { visibleLine } from '../../base/text/visible_text.ts';
import { configSchema } from './schema.ts';

type Path = readonly PropertyKey[];

/**
 * Returns the problems of a config as lines: the key, what is wrong and what is allowed. Values aren't shown, because they
 * may be secrets.
 * @param settings what the schema has refused
 * @param pathInFile gives the place of a key in the file, if that differs from its place in `settings`
 */
export function describeIssues(
  issues: readonly z.core.$ZodIssue[],
  settings: unknown,
  pathInFile = (path: Path): Path => path,
): string[] {
  const lines = issues.flatMap((issue) => {
    const path = pathInFile(issue.path);
    if (issue.code !== 'unrecognized_keys') return `${formatPath(path)}: ${problemOf(issue, settings)}`;
    const known = knownKeys(issue.path);
    return issue.keys.map((key) => `${formatPath([...path, key])}: ${unknownKey(key, known)}`);
  });
  // The entries of a range repeat the mistakes of their table.
  return [...new Set(lines)].map(visibleLine);
}

function problemOf(issue: z.core.$ZodIssue, settings: unknown): string {
  const expected = expectedIfMissing(issue, { input: settings, anObject: 'a table' });
  if (expected !== undefined) return `the key is missing; ${expected}`;
  const message = `${issue.message.charAt(0).toLowerCase()}${issue.message.slice(1)}`;
  const value = valueAt(settings, issue.path);
  const pasted = typeof value === 'string' ? pastedCharacter(value) : undefined;
  return pasted === undefined ? message : `${message}; the value has ${pasted}`;
}

export function formatPath(path: Path): string {
  return path
    .map((part, i) => (typeof part === 'number' ? `[${part}]` : `${i === 0 ? '' : '.'}${String(part)}`))
    .join('');
}

/** Returns the keys that the schema allows in the table at `path`. */
function knownKeys(path: Path): readonly string[] {
  let node: unknown = configSchema;
  for (const part of path) {
    node = unwrap(node);
    node =
      typeof part === 'number'
        ? (node as { element?: unknown }).element
        : (node as { shape?: Record<PropertyKey, unknown> }).shape?.[part];
  }
  return Object.keys((unwrap(node) as { shape?: object } | undefined)?.shape ?? {});
}

function unwrap(node: unknown): unknown {
  let current = node;
  for (;;) {
    const def = (current as { def?: { innerType?: unknown; out?: unknown } } | undefined)?.def;
    const inner = def?.innerType ?? def?.out;
    if (inner === undefined) return current;
    current = inner;
  }
}
