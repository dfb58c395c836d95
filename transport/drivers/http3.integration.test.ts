import { createSocket } from 'node:dgram';
import { EventEmitter, once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Http3ClientSession, Http3SecureServer } from '@currentspace/http3';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { native } from '../../base/runtime/native.ts';
import type { Driver } from '../driver.ts';
import { until } from '../testing/bodies.ts';
import { useEndlessHeadStart } from '../testing/head_start.ts';
import { transportContract } from '../../tests/contract/transport.ts';
import { Rig, authority, certificate, clusterId, echo, host } from '../testing/rig.ts';
import { autoDriver } from './auto.ts';
import { http2Driver } from './http2.ts';
import { http3Driver, loadHttp3 } from './http3.ts';
import { fields } from './http3_fields.ts';
import { freePortBlock } from '../../base/testing/free_ports.ts';

transportContract('http3', { driver: () => http3Driver, secure: true });

/** The library's server accepts HTTP/2 on the same port number. The same rules apply to those connections. */
const http2ToHttp3: Driver = {
  name: 'http2 to http3',
  listen: (options, accept) => http3Driver.listen(options, accept),
  connect: (options) => http2Driver.connect(options),
};
transportContract('http2 to an http3 listener', { driver: () => http2ToHttp3, secure: true });

function datagramBytes(session: Http3ClientSession) {
  // A lost probe is noticed only when later packets arrive.
  session._eventLoop?.ping();
  return Number(Reflect.get(session._eventLoop?.getSessionMetrics() ?? {}, 'pmtu'));
}

