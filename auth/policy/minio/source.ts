/** The form of MinIO's policies. */
import { z } from 'zod';
import type { ConditionLine } from './conditions.ts';

export const arnPrefix = 'arn:aws:s3:::';
/** Larger documents are not read. MinIO accepts 20 KiB. */
const maxSourceLength = 64 * 1024;

const listOf = <T extends z.ZodType>(item: T): z.ZodType<z.output<T>[]> =>
  z.preprocess(
    (json) => (Array.isArray(json) ? (json as unknown[]) : json === null ? [] : [json]),
    z.array(item),
  );
const texts = listOf(z.string()).default([]);

/** A field that we don't know may take rights away, so it is refused. */
const sourceStatement = z.strictObject({
  Sid: z.string().optional(),
  Effect: z.enum(['Allow', 'Deny']),
  Action: texts,
  NotAction: texts,
  Resource: texts,
  NotResource: texts,
  Condition: z
    .record(z.string(), z.record(z.string(), listOf(z.union([z.string(), z.number(), z.boolean()]))))
    .default({}),
});
const sourceDocument = z.object({ Statement: listOf(sourceStatement) });
export type Source = z.output<typeof sourceStatement>;

/** Returns the statements of a policy, or a text that names the field which can't be read. */
export function readStatements(json: unknown): Source[] | string {
  if (JSON.stringify(json).length > maxSourceLength) return 'it is too long';
  const { data, error } = sourceDocument.safeParse(json);
  if (data !== undefined) return data.Statement;
  const [issue] = error.issues;
  const [, at = 0, ...path] = issue?.path ?? [];
  const field = path.filter((part) => typeof part === 'string').join('.') || 'Statement';
  const problem =
    issue?.code === 'unrecognized_keys'
      ? `Unknown field ${issue.keys.join(', ')}`
      : `${field} is missing or invalid`;
  return `statement ${Number(at) + 1}: ${problem.slice(0, 160)}`;
}

export function linesOf({ Condition }: Source): ConditionLine[] {
  return Object.entries(Condition).flatMap(([operator, keys]) =>
    Object.entries(keys).map(([key, values]) => ({ operator, key, values })),
  );
}
