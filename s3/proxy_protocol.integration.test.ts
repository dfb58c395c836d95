import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { proxyHeader } from '../base/testing/proxy_header.ts';
import { quietLogger } from '../base/testing/quiet_logger.ts';
import { TestAuthority } from '../transport/testing/certificates.ts';
import { serveS3, type ServerLimits, type TlsIdentity } from './server.ts';
import { aliceOwner, openHarness } from './testing/harness.ts';
import { rawHead } from './testing/raw_client.ts';

const header = proxyHeader([192, 0, 2, 7]);
const request = 'GET / HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: 198.51.100.1\r\nConnection: close\r\n\r\n';

async function serve(
  options: { protocol?: boolean; tls?: TlsIdentity; limits?: Partial<ServerLimits> } = {},
) {
  const { protocol = true, tls, limits = {} } = options;
  const clients: (string | undefined)[] = [];
  const warnings: object[] = [];
  const { app, backend } = await openHarness({
    accessLog: { note: (exchange) => void clients.push(exchange.remoteAddress) },
  });
  await backend.addBucket('b', { owner: aliceOwner });
  const logger = { ...quietLogger, warn: (fields: object) => void warnings.push(fields) };
  const proxy = { trusted: ['127.0.0.1'], protocol };
  const server = await serveS3({ app, host: '127.0.0.1', port: 0, tls, proxy, limits, logger });
  onTestFinished(() => server.close(0));
  const open = async (localAddress = '127.0.0.1'): Promise<Socket> => {
    const socket = connect({ host: '127.0.0.1', port: server.port, localAddress, noDelay: true });
    onTestFinished(() => void socket.destroy());
    await once(socket, 'connect');
    return socket;
  };
  return { server, open, clients, warnings };
}

/** Sends all parts in one packet, and returns what arrives until the server closes the connection. */
function send(socket: Duplex, ...parts: readonly (Buffer | string)[]): Promise<string> {
  socket.write(Buffer.concat(parts.map((part) => Buffer.from(part))));
  return text(socket);
}

test('the header names the client, and X-Forwarded-For is ignored with and without it', async () => {
  const { open, clients } = await serve();
  expect(await send(await open(), header, request)).toContain('HTTP/1.1 403');
  const slow = await open();
  for (const byte of header)
    await new Promise((resolve) => slow.write(Buffer.of(byte), () => setImmediate(resolve)));
  await send(slow, request);
  await send(await open(), request);
  await expect.poll(() => clients).toEqual(['192.0.2.7', '192.0.2.7', '127.0.0.1']);
});

test('a body that begins in the packet of the header arrives whole, also before a half-close', async () => {
  const { open } = await serve();
  const body = Buffer.alloc(1_000_000, 'abcdefg');
  const socket = await open();
  const head = rawHead({
    method: 'PUT',
    target: '/b/k',
    body,
    headers: { 'content-length': String(body.length) },
  });
  socket.end(Buffer.concat([header, Buffer.from(head), body]));
  expect(await text(socket)).toContain('HTTP/1.1 200');
});

test('TLS follows the header, also in the same packet', async () => {
  const { cert, key } = new TestAuthority().issue('localhost');
  const { open, clients } = await serve({ tls: { cert, key } });
  const socket = await open();
  let prefix = header;
  const tunnel = new Duplex({
    read: () => undefined,
    write(chunk: Buffer, _encoding, done) {
      socket.write(Buffer.concat([prefix, chunk]), done);
      prefix = Buffer.alloc(0);
    },
  });
  socket.on('data', (chunk) => tunnel.push(chunk)).on('end', () => tunnel.push(null));
  expect(await send(connectTls({ socket: tunnel, rejectUnauthorized: false }), request)).toContain(
    'HTTP/1.1 403',
  );
  await expect.poll(() => clients).toEqual(['192.0.2.7']);
});

test("a header of an untrusted peer, and a client's own after the proxy's, are malformed requests", async () => {
  const { open, clients } = await serve();
  expect(await send(await open('127.0.0.5'), header, request)).toContain('HTTP/1.1 400');
  expect(await send(await open(), header, proxyHeader([198, 51, 100, 1]), request)).toContain('HTTP/1.1 400');
  expect(clients).toEqual([]);
});

test.each([
  ['not complete in time', header.subarray(0, 20), 200],
  ['more than 4096 bytes', proxyHeader([192, 0, 2, 7], Buffer.alloc(5000)).subarray(0, 16), 60_000],
])('a connection is closed and logged if its header is %s', async (reason, bytes, headersTimeoutMs) => {
  const { open, warnings } = await serve({ limits: { headersTimeoutMs } });
  const socket = await open();
  // The connection is reset if the time is up before the server has read the bytes.
  socket.on('error', () => undefined);
  socket.resume().write(bytes);
  await new Promise((resolve) => socket.once('close', resolve));
  expect(socket.bytesRead).toBe(0);
  expect(warnings).toEqual([{ proxy: '127.0.0.1', reason }]);
});

test('a connection that waits for its header does not delay the stop', async () => {
  const { open, server } = await serve({ limits: { headersTimeoutMs: 600_000 } });
  const waiting = text(await open());
  // Connections are accepted in order, so the first one is open after this answer.
  await send(await open(), request);
  await server.close(600_000);
  expect(await waiting).toBe('');
});

test.each([true, false])(
  "the limit for one client doesn't apply to a proxy (protocol: %s)",
  async (protocol) => {
    const { open, warnings } = await serve({ protocol, limits: { maxConnections: 8 } });
    const hold = async (client: number): Promise<string> => {
      const socket = await open();
      const keptRequest = Buffer.from('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
      socket.write(protocol ? Buffer.concat([proxyHeader([192, 0, 2, client]), keptRequest]) : keptRequest);
      return new Promise((resolve) => {
        const refused = (): void => resolve('refused');
        socket
          .on('data', () => resolve('served'))
          .on('error', refused)
          .on('close', refused);
      });
    };
    for (let i = 0; i < 6; i++) expect(await hold(1)).toBe('served');
    expect(await hold(1)).toBe(protocol ? 'refused' : 'served');
    expect(await hold(2)).toBe('served');
    expect(warnings).toHaveLength(protocol ? 1 : 0);
  },
);
