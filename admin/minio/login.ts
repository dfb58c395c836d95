import { authenticateCurrent } from '../../auth/authenticate.ts';
import type { CredentialStore } from '../../auth/credentials.ts';
import { AuthError } from '../../auth/errors.ts';
import type { MinioAdminRequest } from '../../auth/minio_admin_api.ts';
import type { Authenticated } from '../../auth/request.ts';
import { parseAuthorizationHeader } from '../../auth/signature_claim.ts';
import type { Login, LoginThrottle } from '../../base/http/login_throttle.ts';
import { HttpError } from '../http/errors.ts';
import { loggedKeyId, waitMessage } from '../http/login.ts';
import type { AdminOptions } from '../options.ts';

export interface LoginOptions extends Pick<AdminOptions, 'region' | 'logger' | 'onFailedLogin'> {
  readonly credentials: CredentialStore;
  /** That of the admin listener, or each entrance would add guesses. */
  readonly loginThrottle: LoginThrottle;
  readonly clock: () => number;
}

/**
 * Verifies a request's signature, and returns the signer's rights as they are now. Presigned URLs are refused, because
 * applications sign them with names that their users choose.
 * @throws AuthError, or HttpError if the client must wait after wrong secrets
 */
export async function logIn(
  request: MinioAdminRequest,
  options: LoginOptions,
): Promise<Extract<Authenticated, { kind: 'signed' }>> {
  const { credentials, loginThrottle: throttle, logger } = options;
  const { client, method, rawPath: path } = request;
  const headers = new Map(request.headers);
  const [authorization] = headers.get('authorization') ?? [];
  if (authorization === undefined) throw unsigned();
  const { accessKeyId, scope } = parseAuthorizationHeader(authorization);
  const login = { address: client ?? '', accessKeyId };
  requireTurn(login, options);
  const region = scope.region === '' ? '' : options.region;
  const caller = await authenticateCurrent(
    { ...request, headers },
    {
      credentials,
      nowMs: options.clock(),
      region,
      service: 's3',
      isPrivate: () => request.isPrivate === true,
    },
  ).catch((error: unknown) => {
    if (error instanceof AuthError) return error;
    throw error;
  });
  // Other attempts may have failed in the meantime. Without this check, many guesses at once would all be answered.
  requireTurn(login, options);
  if (caller instanceof AuthError) {
    const exists = caller.code === 'SignatureDoesNotMatch';
    if (exists || caller.code === 'InvalidAccessKeyId') throttle.failed(login);
    options.onFailedLogin?.('refused');
    const claimed = { accessKeyId: loggedKeyId(accessKeyId, { exists }), reason: caller.message };
    logger.warn({ audit: 'login', ...claimed, client, method, path }, 'admin login failed');
    throw caller;
  }
  if (caller.kind === 'anonymous') throw unsigned();
  throttle.succeeded(login);
  return caller;
}

/** @throws HttpError if the client must wait after wrong secrets */
export function requireTurn(login: Login, options: LoginOptions): void {
  const waitMs = options.loginThrottle.waitMs(login);
  if (waitMs === 0) return;
  options.onFailedLogin?.('throttled');
  throw new HttpError(waitMessage(waitMs), { code: 'SlowDown', status: 429 });
}

function unsigned(): AuthError {
  return new AuthError('AccessDenied', 'Access Denied. This request needs a signature in its header');
}
