import { isIPv6 } from 'node:net';

const networkGroups = 4;

/** Returns the IPv4 address that a socket for both protocols reports as `::ffff:192.0.2.1`. Others stay as they are. */
export function unmappedAddress(address: string | undefined): string | undefined {
  return address?.replace(/^::ffff:(?=\d+\.)/i, '');
}

/**
 * Returns what the limits for one client count by: an IPv4 address, or the first 64 bits of an IPv6 address, because a
 * single host usually has all addresses with the same 64 bits.
 */
export function clientNetwork(address: string | undefined): string {
  const lower = unmappedAddress(address)?.toLowerCase() ?? '';
  if (!isIPv6(lower)) return lower;
  const [head = '', tail] = lower.split('::');
  const before = head === '' ? [] : head.split(':');
  if (tail === undefined || before.length >= networkGroups) return before.slice(0, networkGroups).join(':');
  const after = tail === '' ? [] : tail.split(':');
  const zeros = new Array<string>(Math.max(0, 8 - before.length - after.length)).fill('0');
  return [...before, ...zeros, ...after].slice(0, networkGroups).join(':');
}
