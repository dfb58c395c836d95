import type { IncomingMessage } from 'node:http';
import { requestClient, socketClient, type RequestClient } from '../request_client.ts';
import { addressOfHop, maxHops } from './forwarded_headers.ts';

/**
 * Returns the addresses for which a request claims to be forwarded, in `X-Forwarded-For`, `X-Real-IP` and `Forwarded`.
 * Anybody can write these headers, so use them only to refuse. An entry that is no address is undefined. The list is
 * empty if a trusted proxy has named the client.
 */
export function claimedAddresses(request: IncomingMessage): (string | undefined)[] {
  const claimed = addressesInHeaders(request.headers);
  if (claimed.length === 0) return claimed;
  return requestClient(request).address === socketClient(request.socket).address ? claimed : [];
}

/** Returns the client of a request for a decision about access. */
export function claimingClient(request: IncomingMessage): RequestClient {
  return { ...requestClient(request), claimedAddresses: claimedAddresses(request) };
}

/** Returns the distinct addresses in the three headers, as `claimedAddresses` does. */
export function addressesInHeaders(headers: IncomingMessage['headers']): (string | undefined)[] {
  const { 'x-forwarded-for': chain = '', 'x-real-ip': real = '', forwarded = '' } = headers;
  if (chain === '' && real === '' && forwarded === '') return [];
  const lists = [
    String(chain).split(','),
    String(real).split(','),
    [...forwarded.matchAll(/for="?([^\s";,]*)/gi)].map(([, hop = '']) => hop),
  ];
  const hops = lists.flatMap((list) => {
    // A proxy appends the real address, so a long list keeps its end. MinIO reads the first entry.
    const kept = list.length > maxHops ? [list[0] ?? '', 'unknown', ...list.slice(-maxHops)] : list;
    return list.length === 1 && list[0] === '' ? [] : kept;
  });
  return [...new Set(hops.map((hop) => addressOfHop(hop.trim())))];
}
