import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import type { Driver } from '../driver.ts';
import { TransportError } from '../errors.ts';
import { mib } from '../limits.ts';
import { collect, list, Turns, until } from '../testing/bodies.ts';
import { useEndlessHeadStart } from '../testing/head_start.ts';
import { RecordingLogger, Rig, echo } from '../testing/rig.ts';
import { autoDriver, tcpFirstDriver } from './auto.ts';
import { http2Driver } from './http2.ts';
import { http3Driver } from './http3.ts';

/** Returns a driver whose connections send slowly, like a socket with a full buffer on a slow link. */
function throttled(driver: Driver, { bytesPerSecond }: { readonly bytesPerSecond: number }): Driver {
  return {
    ...driver,
    name: 'slow',
    connect: async (options) => {
      const connection = await driver.connect(options);
      return {
        via: 'slow',
        openStream: async () => {
          const stream = await connection.openStream();
          const queue: Uint8Array[] = [];
          let drained = (): void => undefined;
          const timer = setInterval(() => {
            const wasFull = queue.length > 0;
            for (let left = bytesPerSecond / 50; left > 0 && queue.length > 0;) {
              const [chunk = new Uint8Array()] = queue;
              stream.write(chunk.subarray(0, left));
              if (chunk.length > left) queue[0] = chunk.subarray(left);
              else queue.shift();
              left -= chunk.length;
            }
            if (wasFull && queue.length === 0) drained();
          }, 20);
          return {
            start: (events) => {
              drained = () => events.onDrain();
              stream.start({
                onData: (chunk) => events.onData(chunk),
                onDrain: () => undefined,
                onClose: (error) => {
                  clearInterval(timer);
                  events.onClose(error);
                },
              });
            },
            write: (chunk) => {
              queue.push(chunk);
              return false;
            },
            end: () => stream.end(),
            destroy: () => stream.destroy(),
          };
        },
        onLost: (listener) => connection.onLost(listener),
        close: () => connection.close(),
      };
    },
  };
}

/** Returns a port on which UDP, but not TCP, reaches the server. One client can use it. */
async function relayOnlyUdp(serverPort: number): Promise<number> {
  const near = createSocket('udp4');
  const far = createSocket('udp4');
  onTestFinished(() => {
    near.close();
    far.close();
  });
  let clientPort = 0;
  near.on('message', (packet, from) => {
    clientPort = from.port;
    far.send(packet, serverPort, '127.0.0.1');
  });
  far.on('message', (packet) => near.send(packet, clientPort, '127.0.0.1'));
  near.bind(0, '127.0.0.1');
  await once(near, 'listening');
  return near.address().port;
}

