import type { IncomingMessage } from 'node:http';
import { signedRequest, type Authenticated, type SignedRequest } from '../../../auth/request.ts';
import { emptySha256, equalInConstantTime, sha256Hex } from '../../../auth/signature.ts';
import { AuthError } from '../../../auth/errors.ts';
import { ApiError } from './api_error.ts';
import { hasBody, readBody } from './request_body.ts';
import type { UnverifiedBodies } from '../../../base/http/unverified_bodies.ts';

/**
 * Checks the signature of a request: the function `authenticate` of auth/ with fixed credentials, region and service.
 * @throws AuthError
 */
export type Authenticator = (request: SignedRequest, bodySha256?: string) => Promise<Authenticated>;

interface BodyOptions {
  readonly authenticator: Authenticator;
  readonly unverified: UnverifiedBodies;
  readonly maxBytes: number;
  readonly timeoutMs: number;
}

/**
 * Returns the body of a request if its SigV4 signature is valid and covers the body. Without the header
 * `x-amz-content-sha256`, the signature can be checked only after the body was read. Such a body is read only if the rest
 * of the claim is right, such as the access key and the time, and only within a limit on the memory for all of them.
 * @throws AuthError, ApiError
 */
export async function authenticatedBody(incoming: IncomingMessage, options: BodyOptions): Promise<Buffer> {
  const request = signedRequest(incoming);
  if (!request.headers.has('authorization')) {
    throw new ApiError(
      'Unauthorized',
      'the request is not signed: SigV4 in the Authorization header is needed',
    );
  }
  const body = request.headers.has('x-amz-content-sha256')
    ? undefined
    : await unverifiedBody(incoming, request, options);
  const identity = await options.authenticator(request, body === undefined ? undefined : sha256Hex(body));
  if (identity.kind !== 'signed') throw new ApiError('Unauthorized', 'the request is not signed');
  if (body !== undefined) return body;
  if (identity.payload.kind !== 'sha256') {
    throw new ApiError('Unauthorized', 'x-amz-content-sha256 must be the SHA-256 of the body');
  }
  const read = await readBody(incoming, options);
  if (!equalInConstantTime(sha256Hex(read), identity.payload.hex.toLowerCase())) {
    throw new ApiError('Unauthorized', 'the body is not the one that was signed');
  }
  return read;
}

async function unverifiedBody(
  incoming: IncomingMessage,
  request: SignedRequest,
  options: BodyOptions,
): Promise<Buffer> {
  if (!hasBody(incoming)) return Buffer.alloc(0);
  try {
    await options.authenticator(request, emptySha256);
  } catch (error) {
    // The signature is checked last. It covers the real body and not an empty one, so only this error is expected.
    if (!(error instanceof AuthError) || error.code !== 'SignatureDoesNotMatch') throw error;
  }
  const body = {
    address: incoming.socket.remoteAddress,
    contentLength: incoming.headers['content-length'],
    maxBytes: options.maxBytes,
    refusal: () =>
      new ApiError(
        'Unavailable',
        'too many requests without the header x-amz-content-sha256 are in progress; with it, this limit does not apply',
      ),
  };
  return options.unverified.within(body, () => readBody(incoming, options));
}
