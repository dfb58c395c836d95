/** Checks the parts of a request by the schemas of its route. What doesn't fit is refused with InvalidArgument. */
import type { Context } from 'hono';
import { z } from 'zod';
import { BackendError } from '../../backend/errors.ts';
import { expectedIfMissing } from '../../base/text/missing_field.ts';
import { checkShape } from '../../base/parsing/check_shape.ts';
import { listProblems } from '../../iam/store/user_refusals.ts';
import { Query } from '../../s3/http/query.ts';
import type { Route } from './route.ts';

export function validPath(c: Context, { path }: Route): object {
  return path === undefined ? c.req.param() : validParameters(path, { texts: (name) => [c.req.param(name)] });
}

/** @throws S3Error InvalidURI for a strict query that is badly encoded */
export function validQuery(c: Context, { query, refusal }: Route): object {
  if (query === undefined) return {};
  if (query.def.catchall instanceof z.ZodNever) refuseOthers(c, Object.keys(query.shape));
  return validParameters(query, { texts: (name) => c.req.queries(name), refusal });
}

export function validBody(json: unknown, { body, refusal }: Route): unknown {
  if (body === undefined) return json;
  const { data, issues } = checkShape(body, json);
  if (issues === undefined) return data;
  const describe = (issue: z.core.$ZodIssue): string =>
    `${issue.path.join('.') || 'body'}: ${problemOf(issue, json)}`;
  throw new BackendError('InvalidArgument', refusal ?? listProblems(issues, describe));
}

export function invalidParameter(name: string, problem: string): BackendError {
  return new BackendError('InvalidArgument', `${name}: ${problem}`);
}

function problemOf(issue: z.core.$ZodIssue, input: unknown): string {
  const expected = expectedIfMissing(issue, { input, anObject: 'an object' });
  if (expected !== undefined) return `the ${input === undefined ? 'body' : 'field'} is missing; ${expected}`;
  // A message that is slow to compute is a function, so that it costs only if it is shown.
  const { explain } = (issue.code === 'custom' ? (issue.params ?? {}) : {}) as {
    explain?: () => string | undefined;
  };
  return explain?.() ?? issue.message;
}

function refuseOthers(c: Context, known: readonly string[]): void {
  for (const [name] of Query.parse(new URL(c.req.url).search.slice(1)).entries()) {
    if (!known.includes(name))
      throw invalidParameter(name.slice(0, 64), `unknown parameter; expected ${known.join(', ')}`);
    if ((c.req.queries(name) ?? []).length > 1) throw invalidParameter(name, 'expected only one value');
  }
}

function validParameters(
  { shape }: z.ZodObject,
  {
    texts,
    refusal,
  }: { readonly texts: (name: string) => Texts | undefined; readonly refusal?: string | undefined },
): object {
  const entries = Object.entries<z.ZodType>(shape).map(([name, schema]) => {
    const { data, issues } = checkShape(schema, typed(texts(name), schema));
    if (issues === undefined) return [name, data] as const;
    if (refusal !== undefined) throw new BackendError('InvalidArgument', refusal);
    throw invalidParameter(name, issues[0]?.message ?? '');
  });
  return Object.fromEntries(entries);
}

type Texts = readonly (string | undefined)[];

/** Converts the texts of a parameter to the type that its schema wants. Others stay, so that the schema refuses them. */
function typed(texts: Texts | undefined, schema: z.core.$ZodType): unknown {
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodDefault) return typed(texts, schema.unwrap());
  if (schema instanceof z.ZodArray) return texts;
  const text = texts?.[0];
  if (schema instanceof z.ZodNumber && /^\d{1,9}$/.test(text ?? '')) return Number(text);
  if (schema instanceof z.ZodBoolean && (text === 'true' || text === 'false')) return text === 'true';
  return text;
}