describe('auto', () => {
  const rig = new Rig({ driver: () => autoDriver, secure: true });
  afterEach(async () => {
    await rig.close();
    vi.doUnmock('@currentspace/http3');
    vi.doUnmock('../../base/runtime/native.ts');
    vi.resetModules();
  });

  it('takes HTTP/3 and HTTP/2 on one port, and dials HTTP/3 itself', async () => {
    useEndlessHeadStart();
    const server = await rig.serve({ echo });
    const peers = [autoDriver, http3Driver, http2Driver].map((driver) => rig.dial(server.port, { driver }));
    for (const peer of peers) await peer.call('echo', {}, { deadlineMs: 60_000 });
    expect(peers.map((peer) => peer.via)).toEqual(['http3', 'http3', 'http2']);
  });

  it('falls back to TCP where nobody answers on UDP, without a warning at first', async () => {
    const server = await rig.serve({ echo }, { driver: http2Driver });
    const logger = new RecordingLogger();
    const peer = rig.dial(server.port, { logger });
    await peer.call('echo', {}, { deadlineMs: 60_000 });
    expect(peer.via).toBe('tls');
    expect(logger.warnings).toEqual([]);
  });

  it('warns once if the preferred protocol goes on failing', async () => {
    const server = await rig.serve({ echo });
    const logger = new RecordingLogger();
    const connect = vi.fn(() => Promise.reject(new Error('blocked')));
    rig.dial(server.port, { logger, driver: fallsBack({ ...http3Driver, connect }), upgradeMs: 10 });
    await expect.poll(() => connect.mock.calls.length).toBeGreaterThan(2);
    expect(logger.warnings).toEqual([
      'the preferred protocol does not reach the peer; open its port for both UDP and TCP',
    ]);
  });

  /** Returns a driver that falls back at first, like in a network that allows UDP only later. */
  function fallsBack(better: Driver): Driver {
    return {
      name: 'falls back',
      listen: (options, accept) => autoDriver.listen(options, accept),
      connect: (options) => http2Driver.connect(options),
      better: (via) => (via === 'http2' ? better : undefined),
    };
  }

  it('goes back to HTTP/3 in time; calls under way end where they began, notices stay in order', async () => {
    const got: number[] = [];
    const turns = new Turns();
    const server = await rig.serve({
      calls: { echo },
      notices: { count: (_from, payload) => void got.push(Buffer.from(payload).readUInt32BE(0)) },
    });
    const peer = rig.dial(server.port, { driver: fallsBack(http3Driver), upgradeMs: 50 });
    await peer.connected(60_000);
    expect(peer.via).toBe('http2');
    const response = await peer.call('echo', { body: turns.body() }, { deadlineMs: 60_000 });
    const reader = response.body[Symbol.asyncIterator]();
    const sent: number[] = [];
    const notice = (): void => {
      const payload = Buffer.alloc(4);
      payload.writeUInt32BE(sent.length);
      if (peer.notify('count', payload)) sent.push(sent.length);
    };
    while (peer.via === 'http2') {
      notice();
      await peer.call('echo', {}, { deadlineMs: 60_000 });
    }
    expect(peer.state).toBe('up');
    for (let i = 0; i < 200; i++) {
      notice();
      if (i % 20 === 0) await peer.call('echo', {}, { deadlineMs: 60_000 });
    }
    for (let i = 0; i < 3; i++) {
      turns.send(Buffer.from(`turn ${i}`));
      const step = await reader.next();
      expect(Buffer.from(step.value as Uint8Array).toString()).toBe(`turn ${i}`);
    }
    turns.end();
    expect((await reader.next()).done).toBe(true);
    await until(() => got.length === sent.length);
    expect(got).toEqual(sent);
    expect(peer.via).toBe('http3');
  });

  it('tries HTTP/3 again with growing pauses, and nobody notices', async () => {
    const attempts: number[] = [];
    const unreachable: Driver = {
      name: 'unreachable',
      listen: () => Promise.reject(new TransportError('unreachable', 'not here')),
      connect: () => {
        attempts.push(performance.now());
        return Promise.reject(new TransportError('unreachable', 'UDP is dropped'));
      },
    };
    const server = await rig.serve({ echo });
    const states: string[] = [];
    const peer = rig.dial(server.port, {
      driver: fallsBack(unreachable),
      upgradeMs: 40,
      onState: (state) => states.push(state),
    });
    await peer.connected(60_000);
    while (attempts.length < 4) await peer.call('echo', {}, { deadlineMs: 60_000 });
    const [first = 0, second = 0, third = 0, fourth = 0] = attempts;
    expect(second - first).toBeGreaterThan(70);
    expect(third - second).toBeGreaterThan(150);
    expect(fourth - third).toBeGreaterThan(300);
    expect(peer.via).toBe('http2');
    expect(states).toEqual(['up']);
  });

  it('switches to the other protocol when the first one falls silent, as where UDP is blocked', async () => {
    const server = await rig.serve({ echo });
    let isBlocked = false;
    /** HTTP/2 through a network that can begin to drop all packets. */
    const blocked: Driver = {
      name: 'blocked',
      listen: (options, accept) => http2Driver.listen(options, accept),
      connect: async (options) => {
        const connection = await http2Driver.connect(options);
        return {
          via: 'blocked',
          openStream: async () => {
            const stream = await connection.openStream();
            return {
              start: (events) =>
                stream.start({
                  onData: (chunk) => {
                    if (!isBlocked) events.onData(chunk);
                  },
                  onDrain: () => events.onDrain(),
                  onClose: (error) => events.onClose(error),
                }),
              write: (chunk) => isBlocked || stream.write(chunk),
              end: () => stream.end(),
              destroy: () => stream.destroy(),
            };
          },
          onLost: (listener) => connection.onLost(listener),
          close: () => connection.close(),
        };
      },
      other: (via) => (via === 'blocked' ? http2Driver : undefined),
    };
    const peer = rig.dial(server.port, { driver: blocked });
    await peer.call('echo', {}, { deadlineMs: 60_000 });
    isBlocked = true;
    // The call must fail because of the silence, long before its deadline.
    await expect(peer.call('echo', {}, { deadlineMs: 60_000 })).rejects.toMatchObject({
      code: 'unreachable',
    });
    await peer.call('echo', {}, { deadlineMs: 60_000 });
    expect([peer.via, peer.state]).toEqual(['http2', 'up']);
  });

  it('uses HTTP/3 for the lanes of databases where TCP is blocked, and bare TLS elsewhere', async () => {
    useEndlessHeadStart();
    const server = await rig.serve({ echo });
    const open = rig.dial(server.port, { driver: tcpFirstDriver });
    const blocked = rig.dial(await relayOnlyUdp(server.port), { driver: tcpFirstDriver });
    for (const peer of [open, blocked]) await peer.call('echo', {}, { deadlineMs: 60_000 });
    expect([open.via, blocked.via]).toEqual(['tls', 'http3']);
  });

  it('returns the blocks that it has sent over HTTP/2 to the pool', async () => {
    const block = bufferPool.take(mib).fill(7);
    const server = await rig.serve({ get: async () => ({ body: list([bufferPool.lend(block)]) }) });
    const peer = rig.dial(server.port, { driver: http2Driver });
    const { body } = await peer.call('get', {}, { deadlineMs: 60_000 });
    expect((await collect(body)).equals(Buffer.alloc(mib, 7))).toBe(true);
    await until(() => block.length === 0);
  });

  it('keeps a connection on which much waits for a slow link', async () => {
    const got: number[] = [];
    const server = await rig.serve({
      calls: { echo },
      notices: { count: (_from, payload) => void got.push(payload.length) },
    });
    const states: string[] = [];
    const peer = rig.dial(server.port, {
      driver: throttled(http2Driver, { bytesPerSecond: 2 * mib }),
      onState: (state) => states.push(state),
    });
    await peer.connected(60_000);
    for (let i = 0; i < 14; i++) expect(peer.notify('count', Buffer.alloc(mib))).toBe(true);
    await until(() => got.length === 14);
    expect(states).toEqual(['up']);
  });

  it('prefers TCP without native socket options, and still uses HTTP/3 where TCP is blocked', async () => {
    vi.resetModules();
    // The buffer pool of this process already has shared memory, which needs the real calls.
    await import('../../base/bytes/buffer_pool.ts');
    vi.doMock('../../base/runtime/native.ts', () => ({ native: undefined }));
    const { autoDriver: driver } = await import('./auto.ts');
    (await import('../testing/head_start.ts')).useEndlessHeadStart();
    const { port } = await rig.serve({ echo }, { driver });
    const peers = [rig.dial(port, { driver }), rig.dial(await relayOnlyUdp(port), { driver })];
    for (const peer of peers) await peer.call('echo', {}, { deadlineMs: 60_000 });
    expect(peers.map((peer) => peer.via)).toEqual(['tls', 'http3']);
    expect(['tls', 'http2'].map((via) => driver.better?.(via))).toEqual([undefined, undefined]);
  });

  it('listens and dials over TCP where the library can’t be loaded', async () => {
    vi.resetModules();
    vi.doMock('@currentspace/http3', () => {
      throw new Error('no binary for this platform');
    });
    const { autoDriver: withoutHttp3 } = await import('./auto.ts');
    const logger = new RecordingLogger();
    const server = await rig.serve({ echo }, { driver: withoutHttp3, logger });
    expect(logger.warnings).toEqual(['listening on TCP only, without HTTP/3']);
    const peer = rig.dial(server.port, { driver: withoutHttp3 });
    await peer.call('echo', {}, { deadlineMs: 60_000 });
    expect(peer.via).toBe('tls');
  });
});
