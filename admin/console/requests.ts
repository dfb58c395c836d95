import type { Context } from 'hono';
import { bodyLimit } from 'hono/body-limit';
import { z } from 'zod';
import { decodeBody } from '../../base/files/text_file.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { checkShape } from '../../base/parsing/check_shape.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import type { ConsoleOptions } from './options.ts';
import { HttpError } from '../http/errors.ts';
import { noSession } from '../http/session_proof.ts';
import type { Session } from '../http/sessions.ts';

export type RouteOptions = ConsoleOptions &
  Pick<AdminOptions, 'region' | 'logger' | 'view' | 'registry' | 'onFailedLogin' | 'dialect'>;

const statuses = {
  InvalidArgument: 400,
  InvalidSession: 401,
  AccessDenied: 403,
  PasswordChangeRequired: 403,
  SlowDown: 429,
} as const;
const maxBodyBytes = 16 * 1024;

/** A request to a route under `/console` was refused. */
export class ConsoleError extends HttpError {
  constructor(code: keyof typeof statuses, message: string) {
    super(message, { code, status: statuses[code] });
  }
}

/** Middleware that must precede `jsonBody`. */
export const smallBody = bodyLimit({
  maxSize: maxBodyBytes,
  onError: () => {
    throw new ConsoleError('InvalidArgument', `the body may have at most ${maxBodyBytes} bytes`);
  },
});

/** Schemas of the fields that name an object. */
export const objectFields = {
  bucket: z.string().regex(/^\w[\w.-]{0,254}$/, 'expected the name of a bucket'),
  key: z
    .string()
    .refine(
      (key) => key !== '' && key.isWellFormed() && Buffer.byteLength(key) <= 1024,
      'expected 1 to 1024 bytes of UTF-8',
    ),
};

/** Schema of the optional field `version_id`. */
export const versionId = z
  .string()
  .regex(/^[\x21-\x7e]{1,1024}$/, 'expected the ID of a version')
  .optional();

export const origin = z.string().refine((text) => {
  const url = URL.parse(text);
  return url !== null && /^https?:$/.test(url.protocol) && url.href === `${url.origin}/`;
}, 'expected http(s)://HOST[:PORT] without a path');

/** Returns the input as the schema parses it, or throws InvalidArgument with the name of the wrong field. */
export function validated<T>(input: unknown, schema: z.ZodType<T>): T {
  const { data, issues } = checkShape(schema, input);
  if (issues === undefined) return data;
  const problems = issues.map(({ path, message }) => [...path, message].join(': '));
  throw new ConsoleError('InvalidArgument', problems.join('; '));
}

/** Reads and validates a JSON body. */
export async function jsonBody<T>(c: Context<AdminEnv>, schema: z.ZodType<T>): Promise<T> {
  const refusal = (message: string): Error => new ConsoleError('InvalidArgument', message);
  let input: unknown;
  try {
    input = parseJson(decodeBody(new Uint8Array(await c.req.arrayBuffer()), refusal));
  } catch (error) {
    // The parser's message quotes the body, which may hold a secret.
    throw error instanceof ConsoleError ? error : refusal('the body is not valid JSON');
  }
  return validated(input, schema);
}

/** Returns the session, or throws InvalidSession if there is none. */
export function required(session: Session | undefined): Session {
  if (session === undefined) throw new ConsoleError('InvalidSession', noSession);
  return session;
}
