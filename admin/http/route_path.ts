import { getPath } from 'hono/utils/url';

/**
 * Returns the path by which a request is routed. Line breaks, which object keys can contain, stay encoded until a
 * parameter is read, because the patterns of routes don't match them.
 */
export function routePath(request: Request): string {
  return getPath(request).replace(/[\n\r\u2028\u2029]/g, encodeURIComponent);
}
