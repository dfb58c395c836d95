import type { Context } from 'hono';
import { preflight } from '../../s3/cors/preflight.ts';
import { routes } from '../../s3/routes.ts';
import type { RequestFilter } from '../../s3/watch/request_record.ts';
import { serveWebsite } from '../../s3/website/serve.ts';
import { invalidParameter } from '../http/rest_query.ts';

/** Parameters that `readFilter` reads. */
export const filterParameters = [
  ...['bucket', 'prefix', 'operation', 'status'],
  ...['errors', 'slower_than_ms', 'access_key_id'],
];

const operations = [...routes.map(({ operation }) => operation), preflight, serveWebsite].map(
  ({ name }) => name,
);

/**
 * Reads a filter for requests. One that can't match anything is refused, because silence would look like an idle store.
 * @throws BackendError InvalidArgument
 */
export function readFilter(c: Context): RequestFilter {
  const { bucket, prefix, operation, status, access_key_id } = c.req.query();
  if (operation !== undefined && operation !== 'none' && !operations.includes(operation)) {
    throw invalidParameter('operation', 'expected the name of an S3 operation, such as PutObject');
  }
  if (status !== undefined && !/^[1-5](?:\d\d|xx)$/.test(status)) {
    throw invalidParameter('status', 'expected a status such as 404, or a class such as 5xx');
  }
  return {
    bucket,
    prefix,
    operation,
    status,
    access_key_id,
    errors: readChoice(c, 'errors', ['true', 'false']) === 'true',
    slower_than_ms: readInteger(c, 'slower_than_ms', { min: 0, max: 86_400_000 }),
  };
}

/** @throws BackendError InvalidArgument */
export function readChoice<Choice extends string>(
  c: Context,
  name: string,
  choices: readonly Choice[],
): Choice | undefined {
  const text = c.req.query(name);
  const choice = choices.find((one) => one === text);
  if (text !== undefined && choice === undefined)
    throw invalidParameter(name, `expected one of ${choices.join(', ')}`);
  return choice;
}

/** @throws BackendError InvalidArgument */
export function readInteger(
  c: Context,
  name: string,
  { min, max }: { readonly min: number; readonly max: number },
): number | undefined {
  const text = c.req.query(name);
  if (text === undefined) return undefined;
  if (!/^\d{1,9}$/.test(text) || Number(text) < min || Number(text) > max) {
    throw invalidParameter(name, `expected a whole number from ${min} to ${max}`);
  }
  return Number(text);
}
