/**
 * Reads the `X-Forwarded-*` headers of a trusted proxy. Proxies append to what the client sent, so every list is read
 * from its end.
 */
import type { IncomingMessage } from 'node:http';
import type { RequestClient } from '../request_client.ts';
import { canonicalAddress } from '../networks.ts';

export const forwardedHeaders = ['x-forwarded-for', 'x-forwarded-proto', 'x-forwarded-host'] as const;
export type ForwardedHeader = (typeof forwardedHeaders)[number];

/** Maximum number of trusted proxies that one request may pass. */
export const maxHops = 16;
const hostAndPort = /^(?:[\w.-]{1,253}|\[[\da-f:.]{2,45}\])(?::\d{1,5})?$/i;

interface Trust {
  readonly isTrusted: (address: string | undefined) => boolean;
  /** Headers that the proxies write. Others may come from the client. */
  readonly headers: readonly ForwardedHeader[];
}

/**
 * Returns the client of a request from a trusted proxy. What the headers don't say is taken from `proxy`, the other end
 * of the connection.
 */
export function forwardedClient(
  request: Pick<IncomingMessage, 'headers'>,
  { proxy, isTrusted, headers }: Trust & { readonly proxy: RequestClient },
): RequestClient {
  const read = (name: ForwardedHeader): string[] => (headers.includes(name) ? valuesOf(request, name) : []);
  const hops = read('x-forwarded-for');
  const address = hops.length === 0 ? proxy.address : nearestUntrusted(hops, isTrusted);
  const scheme = read('x-forwarded-proto').at(-1)?.toLowerCase();
  if (scheme === undefined) return { ...proxy, address };
  // The TLS version between proxy and server says nothing about the client's.
  return { address, scheme: scheme === 'https' ? 'https' : 'http', tls: undefined };
}

/**
 * Replaces the Host header by `X-Forwarded-Host`. So signatures, bucket names and redirects all use the one name that the
 * client sent.
 */
export function restoreHost(request: Pick<IncomingMessage, 'headers' | 'rawHeaders'>): void {
  const host = valuesOf(request, 'x-forwarded-host').at(-1);
  if (host === undefined || !hostAndPort.test(host)) return;
  // Some proxies keep Host but forward the name in lower case and without the port, both of which the client has signed.
  const sent = request.headers.host?.toLowerCase();
  if (sent === host.toLowerCase() || sent?.replace(/:\d+$/, '') === host.toLowerCase()) return;
  request.headers.host = host;
  const { rawHeaders } = request;
  for (let at = 0; at < rawHeaders.length; at += 2) {
    if (rawHeaders[at]?.toLowerCase() === 'host') rawHeaders[at + 1] = host;
  }
}

function valuesOf({ headers }: Pick<IncomingMessage, 'headers'>, name: ForwardedHeader): string[] {
  const text = headers[name];
  return text === undefined
    ? []
    : String(text)
        .split(',')
        .slice(-maxHops - 1)
        .map((value) => value.trim());
}

/**
 * Returns the last address that is no trusted proxy; all before it is the client's own claim. If that entry is no address,
 * the client is unknown. It must not get the proxy's address, which policies often allow.
 */
function nearestUntrusted(hops: readonly string[], isTrusted: Trust['isTrusted']): string | undefined {
  let address: string | undefined;
  for (const hop of hops.toReversed()) {
    address = addressOfHop(hop);
    if (!isTrusted(address)) return address;
  }
  return hops.length > maxHops ? undefined : address;
}

/** Returns the address in an entry of a proxy's header, if it has one. Some load balancers add the client's port. */
export function addressOfHop(hop: string): string | undefined {
  const [, ipv6, ipv4] = /^(?:\[(.+)\](?::\d+)?|([\d.]+):\d+)$/.exec(hop) ?? [];
  return canonicalAddress(ipv6 ?? ipv4 ?? hop);
}
