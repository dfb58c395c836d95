import { BlockList, isIP, SocketAddress } from 'node:net';
import { unmappedAddress } from './client_network.ts';

interface Network {
  readonly address: string;
  readonly prefix: number;
  readonly family: 'ipv4' | 'ipv6';
}

/** Parses a network in CIDR notation, or a single address. Returns undefined for anything else. */
export function parseNetwork(text: string): Network | undefined {
  const [, address = '', bits] = /^([^/%]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const version = isIP(address);
  const maxPrefix = version === 4 ? 32 : 128;
  const prefix = bits === undefined ? maxPrefix : Number(bits);
  if (version === 0 || prefix > maxPrefix) return undefined;
  return { address, prefix, family: version === 4 ? 'ipv4' : 'ipv6' };
}

/**
 * Returns a function that tells whether an IP address is in one of the networks.
 * @throws RangeError for a text that is no network
 */
export function networkMatcher(networks: readonly string[]): (address: string | undefined) => boolean {
  const list = new BlockList();
  for (const text of networks) {
    const network = parseNetwork(text);
    if (network === undefined) throw new RangeError(`networks: expected CIDR notation, but got '${text}'`);
    list.addSubnet(network.address, network.prefix, network.family);
  }
  return (address) => address !== undefined && list.check(address, address.includes(':') ? 'ipv6' : 'ipv4');
}

/**
 * Returns an IP address in the spelling that sockets report, so that one client has one name in logs and limits.
 * Undefined if the text is no address.
 */
export function canonicalAddress(text: string): string | undefined {
  const version = text.includes('%') ? 0 : isIP(text);
  if (version === 0) return undefined;
  return version === 4 ? text : unmappedAddress(new SocketAddress({ address: text, family: 'ipv6' }).address);
}
