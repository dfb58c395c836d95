import type { Call } from '../exchange.ts';
import { encodeForListing } from '../http/percent.ts';

/** Returns the object's URL in the style of the request: virtual-hosted or with the bucket in the path. */
export function objectLocation(call: Call): string {
  const { domain } = call.services;
  const host = call.headers.get('host') ?? 'localhost';
  const hosted =
    domain !== undefined && domain !== '' && host.toLowerCase().startsWith(`${call.bucket}.${domain}`);
  const path = hosted ? '' : `/${call.bucket}`;
  return `${schemeOf(call)}://${host}${path}/${encodeForListing(call.key)}`;
}

/** Any client can forge these headers. That changes only a URL in its own answer, and never from HTTPS to HTTP. */
function schemeOf({ services, headers, scheme }: Call): Call['scheme'] {
  if (!services.dialect().forwardedLocation) return scheme;
  const claimed =
    headers.get('x-forwarded-proto') ??
    headers.get('x-forwarded-scheme') ??
    /\bproto="?(\w+)/i.exec(headers.get('forwarded') ?? '')?.[1];
  return /^https\b/i.test(claimed ?? '') ? 'https' : scheme;
}
