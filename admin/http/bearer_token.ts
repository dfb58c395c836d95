import { createHash, timingSafeEqual } from 'node:crypto';

/**
 * Returns a function that checks an `Authorization: Bearer TOKEN` header. If no token is configured, it refuses every
 * header. It compares digests, so that its running time reveals nothing about the token or its length.
 */
export function bearerToken(token: string | undefined): (authorization: string | undefined) => boolean {
  if (token === undefined) return () => false;
  const wanted = digest(token);
  return (authorization) => {
    const [, given] = /^Bearer +(\S+) *$/i.exec(authorization ?? '') ?? [];
    return given !== undefined && timingSafeEqual(digest(given), wanted);
  };
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text, 'utf8').digest();
}
