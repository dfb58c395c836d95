import { AuthError } from './errors.ts';
import { listMembers } from './payload_check.ts';
import type { PayloadCheck, SignedRequest } from './request.ts';

/**
 * Refuses a body whose headers contradict each other about chunk framing. Nobody could tell whether its first bytes are
 * content or framing, and framing must never be stored.
 *
 * Call it only for operations that read a body: elsewhere `Content-Encoding` describes an object and not the request.
 *
 * @throws AuthError `InvalidArgument`
 */
export function checkFraming(headers: SignedRequest['headers'], payload: PayloadCheck): void {
  const trailerIsNamed = listMembers(headers, 'x-amz-trailer').length > 0;
  if (payload.kind === 'chunked') {
    if (trailerIsNamed && !payload.trailer) {
      refuse('x-amz-trailer', 'x-amz-trailer needs an x-amz-content-sha256 that ends with -TRAILER.');
    }
    return;
  }
  // The hash of the body proves that its bytes are what the client wants to store, whatever the encoding is called.
  if (payload.kind === 'unsigned' && listMembers(headers, 'content-encoding').includes('aws-chunked')) {
    refuse(
      'x-amz-content-sha256',
      'Content-Encoding is aws-chunked, but neither x-amz-content-sha256 nor x-amz-decoded-content-length says so.',
    );
  }
  if (trailerIsNamed) refuse('x-amz-trailer', 'Only a body with aws-chunked encoding can have a trailer.');
  const decoded = headers.get('x-amz-decoded-content-length')?.join(',').trim();
  const length = headers.get('content-length')?.join(',').trim();
  // Some clients send the length twice for a body without framing. Then both are the same.
  if (decoded !== undefined && length !== undefined && decoded !== length) {
    refuse(
      'x-amz-decoded-content-length',
      'x-amz-decoded-content-length differs from Content-Length, but the body has no aws-chunked encoding.',
    );
  }
}

function refuse(header: string, message: string): never {
  throw new AuthError('InvalidArgument', message, { ArgumentName: header });
}
