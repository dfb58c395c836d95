import { z } from 'zod';

/** Up to this many values, all problems of a document are found. */
const maxSmallValues = 10_000;
const maxProblems = maxSmallValues;

type Checked<T> =
  | { readonly data: T; readonly issues?: undefined }
  | { readonly data?: undefined; readonly issues: readonly z.core.$ZodIssue[] };

/**
 * Applies a schema like `safeParse`, which would describe each of a million wrong values. In a large document, a list
 * ends at its first item of a wrong type.
 */
export function checkShape<Schema extends z.ZodType>(
  schema: Schema,
  value: unknown,
): Checked<z.output<Schema>> {
  const context = { async: false, abortEarly: isLarge(value) };
  const result = schema._zod.run({ value, issues: [] }, context);
  if (result instanceof Promise) throw new z.core.$ZodAsyncError();
  if (result.issues.length === 0) return { data: result.value as z.output<Schema> };
  const issues = result.issues.slice(0, maxProblems).map((issue) => {
    const short =
      issue.code === 'unrecognized_keys' ? { ...issue, keys: issue.keys.slice(0, maxProblems) } : issue;
    return z.core.util.finalizeIssue(short, context, z.config());
  });
  return { issues };
}

function isLarge(document: unknown): boolean {
  const values = [document];
  for (const value of values) {
    if (typeof value !== 'object' || value === null) continue;
    const children: unknown[] = Array.isArray(value) ? value : Object.values(value);
    if (values.length + children.length > maxSmallValues) return true;
    values.push(...children);
  }
  return false;
}
