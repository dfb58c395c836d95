/**
 * Minimal reproductions of what `@fails-components/webtransport` 1.6.8 cannot do over HTTP/2, without the driver. If one
 * fails, the library has improved: remove the workaround, and the entry in transport/PROTOCOL.md.
 */
import { execFile } from 'node:child_process';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { promisify } from 'node:util';
import { afterEach, expect, it, vi } from 'vitest';
import { kib, mib } from '../../limits.ts';
import { capsule, capsuleType, rawConnection, rawSession } from '../../testing/capsules.ts';
import { Rig, authority, certificate, host } from '../../testing/rig.ts';
import { selectDriver } from '../select.ts';
import { loadLibrary, pinning, windows } from './library.ts';
import type { LibrarySession } from './library_types.ts';
import { webTransportPath } from './offer.ts';
import type { ClientInternals, SessionInternals } from './over_http2.ts';
import { certificateHash } from './pinned_certificate.ts';

const library = await loadLibrary();
const rig = new Rig({ driver: () => selectDriver('webtransport'), secure: true });
const pinned = pinning(certificateHash(certificate.cert));
afterEach(async () => {
  vi.useRealTimers();
  await rig.close();
});

async function next<T>(queue: ReadableStream<T>): Promise<T> {
  const reader = queue.getReader();
  const { value } = await reader.read();
  reader.releaseLock();
  return value!;
}

async function serve(tls = certificate, options = {}) {
  const server = new library.Http2Server({
    host,
    port: 0,
    secret: 'x',
    cert: tls.cert,
    privKey: tls.key,
    ...options,
  });
  const sessions = server.sessionStream(webTransportPath);
  server.startServer();
  await server.ready;
  rig.onClose(async () => server.stopServer());
  return { server, sessions, port: server.address().port };
}

function dial(port: number, options: object): LibrarySession {
  const session = new library.WebTransport(`https://${host}:${port}${webTransportPath}`, {
    forceReliable: true,
    quicConnectTimeout: 60_000,
    webTransportConnectTimeout: 60_000,
    ...options,
  });
  session.closed.catch(() => undefined);
  rig.onClose(async () => session.close());
  return session;
}

async function pair() {
  const { server, sessions, port } = await serve();
  const client = dial(port, pinned);
  await client.ready;
  return { server, client, accepted: await next(sessions) };
}

it('takes no certificate authority and no server name', async () => {
  const { port } = await serve();
  await expect(dial(port, { ca: authority.ca, servername: 'node-1.c-1.s3d' }).ready).rejects.toThrow(
    'handshake failed',
  );
  await expect(dial(port, { ...pinned, servername: 'node-2.c-1.s3d' }).ready).resolves.toBeUndefined();
});

it('refuses a pinned certificate that is valid for more than 14 days', async () => {
  const tls = authority.issue('node-1.c-1.s3d', { days: 15 });
  const { port } = await serve(tls);
  await expect(dial(port, pinning(certificateHash(tls.cert))).ready).rejects.toThrow('handshake failed');
});

it('ignores the pinned hash if the system trusts the issuer', async () => {
  const trusted = getCACertificates();
  rig.onClose(async () => setDefaultCACertificates(trusted));
  setDefaultCACertificates([authority.ca]);
  const { port } = await serve();
  await expect(dial(port, pinning(Buffer.alloc(32))).ready).resolves.toBeUndefined();
});

it('opens only 100 streams in a session, even if they are closed', async () => {
  const { client, accepted } = await pair();
  for (let count = 0; count < 100; count++) {
    const stream = await client.createBidirectionalStream();
    await stream.writable.close();
    const { readable, writable } = await next(accepted.incomingBidirectionalStreams);
    await readable.pipeTo(writable);
    expect(await next(stream.readable)).toBeUndefined();
  }
  await expect(client.createBidirectionalStream()).rejects.toThrow('No streams available');
});

it('stalls after 16 KiB with its default windows', async () => {
  const { client, accepted } = await pair();
  const { writable } = await client.createBidirectionalStream();
  void Promise.allSettled([writable.getWriter().write(Buffer.alloc(64 * kib))]);
  const { readable } = await next(accepted.incomingBidirectionalStreams);
  let received = 0;
  void Promise.allSettled([
    readable.pipeTo(new WritableStream({ write: (chunk: Uint8Array) => void (received += chunk.length) })),
  ]);
  // Each round trip would carry a window update and more data.
  for (let trip = 0; trip < 5; trip++) {
    await accepted.createBidirectionalStream();
    await next(client.incomingBidirectionalStreams);
    await client.createBidirectionalStream();
    await next(accepted.incomingBidirectionalStreams);
  }
  expect(received).toBe(16 * kib);
});

it('leaves sessions open when its server stops', async () => {
  const { server, client, accepted } = await pair();
  server.stopServer();
  await client.createBidirectionalStream();
  expect(await next(accepted.incomingBidirectionalStreams)).toHaveProperty('readable');
});

it('throws from the handler of incoming data if a stream has the wrong kind of ID', async () => {
  const { accepted } = await pair();
  const { capsParser } = (accepted as unknown as SessionInternals).objint;
  expect(() => capsParser.parseData(capsule(capsuleType.stream, [0]))).toThrow('without asking for it');
});

it('throws from its ping timer if the connection has just failed', async () => {
  vi.useFakeTimers({ toFake: ['setInterval'] });
  const { client } = await pair();
  (client as unknown as ClientInternals).sessionint.parentobj.transportInt.clientInt.destroy();
  expect(() => vi.advanceTimersByTime(1000)).toThrow('session has been destroyed');
});

it('keeps unread datagrams beyond its flow-control window', async () => {
  const { sessions, port } = await serve(certificate, windows);
  const raw = rawSession(await rawConnection(rig, port));
  const count = windows.sessionFlowControlWindowSizeLimit / mib + 1;
  for (let i = 0; i < count; i++) raw.write(capsule(capsuleType.datagram, Buffer.alloc(mib)));
  raw.write(capsule(capsuleType.stream, [1]));
  const accepted = await next(sessions);
  await next(accepted.incomingBidirectionalStreams);
  for (let i = 0; i < count; i++) expect(await next(accepted.datagrams.readable)).toHaveLength(mib);
});

it('prints to stdout if its native package is missing', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--eval',
    "import('@fails-components/webtransport')",
  ]);
  expect(stdout.includes('http3 loader:')).toBe(library.Http3Client !== library.WebTransport);
});
