import type { IncomingMessage } from 'node:http';
import { AuthError } from '../../auth/errors.ts';
import { requestClient } from '../../base/http/request_client.ts';
import type { Audience, Login } from '../options.ts';
import { belongsTo } from './authenticate.ts';
import type { SessionProof, Sessions } from './sessions.ts';

const cookiePrefix = 's3d_session_';
const maxCookies = 16;
/** Routes that only show the state of the store. Operators need them most while the database has no quorum. */
const statusPaths = new Set(['/findings', '/cluster', '/disks', '/info', '/diagnostics/report']);
/** Browsers drop a cookie of more than 4096 bytes without a word. The rest is for its name and the session's claims. */
export const maxTokenInCookie = 3600;
export const noSession = 'the session has ended, or its cookie or token is missing; sign in again';

/** Returns a `Set-Cookie` value. The name contains the port, so that consoles on one host keep their own cookies. */
export function sessionCookie(
  request: IncomingMessage,
  cookie: { readonly value: string; readonly lifetimeMs: number },
): string {
  const { headers } = request;
  const port = /:(\d{1,5})$/.exec(headers.host ?? '')?.[1] ?? '0';
  // A proxy that isn't trusted may have ended the browser's TLS connection.
  const isSecure = requestClient(request).scheme === 'https' || headers.origin?.startsWith('https:') === true;
  const attributes = `Max-Age=${cookie.lifetimeMs / 1000}; Path=/; HttpOnly; SameSite=Strict`;
  return `${cookiePrefix}${port}=${cookie.value}; ${attributes}${isSecure ? '; Secure' : ''}`;
}

/** Returns the session cookies of a request with `linkToken`, or without it with the request's CSRF token. */
export function proofOf({ headers }: IncomingMessage, linkToken?: string): SessionProof {
  const cookies = (headers.cookie ?? '')
    .split(';')
    .filter((cookie) => cookie.trimStart().startsWith(cookiePrefix))
    .slice(-maxCookies)
    .map((cookie) => cookie.slice(cookie.indexOf('=') + 1));
  return linkToken === undefined
    ? { cookies, kind: 'csrf', token: String(headers['x-csrf-token'] ?? '') }
    : { cookies, kind: 'link', token: linkToken };
}

/** Returns the headers with which a request's session is shown to another gateway. */
export function sessionHeaders(request: IncomingMessage): Record<string, string> {
  const { cookies, token } = proofOf(request);
  return { cookie: cookies.map((value) => `${cookiePrefix}0=${value}`).join('; '), 'x-csrf-token': token };
}

/** Returns whether a request to the admin API claims to belong to a session. */
export function claimsSession(request: IncomingMessage): boolean {
  return request.headers['x-csrf-token'] !== undefined && proofOf(request).cookies.length > 0;
}

/** Authenticates a request to the admin API by its session. */
export async function sessionLogin(
  sessions: Sessions,
  request: IncomingMessage,
  audience: Audience,
): Promise<Login> {
  const proof = proofOf(request);
  const allowStale = request.method === 'GET' && statusPaths.has(request.url ?? '');
  const session = await sessions.verify(proof, { allowStale });
  if (session === undefined) return { refusal: noSession, isWrongSecret: false };
  const { accountId, displayName, accessKeyId } = session.credential;
  if (!belongsTo(audience, session.credential))
    return { refusal: 'the access key is not an administrator key', isWrongSecret: false };
  return {
    owner: { id: accountId, displayName },
    accessKeyId,
    credential: session.credential,
    payload: { kind: 'unsigned' },
    confirmKey: async () => {
      if (belongsTo(audience, (await sessions.verify(proof))?.credential)) return;
      throw new AuthError('InvalidAccessKeyId', noSession);
    },
  };
}
