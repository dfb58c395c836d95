import { createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { getSystemErrorName } from 'node:util';
import { formatAddress } from '../base/http/address.ts';
import { messageOf } from './errors.ts';
import { resolveHost, type Resolve } from './resolve.ts';

/** Address to listen on. */
export interface ListenPlace {
  /** DNS name or IP address of this machine. */
  readonly host: string;
  /** IP address to listen on instead. `host` is then not looked up, but stays the address that peers connect to. */
  readonly bind?: string | undefined;
  readonly port: number;
  /** DNS resolver. Default: the system's. */
  readonly resolve?: Resolve | undefined;
  /** Time limit for resolving the name. Default 15 s. */
  readonly resolveMs?: number | undefined;
}

/** Thrown when it is not possible to listen on an address. */
export class ListenError extends Error {
  override readonly name = 'ListenError';
  readonly host: string;
  readonly port: number;
  /** Error code of the system, such as `EADDRINUSE`, or of the resolver, such as `ENOTFOUND`. */
  readonly code: string;

  constructor(place: ListenPlace, code: string, cause: unknown) {
    const { bind: host = place.host, port } = place;
    super(`can't listen on ${formatAddress({ host, port })}: ${reasons[code] ?? messageOf(cause)} (${code})`);
    this.host = host;
    this.port = port;
    this.code = code;
  }
}

const reasons: Readonly<Record<string, string>> = {
  EADDRINUSE: 'the port is in use by another process',
  EADDRNOTAVAIL: 'this machine has no such address',
  EACCES: 'this user may not use the port',
  ENOTFOUND: 'the name has no address',
  EAI_AGAIN: 'no name server answers',
  ETIMEDOUT: 'no name server answers',
};

/**
 * Default time limit for resolving a host name. It is long, because the name of a container may become resolvable only
 * some time after the container has started.
 */
const defaultResolveMs = 15_000;
const resolvePauseMs = 250;
const otherFamily: ReadonlySet<string> = new Set(['EADDRNOTAVAIL', 'EAFNOSUPPORT']);

/**
 * Listens on the first of a host's addresses that belongs to this machine. A name such as `localhost` may have an IPv6
 * address even if only IPv4 is configured.
 * @throws ListenError
 */
export async function listenAny<T>(place: ListenPlace, listen: (address: string) => Promise<T>): Promise<T> {
  const addresses = place.bind === undefined ? await resolvePatiently(place) : [place.bind];
  for (const [i, address] of addresses.entries()) {
    try {
      return await listen(address);
    } catch (error) {
      const code = codeOf(error);
      if (code === undefined) throw error;
      if (!otherFamily.has(code) || i === addresses.length - 1) throw new ListenError(place, code, error);
    }
  }
  throw new Error(`${place.host} has no address`);
}

/**
 * Checks that a TCP port is free by binding it for a moment.
 * @throws the system's error if that fails
 */
export function requireFreePort(port: number, address: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const probe = createServer();
    probe.once('error', reject);
    probe.listen({ port, host: address, exclusive: true }, () => probe.close(() => resolve()));
  });
}

async function resolvePatiently(place: ListenPlace): Promise<readonly string[]> {
  const { host, resolve, resolveMs = defaultResolveMs } = place;
  const deadlineMs = performance.now() + resolveMs;
  for (;;) {
    try {
      const timeoutMs = Math.max(1, deadlineMs - performance.now());
      return await resolveHost(host, { resolve, timeoutMs });
    } catch (error) {
      if (performance.now() + resolvePauseMs >= deadlineMs) {
        throw new ListenError(place, codeOf(error) ?? 'ENOTFOUND', error);
      }
    }
    await sleep(resolvePauseMs);
  }
}

/** Returns the system's error code. Errors of the HTTP/3 library contain only its number, in the message. */
function codeOf(error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined;
  const number = /errno=(\d+)/.exec(error.message)?.[1];
  if (number !== undefined) return getSystemErrorName(-Number(number));
  return 'code' in error && typeof error.code === 'string' && /^E(?!RR_)[A-Z_]+$/.test(error.code)
    ? error.code
    : undefined;
}
