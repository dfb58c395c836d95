import { createHash, timingSafeEqual } from 'node:crypto';
import { strictUtf8 } from '../base/text/strict_utf8.ts';
import type { Credential, CredentialStore } from './credentials.ts';
import { AuthError } from './errors.ts';
import { refusePublicUse, type PrivateCheck } from './private_use.ts';

/** Maximum length of a header value in characters; longer ones are refused. */
const maxValueLength = 4096;

function digest(text: string): Buffer {
  return createHash('sha256').update(text, 'utf8').digest();
}

/** Parses `Basic` credentials. The user name ends at the first colon (RFC 7617). */
function parseBasic(authorization: string): { user: string; password: string } | undefined {
  if (authorization.length > maxValueLength) return undefined;
  const encoded = /^basic +([A-Za-z0-9+/]+={0,2}) *$/i.exec(authorization)?.[1];
  if (encoded === undefined) return undefined;
  const text = strictUtf8(Buffer.from(encoded, 'base64')) ?? '';
  const colon = text.indexOf(':');
  return colon < 0 ? undefined : { user: text.slice(0, colon), password: text.slice(colon + 1) };
}

/** Returns whether an `Authorization` header uses the Basic scheme. */
export function isBasic(authorization: string): boolean {
  return /^basic(?: |$)/i.test(authorization);
}

/** Returns the user name of `Basic` credentials, or undefined if they are malformed. */
export function basicUser(authorization: string): string | undefined {
  return parseBasic(authorization)?.user;
}

/**
 * Identifies the caller by HTTP Basic authentication: the access key id is the user name, the secret access key the
 * password. Use it only over TLS.
 *
 * The response time reveals nothing about the id or the secret: only digests of equal length are compared, and an
 * unknown user takes as long as a wrong password.
 *
 * @throws AuthError `AccessDenied`, the same for every wrong name or secret.
 */
export async function authenticateBasic(
  authorization: string,
  options: { credentials: CredentialStore; isPrivate?: PrivateCheck },
): Promise<Credential> {
  const given = parseBasic(authorization);
  const credential = given === undefined ? undefined : await options.credentials.find(given.user);
  const expected = digest(credential?.secretAccessKey ?? '');
  const matches = timingSafeEqual(digest(given?.password ?? ''), expected);
  if (credential === undefined || !matches) throw new AuthError('AccessDenied', 'Access Denied');
  refusePublicUse(credential, options.isPrivate);
  options.credentials.noteUse?.(credential, 's3d-admin');
  return credential;
}
