import type { IncomingMessage } from 'node:http';

/**
 * Returns whether a request is that of a person who typed only the address of a listener into a browser: `GET /` without
 * a query or credentials, which asks for HTML by name.
 * @param target path and query of the request
 */
export function isBrowserVisit(request: IncomingMessage, target = request.url): boolean {
  if (target !== '/' || request.method !== 'GET') return false;
  const { accept = '', authorization, 'x-csrf-token': session } = request.headers;
  return authorization === undefined && session === undefined && accept.split(',').some(isHtml);
}

function isHtml(range: string): boolean {
  const [type, ...parameters] = range.split(';').map((part) => part.trim().toLowerCase());
  return type === 'text/html' && !parameters.some((parameter) => /^q=0(?:\.0*)?$/.test(parameter));
}
