import { decodeJwt, errors, jwtVerify } from 'jose';
import { currentCredentials, type Credential } from '../../../auth/credentials.ts';
import { AuthError } from '../../../auth/errors.ts';
import { refusePublicUse } from '../../../auth/private_use.ts';
import type { MinioAdminRequest } from '../../../auth/minio_admin_api.ts';
import { requestValues } from '../../../iam/query/protocol.ts';
import { loggedKeyId } from '../../http/login.ts';
import type { AdminOptions } from '../../options.ts';
import { requireTurn, type LoginOptions } from '../login.ts';
import { accessDenied, mayAdministerStore } from '../rights.ts';

const action = 'admin:Prometheus';
const claims = { issuer: 'prometheus', algorithms: ['HS256', 'HS384', 'HS512'], requiredClaims: ['exp'] };

/**
 * Lets in the metrics token of the config, and the JWT of `mc admin prometheus generate`: its subject is an access key, and
 * the key's secret has signed it.
 * @throws AuthError, or HttpError if the key lacks the right or the client must wait
 */
export async function requireMetricsToken(
  request: MinioAdminRequest,
  options: AdminOptions & LoginOptions,
): Promise<void> {
  const { loginThrottle: throttle, logger, region } = options;
  const { client, method, rawPath: path } = request;
  const headers = new Map(request.headers);
  const [authorization = ''] = headers.get('authorization') ?? [];
  const token = /^Bearer +(\S+) *$/i.exec(authorization)?.[1];
  if (token === undefined) throw refused('Metrics need a bearer token');
  const accessKeyId = subjectOf(token);
  const login = { address: client ?? '', accessKeyId };
  requireTurn(login, options);
  if (options.mayReadMetrics(authorization)) {
    throttle.succeeded(login);
    return;
  }
  const nowMs = options.clock();
  const credential =
    accessKeyId === '' ? undefined : await currentCredentials(options.credentials).find(accessKeyId);
  const verdict = credential === undefined ? 'wrong' : await verify(token, { credential, nowMs });
  // Other attempts may have failed in the meantime. Without this check, many guesses at once would all be answered.
  requireTurn(login, options);
  if (credential === undefined || verdict !== 'valid') {
    if (verdict === 'wrong') throttle.failed(login);
    options.onFailedLogin?.('refused');
    const reason = `The bearer token is ${verdict}`;
    const claimed = loggedKeyId(accessKeyId, { exists: credential !== undefined });
    logger.warn({ audit: 'login', accessKeyId: claimed, reason, client, method, path }, 'admin login failed');
    throw refused(reason);
  }
  refusePublicUse(credential, () => request.isPrivate === true);
  throttle.succeeded(login);
  const values = requestValues({ ...request, headers }, { nowMs, region, dialect: options.dialect?.() });
  if (!mayAdministerStore({ credential, action, values }, options)) throw accessDenied(action);
}

/** Returns the access key that a token claims, or nothing if it is no JWT. */
function subjectOf(token: string): string {
  try {
    const { sub } = decodeJwt(token);
    return typeof sub === 'string' && /^[!-~]{1,128}$/.test(sub) ? sub : '';
  } catch (error) {
    if (error instanceof errors.JOSEError) return '';
    throw error;
  }
}

async function verify(
  token: string,
  { credential, nowMs }: { readonly credential: Credential; readonly nowMs: number },
): Promise<'valid' | 'expired' | 'wrong'> {
  try {
    await jwtVerify(token, Buffer.from(credential.secretAccessKey), {
      ...claims,
      currentDate: new Date(nowMs),
    });
    return 'valid';
  } catch (error) {
    // The claims are checked after the signature, so an expired token was no guess.
    if (error instanceof errors.JWTExpired) return 'expired';
    if (error instanceof errors.JOSEError) return 'wrong';
    throw error;
  }
}

function refused(reason: string): AuthError {
  return new AuthError('AccessDenied', `Access Denied. ${reason}; 'mc admin prometheus generate' makes one`);
}
