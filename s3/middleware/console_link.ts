import type { IncomingMessage } from 'node:http';
import { isLoopback } from '../../base/http/address.ts';
import { isBrowserVisit } from '../../base/http/browser_visit.ts';
import { unmappedAddress } from '../../base/http/client_network.ts';
import { requestClient, socketClient } from '../../base/http/request_client.ts';
import type { Exchange, S3Env } from '../exchange.ts';
import { emptyReply, type Reply } from '../http/reply.ts';

/** The listener that serves the console, on the same address as S3. */
export interface ConsolePlace {
  readonly scheme: 'http' | 'https';
  /** `host` of the config. */
  readonly host: string;
  readonly port: number;
  /** Its names behind a proxy or a mapped port, as HOST or HOST:PORT. */
  readonly hosts: readonly string[];
}

const proxyHeaders = ['forwarded', 'via', 'x-forwarded-for', 'x-forwarded-host', 'x-forwarded-proto'];
/** The answer depends on the request's headers, so no cache may give it to an S3 client. */
const uncached = { 'cache-control': 'no-store' };

/** Returns the answer that leads a browser to the console, or undefined if the request is one for S3. */
export function leadToConsole(
  { resource }: Exchange,
  { incoming, target, translated }: S3Env['Bindings'],
  place: ConsolePlace | undefined,
): Reply | undefined {
  if (resource?.level !== 'service' || place === undefined || translated !== undefined) return undefined;
  if (incoming === undefined || !isBrowserVisit(incoming, target)) return undefined;
  const origin = consoleOrigin(incoming, place);
  if (origin !== undefined) return emptyReply(302, { ...uncached, location: `${origin}/console/` });
  return {
    status: 403,
    headers: { ...uncached, 'content-type': 'text/plain' },
    body: `This is the S3 address of s3d. The console is at /console/ on port ${place.port} of the server itself.\n`,
  };
}

/**
 * Returns where this browser reaches the console, if that is known. The host is a configured one, or the one that the
 * browser has just used, so no link can send somebody to a stranger.
 */
function consoleOrigin(request: IncomingMessage, place: ConsolePlace): string | undefined {
  const { scheme } = requestClient(request);
  const asked = parseHost(request.headers.host ?? '');
  if (asked === undefined) return undefined;
  const { localAddress, localPort } = request.socket;
  const isLocalName =
    isLoopback(asked.name) || ['[::1]', '0.0.0.0', '[::]', place.host.toLowerCase()].includes(asked.name);
  const isDirect =
    !isForwarded(request) &&
    Number(asked.port ?? (scheme === 'https' ? 443 : 80)) === localPort &&
    // Another name reaches loopback through a proxy or a tunnel, which need not lead to the console's port.
    (isLocalName || !isLoopback(unmappedAddress(localAddress) ?? ''));
  if (isDirect) return `${place.scheme}://${asked.name}:${place.port}`;
  const hosts = place.hosts.filter((host) => parseHost(host) !== undefined);
  const named = hosts.find((host) => parseHost(host)?.name === asked.name) ?? hosts[0];
  return named === undefined ? undefined : `${scheme === 'https' ? scheme : place.scheme}://${named}`;
}

function isForwarded(request: IncomingMessage): boolean {
  return (
    proxyHeaders.some((name) => name in request.headers) ||
    requestClient(request).address !== socketClient(request.socket).address
  );
}

/** Accepts only a DNS name or an IP address, with an optional port. */
function parseHost(host: string): { readonly name: string; readonly port: string | undefined } | undefined {
  const [, name, port] =
    /^([\w.-]{1,253}|\[[\da-f:.]{2,45}\])(?::(\d{1,5}))?$/.exec(host.toLowerCase()) ?? [];
  return name === undefined ? undefined : { name, port };
}
