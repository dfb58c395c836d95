/** Closing doesn't depend on the other side, which may be frozen or cut off. */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { listenOn } from '../../base/http/listen.ts';
import type { ByteStream } from '../driver.ts';
import { mib } from '../limits.ts';
import { authority, certificate, clusterId, host } from '../testing/rig.ts';
import { http2Driver, openHttp2Session } from './http2.ts';
import { http3Driver } from './http3.ts';

/** More than the kernel's buffers take, and less than the window of a stream. */
const flood = Buffer.alloc(15 * mib);

describe.each([http2Driver, http3Driver])('HTTP/2 with a listener of $name', (driver) => {
  /** The proxy passes bytes on, but never the end of a connection. */
  async function listenBehindProxy() {
    const accepted = Promise.withResolvers<ByteStream>();
    const listener = await driver.listen({ host, port: 0, tls: certificate }, accepted.resolve);
    const toListener = connect({ host, port: listener.port, allowHalfOpen: true });
    const sockets: Socket[] = [toListener.on('error', () => undefined)];
    const proxy = createServer((toClient) => {
      sockets.push(toClient.on('error', () => undefined));
      toClient.pipe(toListener, { end: false }).pipe(toClient, { end: false });
    });
    onTestFinished(() => {
      for (const socket of sockets) socket.destroy();
      proxy.close();
    });
    const address = {
      host,
      port: await listenOn(proxy, { host, port: 0 }),
      servername: `node-1.${clusterId}.s3d`,
      tls: { ca: authority.ca },
      timeoutMs: 60_000,
    };
    return { listener, address, accepted: accepted.promise, sockets, toListener };
  }

  it('frees the socket of a client that sent GOAWAY and then froze', async () => {
    const { listener, address, toListener } = await listenBehindProxy();
    const session = await openHttp2Session(address);
    await once(session, 'localSettings');
    toListener.unpipe().resume();
    session.goaway();
    await once(toListener, 'end');
    // The grace period never ends, so the listener closes only if the socket is free already.
    vi.useFakeTimers({ toFake: ['setTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    await expect(listener.close()).resolves.toBeUndefined();
  });

  it('closes on both sides while neither can send its last bytes', async () => {
    const { listener, address, accepted, sockets } = await listenBehindProxy();
    const connection = await http2Driver.connect(address);
    const streams = [await connection.openStream(), await accepted];
    for (const socket of sockets) socket.unpipe().pause();
    for (const stream of streams) stream.write(flood);
    await expect.poll(() => sockets.every(({ readableLength }) => readableLength > 1024)).toBe(true);
    await expect(Promise.all([connection.close(), listener.close()])).resolves.toBeDefined();
  });
});
