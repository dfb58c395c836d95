import type { IncomingMessage } from 'node:http';
import { authenticate } from '../../auth/authenticate.ts';
import { authenticateBasic, basicUser, isBasic } from '../../auth/basic.ts';
import { queryParameters } from '../../auth/canonical.ts';
import {
  currentCredentials,
  findAgain,
  type Credential,
  type CredentialStore,
} from '../../auth/credentials.ts';
import { AuthError } from '../../auth/errors.ts';
import { signedRequest, type PayloadCheck } from '../../auth/request.ts';
import { parseAuthorizationHeader, querySignatureVersion } from '../../auth/signature_claim.ts';
import { isPrivateCall } from './csrf_guard.ts';
import type { Logger } from '../../base/logger.ts';
import { isListenersHost } from './listener_host.ts';
import type { AdminOptions, Audience } from '../options.ts';

/**
 * Service name in SigV4 signatures for the admin listener. It differs from that of S3, so that a signature that was made
 * for an S3 request means nothing here.
 */
export const adminService = 's3d-admin';

interface AdministratorsOptions {
  readonly credentials: CredentialStore;
  readonly region: string;
  readonly clock: () => number;
  /** Further names in `Host` headers that stand for the listener, as HOST or HOST:PORT. */
  readonly hosts?: readonly string[];
  readonly logger?: Logger;
}

/**
 * Returns a function that authenticates administrators. It accepts SigV4 headers and Basic credentials of keys with
 * `admin = true`, and of all other keys for the audience `anybody`.
 *
 * Applications sign URLs for S3 with names that their users choose, such as the key of an object. So presigned URLs are
 * refused, and headers that were signed for another host or port are too.
 */
export function administrators(options: AdministratorsOptions): AdminOptions['authenticate'] {
  const warned = new Set<string>();
  const warn = (accessKeyId: string): void => {
    if (warned.has(accessKeyId) || warned.size >= maxWarnedKeys) return;
    warned.add(accessKeyId);
    options.logger?.warn(
      { accessKeyId },
      `a program signs requests to the admin listener for the service 's3'; it should use '${adminService}'`,
    );
  };
  return async (request, audience = 'administrators') => {
    try {
      const isReading = request.method === 'GET' || request.method === 'HEAD';
      const credentials = isReading ? options.credentials : currentCredentials(options.credentials);
      const found = await findCredential(request, { ...options, credentials, warn });
      if (found === undefined) {
        return { refusal: 'this request needs credentials: SigV4 or Basic', isWrongSecret: false };
      }
      const { credential, signedAtMs, payload } = found;
      if (!belongsTo(audience, credential)) {
        return {
          refusal: 'the access key is not an administrator key',
          isWrongSecret: false,
          keyExists: true,
        };
      }
      const { accountId: id, displayName, accessKeyId } = credential;
      const confirmKey = async (): Promise<void> => {
        if (belongsTo(audience, await findAgain(credentials, credential))) return;
        const lost = audience === 'anybody' ? 'valid' : 'an administrator key';
        throw new AuthError('InvalidAccessKeyId', `the access key is no longer ${lost}`);
      };
      return { owner: { id, displayName }, accessKeyId, credential, signedAtMs, payload, confirmKey };
    } catch (error) {
      if (error instanceof AuthError) {
        const keyExists = (await options.credentials.find(claimedKey(request) ?? '')) !== undefined;
        return { refusal: error.message, isWrongSecret: isWrongSecret(request, error), keyExists };
      }
      throw error;
    }
  };
}

export function belongsTo(audience: Audience, credential: Credential | undefined): boolean {
  return credential !== undefined && (audience === 'anybody' || credential.admin);
}

const maxWarnedKeys = 1000;

/** Other errors of signed requests, such as a wrong clock, say nothing about the secret. */
function isWrongSecret({ headers: { authorization = '' } }: IncomingMessage, error: AuthError): boolean {
  return (
    /^(?:basic|bearer)\b/i.test(authorization) ||
    error.code === 'SignatureDoesNotMatch' ||
    error.code === 'InvalidAccessKeyId'
  );
}

async function findCredential(
  request: IncomingMessage,
  options: AdministratorsOptions & { readonly warn: (accessKeyId: string) => void },
): Promise<
  | { readonly credential: Credential; readonly signedAtMs?: number; readonly payload: PayloadCheck }
  | undefined
> {
  const { authorization } = request.headers;
  const isPrivate = (): boolean => isPrivateCall(request, options.hosts);
  if (authorization !== undefined && isBasic(authorization)) {
    return {
      credential: await authenticateBasic(authorization, { ...options, isPrivate }),
      payload: { kind: 'unsigned' },
    };
  }
  const signed = signedRequest(request);
  if (querySignatureVersion(queryParameters(signed.rawQuery)) !== undefined) {
    throw new AuthError('InvalidRequest', 'the admin listener accepts no presigned URLs');
  }
  if (authorization === undefined) return undefined;
  const claim = parseAuthorizationHeader(authorization);
  const isForS3 = claim.scope.service === 's3';
  if (!isForS3 && hasBody(request) && request.headers['x-amz-content-sha256'] === undefined) {
    throw new AuthError(
      'InvalidRequest',
      'a signed request with a body needs the header x-amz-content-sha256',
    );
  }
  const authenticated = await authenticate(signed, {
    credentials: options.credentials,
    isPrivate,
    nowMs: options.clock(),
    region: options.region,
    service: isForS3 ? 's3' : adminService,
  });
  if (authenticated.kind !== 'signed') return undefined;
  if (!isListenersHost(request, options.hosts)) {
    throw new AuthError(
      'InvalidRequest',
      `the request was signed for the host '${request.headers.host ?? ''}', which is not this admin listener; ` +
        'if clients reach it by that name, add the name to hosts in [admin]',
    );
  }
  if (isForS3) options.warn(claim.accessKeyId);
  return authenticated;
}

function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0;
}

/**
 * Returns the access key id that a request claims to have. Undefined for a request without credentials. Nothing is
 * verified.
 */
export function claimedKey({ headers: { authorization } }: IncomingMessage): string | undefined {
  if (authorization === undefined) return undefined;
  if (isBasic(authorization)) return basicUser(authorization) ?? '';
  try {
    return parseAuthorizationHeader(authorization).accessKeyId;
  } catch (error) {
    if (error instanceof AuthError) return '';
    throw error;
  }
}
