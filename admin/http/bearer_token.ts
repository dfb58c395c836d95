import { equalInConstantTime, sha256Hex } from '../../auth/signature.ts';

/**
 * Returns a function that checks an `Authorization: Bearer TOKEN` header. If no token is configured, it refuses every
 * header. It compares digests, so that its running time reveals nothing about the token or its length.
 */
export function bearerToken(token: string | undefined): (authorization: string | undefined) => boolean {
  if (token === undefined) return () => false;
  const wanted = sha256Hex(token);
  return (authorization) => {
    const [, given] = /^Bearer +(\S+) *$/i.exec(authorization ?? '') ?? [];
    return given !== undefined && equalInConstantTime(sha256Hex(given), wanted);
  };
}
