import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo, Socket } from 'node:net';
import { createServer } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { native } from '../../base/runtime/native.ts';
import { transportContract } from '../../tests/contract/transport.ts';
import type { Driver } from '../driver.ts';
import { FrameParser } from '../frame.ts';
import { mib } from '../limits.ts';
import { list } from '../testing/bodies.ts';
import { authority, certificate, echo, host, Rig, sink } from '../testing/rig.ts';
import type { Handler } from '../transport.ts';
import { listenHttp2, tlsDriver } from './http2.ts';

transportContract('tls', { driver: () => tlsDriver, secure: true });

describe('tls', () => {
  const rig = new Rig({ driver: () => tlsDriver, secure: true });
  afterEach(() => rig.close());

  function target(server: { address(): unknown }) {
    const { port } = server.address() as AddressInfo;
    return { host, port, servername: 'node-1.c-1.s3d', tls: { ca: authority.ca }, timeoutMs: 60_000 };
  }

  async function callVia(port: number): Promise<string | undefined> {
    const peer = rig.dial(port);
    await peer.call('echo', {}, { deadlineMs: 60_000 });
    return peer.via;
  }

  it.each([
    ['tls', 'tls'],
    ['http2', 'tls'],
    ['http3', 'tls'],
    ['webtransport', 'http2'],
  ] as const)('reaches a listener of %s over %s', async (driver, via) => {
    expect(await callVia((await rig.serve({ echo }, { driver })).port)).toBe(via);
  });

  it.runIf(native)('keeps bodies apart although all its sockets read into the same memory', async () => {
    const copies = vi.spyOn(FrameParser.prototype, 'copies');
    onTestFinished(() => copies.mockRestore());
    const mirror: Handler = async ({ body }) => ({ body });
    const { port } = await rig.serve({ mirror, sink });
    const peers = [rig.dial(port), rig.dial(port)];
    // A socket changes over some time after its first full record.
    await expect
      .poll(async () => {
        for (const peer of peers)
          await peer.call('sink', { body: list([Buffer.alloc(mib)]) }, { lane: 'bulk', deadlineMs: 60_000 });
        return copies.mock.calls.length;
      })
      .toBeGreaterThan(0);
    const sizes = [1, 16_372, 16_384, 32_767, 32_768, 65_537, mib - 1, 3 * mib + 5];
    await Promise.all(
      peers.flatMap((peer) =>
        sizes.map(async (sizeBytes) => {
          const sent = Array.from({ length: 3 }, () => randomBytes(sizeBytes));
          const { body } = await peer.call(
            'mirror',
            { body: list(sent) },
            { lane: 'bulk', deadlineMs: 60_000 },
          );
          // The parts are kept as they came, so one that the next read overwrites shows.
          expect(Buffer.concat(await Array.fromAsync(body)).equals(Buffer.concat(sent))).toBe(true);
        }),
      ),
    );
    expect(new Set(copies.mock.results.map(({ value }) => value as unknown))).toEqual(new Set([true, false]));
  });

  it('reaches a listener of an earlier release over HTTP/2', async () => {
    const driver: Driver = {
      ...tlsDriver,
      listen: async (options, accept) => {
        const { server, ...rest } = await listenHttp2({ ...options, serverOptions: certificate }, accept);
        server.removeAllListeners('unknownProtocol');
        return { ...rest, reload: () => Promise.resolve() };
      },
    };
    expect(await callVia((await rig.serve({ echo }, { driver })).port)).toBe('http2');
  });

  it.each([
    ['before TLS', () => createServer()],
    ['after TLS', () => createTlsServer(certificate)],
  ])('gives up on a server that is silent %s, without a second attempt', async (_, create) => {
    const sockets: Socket[] = [];
    const server = create().on('connection', (socket: Socket) => sockets.push(socket));
    await once(server.listen(0, host), 'listening');
    rig.onClose(async () => {
      for (const socket of sockets) socket.destroy();
      await server[Symbol.asyncDispose]();
    });
    await expect(tlsDriver.connect({ ...target(server), timeoutMs: 500 })).rejects.toThrow(
      'TLS: no connection in',
    );
    expect(sockets.length).toBeLessThan(2);
  });

  it("doesn't take a reset for the sign of an earlier release", async () => {
    const server = createServer((socket) => socket.once('data', () => socket.resetAndDestroy()));
    await once(server.listen(0, host), 'listening');
    rig.onClose(() => server[Symbol.asyncDispose]());
    await expect(tlsDriver.connect(target(server))).rejects.toThrow(/^TLS: /);
  });

  it('asks for more only when it has sent what it had', async () => {
    const listener = await tlsDriver.listen({ host, port: 0, tls: certificate }, (stream) =>
      stream.start({ onData: () => undefined, onDrain: () => undefined, onClose: () => undefined }),
    );
    rig.onClose(() => listener.close());
    const connection = await tlsDriver.connect(target({ address: () => listener }));
    rig.onClose(() => connection.close());
    const stream = await connection.openStream();
    const written = vi.spyOn(Reflect.get(stream, 'socket') as Socket, 'write');
    const slices = await new Promise((resolve, reject) => {
      stream.start({ onData: reject, onDrain: () => resolve(written.mock.calls.length), onClose: reject });
      expect(stream.write(Buffer.alloc(4 * mib))).toBe(false);
    });
    expect(slices).toBe(16);
  });

  it('returns the blocks that it has sent to the pool', async () => {
    const peer = await rig.pair({ sink });
    const block = bufferPool.lend(bufferPool.take(mib).fill(1));
    await peer.call('sink', { body: list([block]) }, { deadlineMs: 60_000, lane: 'bulk' });
    await expect.poll(() => block.length).toBe(0);
  });

  it.each(['tls', 'http2'] as const)('passes a large body on in few chunks over %s', async (driver) => {
    const chunks: Uint8Array[] = [];
    const keep: Handler = async (call) => {
      for await (const chunk of call.body) chunks.push(chunk);
      return {};
    };
    const peer = rig.dial((await rig.serve({ keep })).port, { driver });
    await peer.connected(60_000);
    // On a busy machine, frames would count as slow.
    using _ = vi.spyOn(performance, 'now').mockReturnValue(performance.now());
    const bytes = randomBytes(4 * mib);
    await peer.call('keep', { body: list([bytes]) }, { deadlineMs: 60_000, lane: 'bulk' });
    expect(Buffer.concat(chunks).equals(bytes)).toBe(true);
    expect(chunks.length).toBeLessThanOrEqual(12);
  });
});
