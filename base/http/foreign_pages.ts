/** A page from the Internet can make a browser in a private network send requests. Their `Origin` gives it away. */
import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';
import { isPrivateAddress } from './private_clients.ts';

/** Schemes beside HTTP under which anybody can publish. The others belong to installed apps. */
const openScheme = /^(?:wss?|ftp|blob|data|ipfs|ipns):$/;
/** Names that nobody can register. */
const reservedName =
  /(?:^|\.)(?:test|local|localhost|localdomain|internal|intranet|private|lan|home|corp|svc|invalid|home\.arpa|example|example\.(?:com|org|net))$/;
/** The part of a name that its owner has registered: two labels, or three below the likes of `co.uk`. */
const site = /(?:^|\.)([^.]+\.(?:(?:ac|com?|edu|go[bv]?|net?|org?)\.[a-z]{2}|[^.]+))$/;

/**
 * Returns whether a request comes from a web page that a stranger may own.
 * @param named origins that the operator trusts. A `*` counts only in place of subdomains or of the port.
 */
export function isFromForeignPage(headers: IncomingHttpHeaders, named: readonly string[] = []): boolean {
  const origin = pageOrigin(headers);
  if (origin === undefined || named.some((pattern) => names(pattern, origin))) return false;
  const page = URL.parse(origin);
  if (page === null) return true;
  if (!/^https?:$/.test(page.protocol)) return openScheme.test(page.protocol);
  return !isInside(hostOf(page)) && !isSameSite(page, headers);
}

/**
 * Returns the origin of the page that may have sent a request. A same-origin GET has no `Origin`, and without HTTPS no
 * `Sec-Fetch-Site` either. DNS rebinding relies on that, so a browser's `Host` then counts as the page.
 */
export function pageOrigin(headers: IncomingHttpHeaders): string | undefined {
  const { origin, host, 'user-agent': agent = '', 'sec-fetch-site': verdict } = headers;
  const mayBeRebound = host !== undefined && verdict === undefined && agent.startsWith('Mozilla/');
  return origin ?? (mayBeRebound ? `http://${host}` : undefined);
}

function names(pattern: string, origin: string): boolean {
  const [head = '', tail] = pattern.split('*');
  if (tail === undefined) return pattern === origin;
  const fixesSite = siteOf(pattern)?.includes('*') === false || /^\w+:\/\/.+:\*$/.test(pattern);
  return fixesSite && origin.startsWith(head) && origin.endsWith(tail);
}

function isInside(host: string): boolean {
  // Development servers print 0.0.0.0 as their address, and browsers take it for this machine.
  if (isIP(host) !== 0) return isPrivateAddress(host) || host === '0.0.0.0';
  return /^[^.]+$/.test(host) || reservedName.test(host);
}

function isSameSite(page: URL, { host = '', 'sec-fetch-site': verdict }: IncomingHttpHeaders): boolean {
  // Over HTTPS the browser tells. It knows all domains that strangers share, and the Host before a proxy changed it.
  if (verdict === 'same-origin' || verdict === 'same-site') return true;
  if (verdict === 'cross-site' && page.protocol === 'https:') return false;
  // Without HTTPS a name proves nothing: its owner can point it at the store's private address.
  if (verdict === undefined && page.protocol === 'http:' && isIP(hostOf(page)) === 0) return false;
  const store = URL.parse(`http://${host}`);
  const ofPage = siteOf(hostOf(page));
  return store !== null && ofPage !== undefined && ofPage === siteOf(hostOf(store));
}

function siteOf(host: string): string | undefined {
  return isIP(host) === 0 ? site.exec(host)?.[1] : host;
}

function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|[\].]$/g, '');
}
