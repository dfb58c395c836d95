/** An address as operators write it: a DNS name or an IP address, and a port. */
export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** Returns the host in the form for URLs, `Host` headers and HOST:PORT: an IPv6 address is put in brackets. */
export function urlHost(host: string): string {
  return host.includes(':') ? `[${host}]` : host;
}

/** Returns HOST:PORT. */
export function formatAddress({ host, port }: HostPort): string {
  return `${urlHost(host)}:${port}`;
}

/**
 * Parses HOST:PORT. Returns undefined for anything else. The brackets of an IPv6 address are optional: the port is what
 * follows the last colon.
 */
export function parseAddress(text: string): HostPort | undefined {
  const match = /^(?:\[([^[\]]+)\]|([^[\]]+)):(\d{1,5})$/.exec(text);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  return host === undefined || port < 1 || port > 65_535 ? undefined : { host, port };
}

/** Replaces a wildcard address by the loopback address, because clients can't verify a certificate for a wildcard. */
export function loopbackOf(host: string): string {
  if (host === '0.0.0.0') return '127.0.0.1';
  return host === '::' ? '::1' : host;
}

/** Address to which an HTTP server is bound, and whether it uses TLS. */
export interface Listener extends HostPort {
  readonly isSecure: boolean;
}

/** Returns a URL that works on this machine, also for a listener on all addresses. */
export function linkTo({ isSecure, host, port }: Listener): string {
  return `${isSecure ? 'https' : 'http'}://${formatAddress({ host: loopbackOf(host), port })}`;
}

/** Returns the port of an HTTP or HTTPS URL, also if it is the scheme's default, which `URL` leaves out. */
export function portOfUrl({ protocol, port }: URL): number {
  return Number(port || (protocol === 'https:' ? 443 : 80));
}

/** Returns whether the address is 127.0.0.0/8, ::1 or localhost. */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^127(\.\d{1,3}){3}$/.test(host);
}
