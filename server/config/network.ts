/** Keys of the config for certificates of clients, proxies and bind addresses. docs/deploy/network.md explains them. */
import { isIP } from 'node:net';
import { z } from 'zod';
import { forwardedHeaders } from '../../base/http/proxy/forwarded_headers.ts';
import { isLoopback } from '../../base/http/address.ts';
import { parseNetwork } from '../../base/http/networks.ts';

export { isLoopback };

const path = z.string().min(1);

/** Files of a certificate for clients, with its chain, and of its private key. */
export interface CertificateFiles {
  readonly cert: string;
  readonly key: string;
  /** Whether S3 gives it to clients that ask for none of the certificates' names. */
  readonly isDefault?: true;
}

const tlsTable = z
  .strictObject(
    {
      cert: path.optional().describe('Certificate for clients, with its chain'),
      key: path.optional().describe('Its private key'),
      certificates: z
        .array(
          z.strictObject({
            cert: path.describe('Certificate, with its chain'),
            key: path.describe('Its private key'),
          }),
        )
        .max(64)
        .default([]),
      by_address: z
        .boolean()
        .default(false)
        .describe('S3 gives the first of them also to clients that ask for no name'),
      ca: path
        .optional()
        .describe('Their issuer, for `s3d env` and `s3d admin`. Default: those of the system'),
    },
    { error: (issue) => (issue.code === 'invalid_type' ? 'expected true, false or a table' : undefined) },
  )
  .refine(({ cert, key }) => (cert === undefined) === (key === undefined), 'expected both cert and key')
  .refine(
    ({ ca, cert, certificates }) => ca === undefined || cert !== undefined || certificates.length > 0,
    'ca is the authority of cert, which is missing',
  );

/** Schema of `tls`, which is a boolean or a table. `true` becomes an empty table, and `false` becomes null. */
export const tlsSchema = z.preprocess(
  (value = true) => (typeof value === 'boolean' ? (value ? {} : null) : value),
  tlsTable.nullable(),
);

/** The parts of a checked config that come from `tls`. */
export interface TlsSettings {
  /** Whether the S3 listener speaks TLS. */
  readonly tls: boolean;
  /** Certificates that the listeners offer to clients by server name, beside the host's own. */
  readonly public_certificates: readonly CertificateFiles[];
  /** File with their authority. Undefined if the system trusts it. */
  readonly public_ca: string | undefined;
}

/** Converts the `tls` of a file. `absolute` resolves a path. */
export function tlsSettings(
  table: z.output<typeof tlsSchema>,
  absolute: (path: string) => string,
): TlsSettings {
  const { cert, key, ca, certificates = [] } = table ?? {};
  const pairs = [...(cert === undefined || key === undefined ? [] : [{ cert, key }]), ...certificates];
  return {
    tls: table !== null,
    public_certificates: pairs.map((pair, at) => ({
      cert: absolute(pair.cert),
      key: absolute(pair.key),
      ...(at === 0 && table?.by_address === true && { isDefault: true }),
    })),
    public_ca: ca === undefined ? undefined : absolute(ca),
  };
}

const network = z
  .string()
  .refine(
    (text) => parseNetwork(text) !== undefined,
    'expected an IP address or a network such as "10.0.0.0/24"',
  )
  .refine(
    (text) => parseNetwork(text)?.prefix !== 0,
    'this would let every client choose its address; name the networks of the proxies',
  );

/** Schema of `[proxy]`. */
export const proxySchema = z
  .strictObject({
    trusted: z.array(network).max(256).default([]).describe('Addresses or networks of the proxies'),
    protocol: z.boolean().default(false).describe('They use version 2 of the PROXY protocol, not headers'),
    headers: z.array(z.enum(forwardedHeaders)).optional().describe('Headers that they set. Default: all'),
    s3_url: z
      .string()
      .refine(isOrigin, 'expected a URL without a path, such as "https://s3.example.com"')
      .optional()
      .describe('Address of S3 in the share links of the console'),
  })
  .refine(
    ({ trusted, protocol, headers }) => trusted.length > 0 || (!protocol && headers === undefined),
    'protocol and headers need the addresses of the proxies in trusted',
  )
  .refine(
    ({ protocol, headers }) => !protocol || headers === undefined,
    'with protocol = true no headers are read; leave headers out',
  )
  .prefault({});

function isOrigin(text: string): boolean {
  const url = URL.parse(text);
  return url !== null && /^https?:$/.test(url.protocol) && url.href === `${url.origin}/`;
}

export const bindSchema = z
  .string()
  .refine(
    (text) => isIP(text) !== 0,
    'expected an IP address without port or brackets, such as "0.0.0.0" or "::"',
  )
  .optional()
  .describe('IP address to listen on. Default: `host`');

interface Listener {
  readonly host: string;
  readonly bind?: string | undefined;
}

/** Returns the host or bind address of a listener by which other machines may reach it, if there is one. */
export function exposedAddress({ host, bind = host }: Listener): string | undefined {
  return [bind, host].find((address) => !isLoopback(address));
}

/**
 * Applies the flag `-bind` to a shard node or database. One whose host is loopback stays there: only this machine can
 * use it, so another address would expose it for nothing.
 */
export function withBindFlag<T extends Listener>(entry: T, bind: string | undefined): T {
  return bind === undefined || isLoopback(entry.host) ? entry : { ...entry, bind };
}
