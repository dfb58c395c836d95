/** The only way in which a gateway talks to an OIDC provider. */
import { lookup } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import type { Clock } from '../../base/time/clock.ts';
import { readAuthorities } from '../../base/files/authorities.ts';
import { ownText } from '../../base/files/text_file.ts';
import { httpSender } from '../../base/http/http_sender.ts';
import { networkMatcher } from '../../base/http/networks.ts';
import { readWhole } from '../../base/bytes/read_whole.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import type { IssuerOptions } from './options.ts';

/** Longest time for one exchange with a provider. */
export const providerTimeoutMs = 5000;
const maxAnswerBytes = 256 * 1024;

/** From IANA's registries of special-purpose addresses. */
const isSpecial = networkMatcher([
  ...['0.0.0.0/8', '10.0.0.0/8', '100.64.0.0/10', '127.0.0.0/8', '169.254.0.0/16', '172.16.0.0/12'],
  ...['192.0.0.0/24', '192.168.0.0/16', '198.18.0.0/15', '224.0.0.0/3', '2001::/23', '2002::/16'],
]);
const isGlobalUnicast = networkMatcher(['2000::/3']);
const isLoopback = networkMatcher(['127.0.0.0/8', '::1/128']);

export function isPublicAddress(address: string): boolean {
  return (isIP(address) === 4 || isGlobalUnicast(address)) && !isSpecial(address);
}

const notPublic = 'the address is not public; such an issuer needs an [[oidc]] table in the config';

/** Checks the addresses that the connection uses, so that a name can't resolve differently after the check. */
const publicLookup: LookupFunction = (host, options, callback) => {
  lookup(host, options, (error, found, family) => {
    if (error !== null) {
      callback(error, '');
      return;
    }
    const addresses = typeof found === 'string' ? [found] : found.map(({ address }) => address);
    if (addresses.every(isPublicAddress)) callback(null, found, family);
    else callback(new Error(notPublic), '');
  });
};

/** @throws Error if the issuer's settings don't allow this URL */
export function checkReach(url: URL, reach: IssuerOptions['reach']): void {
  const host = url.hostname.replace(/^\[|\]$/g, '');
  const family = isIP(host);
  if (reach === 'public' && family !== 0 && !isPublicAddress(host)) throw new Error(notPublic);
  const isLocal = family === 0 ? host === 'localhost' : isLoopback(host);
  const allowsHttp = reach === 'any' || (reach === 'secure' && isLocal);
  if (url.protocol !== 'https:' && !(url.protocol === 'http:' && allowsHttp))
    throw new Error(`${url.origin} is not HTTPS, which only an [[oidc]] table in the config can allow`);
}

export interface Fetch {
  readonly from: Pick<IssuerOptions, 'reach' | 'caFile'>;
  readonly clock: Clock;
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
}

/** Sends one request, and reads its answer within the limits of size and time. It follows no redirect. */
export async function boundedFetch(url: URL, options: Fetch): Promise<Response> {
  const { from, clock, method = 'GET', headers } = options;
  const body = options.body === undefined ? undefined : Buffer.from(options.body);
  checkReach(url, from.reach);
  const ending = new AbortController();
  const exchange = async (): Promise<Response> => {
    const send = httpSender({
      idleMs: null,
      agent: false,
      ca: from.caFile === undefined ? undefined : await readAuthorities(from.caFile),
      lookup: from.reach === 'public' ? publicLookup : undefined,
    });
    const length = body && { 'content-length': String(body.length) };
    const answer = await send({
      ...{ origin: url, method, path: url.pathname + url.search, body, signal: ending.signal },
      // Kubernetes serves its keys only to a client that accepts their own type.
      headers: { accept: 'application/json, application/jwk-set+json', ...length, ...headers },
    });
    const bytes = await readWhole(answer, {
      bytes: maxAnswerBytes,
      error: () => new Error(`the answer of ${url.origin} has more than ${maxAnswerBytes} bytes`),
    });
    return new Response(bytes.length === 0 ? null : ownText(bytes), {
      status: answer.statusCode ?? 0,
      headers: { 'content-type': answer.headers['content-type'] ?? '' },
    });
  };
  try {
    return await withTimeout(exchange(), {
      ms: providerTimeoutMs,
      clock,
      late: () => {
        throw new Error(`${url.origin} did not answer within ${providerTimeoutMs} ms`);
      },
    });
  } finally {
    ending.abort();
  }
}
