import type { Exchange } from '../exchange.ts';
import { headerValue, rfc2047Decode } from '../request/header_text.ts';

/** Changes the headers of an answer to those that MinIO sends. */
export function useMinioHeaders(headers: Record<string, string>, { method, errorCode }: Exchange): void {
  // Without it, a browser may run an upload as a script or a page, whatever its content type is.
  headers['x-content-type-options'] = 'nosniff';
  headers['strict-transport-security'] = 'max-age=31536000; includeSubDomains';
  headers['vary'] ??= 'Origin';
  if (method === 'HEAD' && errorCode !== undefined && errorCode !== 'NotModified')
    headers['x-minio-error-code'] = errorCode;
  if (headers['x-amz-version-id'] === 'null' && errorCode === undefined) delete headers['x-amz-version-id'];
  for (const [name, value] of Object.entries(headers))
    if (name.startsWith('x-amz-meta-')) headers[name] = headerValue(rfc2047Decode(value));
}