describe('http3', () => {
  const rig = new Rig({ driver: () => autoDriver, secure: true });
  afterEach(() => rig.close());

  it('finds the private fields of the library', async () => {
    const asServer = vi.spyOn(fields, 'sendAsServer');
    const asClient = vi.spyOn(fields, 'sendAsClient');
    const handle = vi.spyOn(fields, 'handle');
    const http2Server = vi.spyOn(fields, 'http2Server');
    const http2Session = vi.spyOn(fields, 'http2Session');
    const http2Stream = vi.spyOn(fields, 'http2Stream');
    const stopMetrics = vi.spyOn(fields, 'stopMetrics');
    onTestFinished(() => void vi.restoreAllMocks());
    const { port } = await rig.serve({ echo });
    await rig.dial(port, { driver: http2Driver }).call('echo', {}, { deadlineMs: 60_000 });
    expect(http2Stream.mock.results[0]?.value).toHaveProperty('respond');
    // No chunk has reached the library's wrapper.
    expect(
      http2Stream.mock.calls.filter(([wrapper]) => wrapper.readableLength > 0 || wrapper.readableDidRead)
        .length,
    ).toBe(0);
    expect(http2Server.mock.results[0]?.value).toHaveProperty('updateSettings');
    expect(http2Session.mock.results[0]?.value).toHaveProperty('goaway');
    expect(stopMetrics.mock.calls[0]?.[0]).toHaveProperty('_metricsTimer', null);

    const peer = rig.dial(port, { driver: http3Driver });
    await peer.call('echo', {}, { deadlineMs: 60_000 });
    expect(handle.mock.results.at(-1)?.value).toBeGreaterThanOrEqual(0);
    for (const { mock } of [asServer, asClient]) {
      expect(mock.calls[0]?.[0]).toHaveProperty('_blocked');
      expect(mock.results.some(({ value }) => value > 0)).toBe(true);
    }
    const pushes = asClient.mock.calls.map(([stream]) => vi.spyOn(stream, 'push'));
    await peer.call('echo', {}, { deadlineMs: 60_000 });
    expect(pushes.some(({ mock }) => mock.calls.length > 0)).toBe(true);
  });

  it('names the cause if its UDP port is taken', async () => {
    const port = await freePortBlock();
    const other = createSocket('udp4').bind(port, host);
    onTestFinished(() => void other.close());
    await once(other, 'listening');
    await expect(rig.serve({ echo }, { port })).rejects.toMatchObject({ code: 'EADDRINUSE' });
  });

  it('answers 404 to a request that is no lane', async () => {
    const server = await rig.serve({ echo });
    const session = connectHttp2(`https://${host}:${server.port}`, {
      ca: authority.ca,
      servername: `node-1.${clusterId}.s3d`,
    });
    rig.onClose(async () => session.destroy());
    const status = await new Promise((resolve, reject) => {
      const stream = session.request({ ':path': '/', ':method': 'GET' });
      stream.on('response', (headers) => resolve(headers[':status']));
      stream.on('error', reject);
    });
    expect(status).toBe(404);
  });

  it.runIf(process.platform === 'linux')(
    'makes clients on loopback use datagrams that can be batched',
    async () => {
      const { port } = await rig.serve({ echo });
      const library = await loadHttp3();
      const session = library.connect(
        { host, port },
        { ca: authority.ca, servername: `node-1.${clusterId}.s3d`, runtimeMode: 'portable' },
      );
      rig.onClose(() => session.close());
      await session.ready();
      await until(() => datagramBytes(session) === 16_368);
    },
  );

  it.runIf(native)('closes a connection that began before the options of its socket were set', async () => {
    const library = await loadHttp3();
    const dialed = Promise.withResolvers<Http3ClientSession>();
    // The UDP port answers before the library reports that it listens.
    function emit(this: Http3SecureServer, event: string | symbol, ...args: unknown[]) {
      const pass = () => EventEmitter.prototype.emit.call(this, event, ...args);
      if (event !== 'listening') return pass();
      const session = library.connect(
        { host, port: this.address()!.port },
        { ca: authority.ca, servername: `node-1.${clusterId}.s3d`, runtimeMode: 'portable' },
      );
      rig.onClose(() => session.close());
      dialed.resolve(session);
      // A connection that has yet to find its size is harmless, and the library may announce it too late to be closed.
      void session
        .ready()
        .then(() => until(() => datagramBytes(session) > 16_368))
        .then(pass);
      return true;
    }
    const spy = vi.spyOn(library.Http3SecureServer.prototype, 'emit').mockImplementation(emit);
    const { port } = await rig.serve({ echo }).finally(() => spy.mockRestore());
    const early = await dialed.promise;
    await until(() => {
      // An idle connection would be closed in any case.
      try {
        early._eventLoop?.ping();
      } catch (error) {
        // The library's thread ends before the session reports that it is closed.
        expect(String(error)).toContain('client worker not running');
      }
      return early.closed;
    });
    await rig.dial(port).connected(60_000);
  });

  it('ends no call when the certificates are the same as before', async () => {
    const gate = Promise.withResolvers<undefined>();
    const server = await rig.serve({
      wait: async () => {
        await gate.promise;
        return {};
      },
    });
    const states: string[] = [];
    const peer = rig.dial(server.port, { onState: (state) => states.push(state) });
    await peer.connected(60_000);
    const call = peer.call('wait', {}, { deadlineMs: 60_000 });
    await server.reloadCertificates({ ...certificate });
    gate.resolve(undefined);
    await call;
    expect(states).not.toContain('down');
  });

  it('changes its certificates although clients over HTTP/2 connect again at the same moment', async () => {
    const server = await rig.serve({ echo });
    const peers = Array.from({ length: 12 }, () => rig.dial(server.port, { driver: http2Driver }));
    const enough = new AbortController();
    const callers = peers.map(async (peer) => {
      while (!enough.signal.aborted)
        await peer.call('echo', {}, { deadlineMs: 60_000 }).catch(() => undefined);
    });
    for (let i = 0; i < 20; i += 1) {
      await server.reloadCertificates(authority.issue(`node-1.${clusterId}.s3d`));
      // Clients connect again after about 50 ms. The next change should meet them at it.
      await sleep(30 + (i % 5) * 10);
    }
    enough.abort();
    await Promise.all(callers);
  });

  it('keeps its peers over a change of certificates', async () => {
    useEndlessHeadStart();
    const server = await rig.serve({ echo });
    const states: string[] = [];
    const peer = rig.dial(server.port, { onState: (state) => states.push(state) });
    await peer.call('echo', {}, { deadlineMs: 60_000 });
    expect(peer.via).toBe('http3');
    await server.reloadCertificates(authority.issue(`node-1.${clusterId}.s3d`));
    // The connection is closed and reconnects. Calls on the old connection fail.
    await until(() => states.includes('down'));
    await peer.connected(60_000);
    await peer.call('echo', {}, { deadlineMs: 60_000 });
  });
});
