import { connect, isIP, type Socket } from 'node:net';
import { connect as connectTls, type ConnectionOptions } from 'node:tls';
import type { Client } from 'ldapts';
import type { Clock } from '../../base/time/clock.ts';
import { readAuthorities } from '../../base/files/authorities.ts';
import { causesOf, joinMessages } from '../../base/text/error_causes.ts';
import { abortable, withTimeout } from '../../base/async/waiting.ts';
import { providerTimeoutMs } from './bounded_fetch.ts';
import type { LdapOptions } from './options.ts';

/** Runs `work` on a new connection, within one deadline for all of it, and closes the connection. */
export async function withLdapClient<T>(
  options: Pick<LdapOptions, 'url' | 'caFile' | 'startTls' | 'skipsVerification'> & { readonly clock: Clock },
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const { Client } = await import('ldapts');
  const { url, caFile, startTls, clock } = options;
  const { hostname, protocol, port } = new URL(url);
  const isLdaps = protocol === 'ldaps:';
  const host = hostname.replace(/^\[|\]$/g, '');
  const address = { host, port: Number(port) || (isLdaps ? 636 : 389) };
  const tls: ConnectionOptions = {
    host,
    ...(isIP(host) === 0 ? { servername: host } : {}),
    ...(options.skipsVerification === true && { rejectUnauthorized: false }),
    ...(caFile === undefined ? {} : { ca: await readAuthorities(caFile) }),
  };
  let socket: Socket | undefined;
  const lost = new AbortController();
  // ldapts replaces a lost connection silently, by one without StartTLS and bind. After StartTLS it may not notice the loss.
  const once =
    <S extends Socket>(open: () => S) =>
    (): S => {
      if (socket !== undefined) throw closed();
      const opened = open();
      socket = opened;
      // The error that has closed the connection, such as a wrong certificate, arrives first.
      return opened.once('close', () => setImmediate(() => lost.abort(closed())));
    };
  const client = new Client(
    isLdaps
      ? { url, createSecureConnection: once(() => connectTls({ ...tls, ...address })) }
      : { url, createConnection: once(() => connect(address)) },
  );
  const exchange = async (): Promise<T> => {
    if (startTls && !isLdaps) await client.startTLS(tls).catch(failed('StartTLS'));
    return work(client);
  };
  try {
    return await withTimeout(abortable(lost.signal, exchange), {
      ms: providerTimeoutMs,
      clock,
      late: () => {
        throw new Error(`no answer within ${providerTimeoutMs} ms`);
      },
    });
  } finally {
    socket?.destroy();
  }
}

/** Binds as the entry that looks people up, if there is one. */
export async function bindForLookup(client: Client, { lookup }: Pick<LdapOptions, 'lookup'>): Promise<void> {
  if (lookup !== undefined)
    await client.bind(lookup.dn, await lookup.password()).catch(failed('the bind as bind_dn'));
}

/** Returns a handler that adds the name of a step to its error. */
export function failed(step: string): (cause: unknown) => never {
  return (cause) => {
    throw new Error(`${step} failed`, { cause });
  };
}

/** Describes a failure in words. For most results, servers send only a code, which ldapts turns into the name of a class. */
export function ldapReason(error: unknown): string {
  return joinMessages(
    causesOf(error).map((cause) => {
      const code = / Code: (0x[\da-f]+)$/.exec(cause.message);
      if (code === null) return cause;
      const words = cause.name
        .replace(/Error$/, '')
        .replace(/(?<=[a-z])(?=[A-Z])/g, ' ')
        .toLowerCase();
      const detail = cause.message.slice(0, code.index);
      return new Error(`${words} (LDAP result ${Number(code[1])})${detail && `: ${detail}`}`);
    }),
  );
}

function closed(): Error {
  return new Error('the server has closed the connection');
}
