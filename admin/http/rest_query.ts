import type { Context } from 'hono';
import type { Tags } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import { Query } from '../../s3/http/query.ts';
import { checkedTags, maxObjectTags } from '../../s3/request/tags.ts';

/**
 * Refuses unknown, repeated and badly encoded query parameters. A misspelled filter would otherwise list everything.
 * @throws BackendError InvalidArgument; S3Error InvalidURI
 */
export function checkQuery(c: Context, known: readonly string[]): void {
  for (const [name] of Query.parse(new URL(c.req.url).search.slice(1)).entries()) {
    if (!known.includes(name))
      throw invalidParameter(name.slice(0, 64), `unknown parameter; expected ${known.join(', ')}`);
    if ((c.req.queries(name) ?? []).length > 1) throw invalidParameter(name, 'expected only one value');
  }
}

/** Reads the size of a page, which is `max` by default. */
export function pageLimit(
  c: Context,
  { name, max }: { readonly name: string; readonly max: number },
): number {
  const text = c.req.query(name);
  if (text === undefined) return max;
  const limit = /^\d{1,9}$/.test(text) ? Number(text) : 0;
  if (limit < 1 || limit > max) throw invalidParameter(name, `expected a whole number from 1 to ${max}`);
  return limit;
}

/**
 * Reads the parameters `tag=KEY=VALUE`. An `=` in the key is written `\=`; tags can't contain backslashes.
 * @throws BackendError InvalidArgument; S3Error InvalidTag
 */
export function tagParameters(c: Context): Tags | undefined {
  const pairs = c.req.queries('tag')?.map((text): [string, string] => {
    const at = text.search(/(?<!\\)=/);
    if (at < 0) throw invalidParameter('tag', 'expected KEY=VALUE');
    return [text.slice(0, at).replaceAll('\\=', '='), text.slice(at + 1)];
  });
  return pairs === undefined ? undefined : checkedTags(pairs, maxObjectTags);
}

export function invalidParameter(name: string, problem: string): BackendError {
  return new BackendError('InvalidArgument', `${name}: ${problem}`);
}
