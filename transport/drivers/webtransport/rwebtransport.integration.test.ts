/** Tests WebTransport over real HTTP/3. `../webtransport.integration.test.ts` runs the contract on it. */
import { execFile } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';
import { afterEach, expect, it, vi } from 'vitest';
import type { Driver } from '../../driver.ts';
import type { DialedPeer } from '../../peer.ts';
import { authority, certificate, echo, host, RecordingLogger, Rig } from '../../testing/rig.ts';
import * as privateTemp from '../private_temp.ts';
import { loadWebTransportDriver } from './driver.ts';
import { loadLibrary, pinning } from './library.ts';
import { webTransportPath } from './offer.ts';
import { PinnedCertificate } from './pinned_certificate.ts';
import { loadRwebtransport } from './rwebtransport.ts';

const library = { ...(await loadLibrary()), ...(await loadRwebtransport()) };
const driver = await loadWebTransportDriver({ library });
/** It has so much time that a busy machine causes no fallback. */
const patient: Driver = {
  ...driver,
  connect: (options) => driver.connect({ ...options, timeoutMs: 60_000 }),
};
const rig = new Rig({ driver: () => patient, secure: true });
const pinned = new PinnedCertificate(Date.now());
afterEach(async () => {
  await rig.close();
  vi.restoreAllMocks();
});

async function callVia(peer: DialedPeer): Promise<string | undefined> {
  await peer.call('echo', {}, { deadlineMs: 60_000 });
  return peer.via;
}

async function openServer(port = 0) {
  const server = new library.Http3Server({ host, port, cert: pinned.cert, privKey: pinned.key });
  rig.onClose(async () => server.stopServer());
  await server.ready;
  return server;
}

function dial(port: number, { hash = pinned.hash, path = webTransportPath } = {}) {
  const client = new library.Http3Client(`https://${host}:${port}${path}`, {
    ...pinning(hash),
    quicConnectTimeout: 60_000,
  });
  rig.onClose(async () => client.close());
  return client;
}

it.each([host, '::1'])('uses HTTP/3 after a plain install, at %s', async (address) => {
  const { port } = await rig.serve({ echo }, { host: address, driver: 'webtransport' });
  expect(await callVia(rig.dial(port, { host: address }))).toBe('webtransport/http3');
});

it('refuses a certificate without the pinned hash', async () => {
  const { port } = (await openServer()).address();
  await expect(dial(port, { hash: Buffer.alloc(32) }).ready).rejects.toThrow();
  await dial(port).ready;
});

it('closes sessions for other paths', async () => {
  const server = await openServer();
  const accepted = server.sessionStream(webTransportPath)[Symbol.asyncIterator]().next();
  await dial(server.address().port, { path: '/other' }).closed;
  dial(server.address().port);
  expect((await accepted).value).toMatchObject({ path: webTransportPath, peerAddress: host });
});

it('ends only the session when one fails', async () => {
  const server = await openServer();
  dial(server.address().port);
  const { value } = await server.sessionStream(webTransportPath)[Symbol.asyncIterator]().next();
  // A real timeout takes 30 seconds.
  (server as unknown as { onEvent(event: object): void }).onEvent({
    type: 'error',
    session: 1,
    message: 'connection timed out',
  });
  expect(await value?.closed).toMatchObject({ reason: 'connection timed out' });
});

it('leaves no key in a file, also if the port is taken', async () => {
  const folders = vi.spyOn(privateTemp, 'makePrivateFolder');
  const { port } = (await openServer()).address();
  await expect(openServer(port)).rejects.toThrow('bind failed');
  expect(folders.mock.results.map(({ value }) => existsSync(String(value)))).toEqual([false, false]);
});

it('lets a process end whose peer never answers', async () => {
  const hole = createSocket('udp4');
  await once(hole.bind(0, host), 'listening');
  rig.onClose(() => hole[Symbol.asyncDispose]());
  const script = `const { Http3Client } = await (await import(process.argv[1])).loadRwebtransport();
    const client = new Http3Client(process.argv[2], { quicConnectTimeout: 100 });
    process.once('exit', () => console.log('ended'));
    client.ready.catch(() => console.log('waited for the timeout'));`;
  const args = [import.meta.resolve('./rwebtransport.ts'), `https://${host}:${hole.address().port}/`];
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--input-type=module',
    '-e',
    script,
    ...args,
  ]);
  expect(stdout).toBe('ended\n');
});

it('uses HTTP/2 while UDP is blocked, and HTTP/3 afterwards', async () => {
  let isBlocked = true;
  const hole = createSocket('udp4');
  await once(hole.bind(0, host), 'listening');
  rig.onClose(() => hole[Symbol.asyncDispose]());
  class Http3Client extends library.Http3Client {
    constructor(...[url, options]: ConstructorParameters<typeof library.Http3Client>) {
      super(isBlocked ? url.replace(/:\d+/, `:${hole.address().port}`) : url, options);
    }
  }
  const blocked = await loadWebTransportDriver({ library: { ...library, Http3Client } });
  const { port } = await rig.serve({ echo });
  const peer = rig.dial(port, { driver: blocked, upgradeMs: 10 });
  await peer.connected(60_000);
  expect(await callVia(peer)).toBe('webtransport/http2');
  isBlocked = false;
  await expect.poll(() => peer.via, { timeout: 60_000 }).toBe('webtransport/http3');
  expect(await callVia(peer)).toBe('webtransport/http3');
});

it('replaces a silent session by one over HTTP/2', async () => {
  const listener = await driver.listen({ host, port: 0, tls: certificate }, (stream) => stream.destroy());
  rig.onClose(() => listener.close());
  const target = { host, port: listener.port, servername: 'node-1.c-1.s3d', tls: { ca: authority.ca } };
  const connection = await driver.other!('webtransport/http3')!.connect({ ...target, timeoutMs: 60_000 });
  rig.onClose(() => connection.close());
  expect(connection.via).toBe('webtransport/http2');
});

it('uses HTTP/2 with a process that has no engine, and says so once', async () => {
  const without = await loadWebTransportDriver({ library: { ...library, http3Problem: 'turned off' } });
  const { port } = await rig.serve({ echo }, { driver: without });
  const logger = new RecordingLogger();
  const peer = rig.dial(port, { logger, upgradeMs: 10 });
  await expect.poll(() => logger.warnings, { timeout: 60_000 }).toHaveLength(1);
  expect(await callVia(peer)).toBe('webtransport/http2');
});
