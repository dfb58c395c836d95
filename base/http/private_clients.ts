/** Tells clients of private networks from those that may be anybody. What is unknown counts as public. */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { unmappedAddress } from './client_network.ts';
import { networkMatcher } from './networks.ts';
import { addressesInHeaders } from './proxy/claimed_addresses.ts';
import { requestClient, socketClient } from './request_client.ts';

/** Networks that the Internet doesn't route. VPNs and Kubernetes use 100.64.0.0/10. */
const isInPrivateNetwork = networkMatcher([
  ...['127.0.0.0/8', '10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '169.254.0.0/16', '100.64.0.0/10'],
  ...['::1', 'fc00::/7', 'fe80::/10'],
]);

/** Headers in which CDNs and ingress controllers name the client, beside the usual three. */
const vendorHeaders = [
  ...['cf-connecting-ip', 'true-client-ip', 'fastly-client-ip', 'fly-client-ip', 'x-azure-clientip'],
  ...['x-client-ip', 'x-cluster-client-ip', 'x-envoy-external-address', 'x-original-forwarded-for'],
];
/** Headers that show a proxy, even if it doesn't name the client. */
const proxyHeader = /^(?:forwarded|via|x-real-ip|x-forwarded-.*)$/;

export function isPrivateAddress(address: string | undefined): boolean {
  return isInPrivateNetwork(unmappedAddress(address?.split('%')[0]));
}

/** Returns whether the peer is private, and so is each address for which the request claims to be forwarded. */
export function isPrivateRequest(request: IncomingMessage): boolean {
  const addresses = [socketClient(request.socket).address, requestClient(request).address];
  return arePrivate(addresses, request.headers);
}

/** Returns whether the addresses are private, and so is each one that the headers claim. */
export function arePrivate(
  addresses: readonly (string | undefined)[],
  headers: IncomingHttpHeaders,
): boolean {
  const claimed = [
    ...addressesInHeaders(headers),
    ...vendorHeaders.flatMap((name) => addressesInHeaders({ 'x-forwarded-for': headers[name] })),
  ];
  if (claimed.length === 0 && Object.keys(headers).some((name) => proxyHeader.test(name))) return false;
  const all = new Set([...addresses, ...claimed]);
  return all.values().every(isPrivateAddress);
}
