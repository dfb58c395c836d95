import type { HostPort } from '../../base/http/address.ts';
import { PostgresSetupError } from './failures.ts';

const sslModes = ['disable', 'require', 'verify-ca', 'verify-full'] as const;
const parameters = ['sslmode', 'sslrootcert', 'sslcert', 'sslkey'];
const form = 'postgres://USER@HOST:PORT,HOST:PORT/DATABASE?sslmode=verify-full';

export interface PostgresUrl {
  readonly hosts: readonly HostPort[];
  readonly user: string;
  readonly password: string | undefined;
  readonly database: string;
  readonly sslMode: (typeof sslModes)[number];
  /** Paths of the trusted CA, and of the client's certificate and key. */
  readonly files: Readonly<Record<'ca' | 'cert' | 'key', string | undefined>>;
}

/**
 * Parses a URL as libpq writes it. The client library can't, because it allows only one host. Without `sslmode`, only
 * loopback addresses are reached without verified TLS.
 * @throws PostgresSetupError, which repeats no part of the URL, because any part might be a misplaced password
 */
export function parsePostgresUrl(text: string): PostgresUrl {
  const match = /^postgres(?:ql)?:\/\/([^:@/]+)(?::([^@/]*))?@([^@/?]+)\/([^/?@]+)(?:\?(.*))?$/.exec(text);
  if (match === null) refuse(`expected ${form}, with special characters percent-encoded`);
  const [, user = '', password, addresses = '', database = '', query] = match;
  const hosts = addresses.split(',').map(parseHost);
  const given = new Map(new URLSearchParams(query));
  if ([...given.keys()].some((name) => !parameters.includes(name)))
    refuse(`the only parameters are ${parameters.join(', ')}`);
  const isLocal = hosts.every(({ host }) => /^(?:localhost|::1|127(?:\.\d+){3})$/.test(host));
  const wished = given.get('sslmode') ?? (isLocal && given.size === 0 ? 'disable' : 'verify-full');
  const sslMode =
    sslModes.find((mode) => mode === wished) ?? refuse(`sslmode must be one of ${sslModes.join(', ')}`);
  if (given.has('sslcert') !== given.has('sslkey')) refuse('sslcert and sslkey must be given together');
  if (sslMode === 'verify-ca' && !given.has('sslrootcert')) refuse('sslmode=verify-ca needs sslrootcert');
  return {
    hosts,
    user: decode(user),
    password: password === undefined ? undefined : decode(password),
    database: decode(database),
    sslMode,
    files: { ca: given.get('sslrootcert'), cert: given.get('sslcert'), key: given.get('sslkey') },
  };
}

function parseHost(address: string, at: number): HostPort {
  const [, name, ipv6, digits = '5432'] =
    /^(?:([\w.-]+)|\[([\da-f:.]+)\])(?::(\d{1,5}))?$/i.exec(address) ?? [];
  const host = name ?? ipv6;
  const port = Number(digits);
  if (host === undefined || port < 1 || port > 65_535)
    refuse(`host number ${at + 1} is not HOST or HOST:PORT`);
  return { host, port };
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return refuse('a percent sign must be written as %25');
  }
}

function refuse(reason: string): never {
  throw new PostgresSetupError(reason);
}
