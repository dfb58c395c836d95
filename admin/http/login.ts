import type { IncomingMessage } from 'node:http';
import type { Context, MiddlewareHandler } from 'hono';
import { auditedAs } from '../../auth/policy/identity.ts';
import { given } from '../../base/given.ts';
import type { Logger } from '../../base/logger.ts';
import { LoginThrottle } from '../../base/http/login_throttle.ts';
import { requestClient } from '../../base/http/request_client.ts';
import { isPossibleKeyId } from '../../iam/store/key_pair.ts';
import type { AdminEnv, AdminOptions, Audience } from '../options.ts';
import { claimedKey } from './authenticate.ts';
import { claimsSession, sessionLogin } from './session_proof.ts';

/** Stands in the log for an access key ID that may be a secret which was typed into the wrong field. */
const unknownKey = '[unknown]';

/** Fields of the audit log that describe the client of a request. */
interface Client {
  readonly accessKeyId?: string | undefined;
  readonly client: string | undefined;
  /** ARN of a person without a key of their own. */
  readonly principal?: string | undefined;
}

/**
 * Lets only the audience pass, and writes the audit log: each failed login, and each request that
 * changes something, reads an object or names its subject. Clients that send wrong secrets have to wait between attempts.
 */
export function adminLogin(
  options: AdminOptions,
  audience: Audience = 'administrators',
): MiddlewareHandler<AdminEnv> {
  const { logger } = options;
  const throttle = options.loginThrottle ?? new LoginThrottle(() => performance.now());
  return async (c, next) => {
    const { incoming } = c.env;
    const sessions = claimsSession(incoming) ? options.console?.sessions : undefined;
    const accessKeyId = claimedKey(incoming);
    const client = clientOf(incoming);
    const login = { address: client ?? '', accessKeyId: accessKeyId ?? '' };
    if (accessKeyId !== undefined && throttle.waitMs(login) > 0) return askToWait(c, throttle.waitMs(login));
    if (c.req.path === '/metrics' && options.mayReadMetrics(c.req.header('authorization'))) {
      throttle.succeeded(login);
      return next();
    }
    const caller = await (sessions === undefined
      ? options.authenticate(incoming, audience)
      : sessionLogin(sessions, incoming, audience));
    // Other attempts may have failed in the meantime. Without this check, many guesses at once would all be answered.
    if (accessKeyId !== undefined && throttle.waitMs(login) > 0) return askToWait(c, throttle.waitMs(login));
    if ('refusal' in caller) {
      const { refusal, isWrongSecret } = caller;
      if (isWrongSecret) throttle.failed(login);
      // Browsers send their first request without credentials, which is no attempt to log in.
      if (accessKeyId !== undefined) {
        const exists = caller.keyExists === true;
        auditRefusal(logger, c, {
          reason: refusal,
          client,
          accessKeyId: loggedKeyId(accessKeyId, { exists }),
        });
      }
      // The console has its own login form, and the challenge would open the browser's.
      if (c.req.header('x-csrf-token') === undefined) c.header('WWW-Authenticate', 'Basic realm="s3d admin"');
      return c.json({ error: 'AccessDenied', message: refusal }, 401);
    }
    // A session doesn't prove the secret of a key that the same request names.
    if (sessions === undefined) throttle.succeeded(login);
    c.set('owner', caller.owner);
    c.set('credential', caller.credential);
    c.set('dialect', options.dialect?.());
    c.set('signedAtMs', caller.signedAtMs);
    c.set('payload', caller.payload);
    c.set('confirmKey', caller.confirmKey);
    await next();
    if (isAction(c)) auditAction(logger, c, { client, ...auditedAs(caller.credential) });
    return undefined;
  };
}

/** Returns the address of the client: the other end of the connection, or what a trusted proxy says. */
export function clientOf(request: IncomingMessage): string | undefined {
  return requestClient(request).address;
}

/** Writes a request that was carried out, or failed for other reasons than its credentials, to the audit log. */
export function auditAction(logger: Logger, c: Context<AdminEnv>, client: Client): void {
  logger.info(
    {
      audit: 'action',
      ...client,
      method: c.req.method,
      path: c.res.ok ? c.req.path : loggedPath(c),
      ...given({ subject: c.get('subject') }),
      status: c.res.status,
    },
    'admin action',
  );
}

/** Writes a failed login to the audit log. An ID that the client sent must have passed `loggedKeyId`. */
export function auditRefusal(
  logger: Logger,
  c: Context<AdminEnv>,
  login: Client & { readonly reason: string; readonly login?: string },
): void {
  logger.warn({ audit: 'login', ...login, method: c.req.method, path: loggedPath(c) }, 'admin login failed');
}

/** Returns what the log may show of an ID that a client sent: only that of a key that exists, or that s3d can have made. */
export function loggedKeyId(claimed: string, { exists }: { readonly exists: boolean }): string {
  return exists || claimed === '' || isPossibleKeyId(claimed) ? claimed : unknownKey;
}

/** Returns what the log may show of the path of a request that failed. */
export function loggedPath({ req: { path } }: Context<AdminEnv>): string {
  const start = /^(?:\/console)?\/keys\//.exec(path)?.[0];
  if (start === undefined) return path;
  // A secret may have slashes, so all that comes before the verb counts as the ID.
  const verb = /\/(?:rotate|disable|enable|terms)$/.exec(path)?.[0] ?? '';
  const claimed = path.slice(start.length, path.length - verb.length);
  return `${start}${loggedKeyId(claimed, { exists: false })}${verb}`;
}

function isAction(c: Context<AdminEnv>): boolean {
  const { method, path } = c.req;
  // These routes change nothing, and the console's policy editor calls one while a person types.
  if (path.startsWith('/account/')) return false;
  return (
    (method !== 'GET' && method !== 'HEAD') || path.startsWith('/objects/') || c.get('subject') !== undefined
  );
}

/** Attempts that come too early aren't written to the audit log, so that a flood of guesses can't fill the disk. */
function askToWait(c: Context<AdminEnv>, waitMs: number): Response {
  c.header('Retry-After', String(Math.ceil(waitMs / 1000)));
  return c.json({ error: 'SlowDown', message: waitMessage(waitMs) }, 429);
}

export function waitMessage(waitMs: number): string {
  return `too many wrong secrets; try again in ${Math.ceil(waitMs / 1000)} seconds`;
}
