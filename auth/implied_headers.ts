import type { SignedRequest } from './request.ts';

/**
 * Returns the value that the client has signed for a header that a proxy has removed. These headers only describe the
 * transfer, and each value is the only one that fits the request as it arrived. So nobody can alter a request by removing one.
 */
export function impliedHeader(
  name: string,
  headers: SignedRequest['headers'],
): readonly string[] | undefined {
  switch (name) {
    // nginx answers it itself.
    case 'expect':
      return ['100-continue'];
    // Caddy and Traefik remove it from a GET, HEAD or DELETE. Without either header, HTTP/1.1 has no body.
    case 'content-length':
      return headers.has('transfer-encoding') ? undefined : ['0'];
    // nginx sends a length instead if it has the whole body. A client that signs this has promised no length.
    case 'transfer-encoding':
      return ['chunked'];
    default:
      return undefined;
  }
}
