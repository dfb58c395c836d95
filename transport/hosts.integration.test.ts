import { createServer, type AddressInfo } from 'node:net';
import { once } from 'node:events';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { formatAddress, parseAddress } from '../base/http/address.ts';
import { http2Driver, tlsDriver } from './drivers/http2.ts';
import { http3Driver } from './drivers/http3.ts';
import { selectDriver } from './drivers/select.ts';
import { ListenError } from './listen_any.ts';
import type { Resolve } from './resolve.ts';
import { Rig, certificate, echo } from './testing/rig.ts';

describe.each([http2Driver, tlsDriver, http3Driver, selectDriver('webtransport')])(
  'host names over $name',
  (driver) => {
    const name = 'node-1.example';
    let rig: Rig;
    beforeEach(() => {
      rig = new Rig({ driver: () => driver, secure: true });
    });
    afterEach(async () => {
      await rig.close();
    });

    const call = async (peer: ReturnType<Rig['dial']>): Promise<string> => {
      const { header } = await peer.call('echo', { header: Buffer.from('hello') }, { deadlineMs: 60_000 });
      return Buffer.from(header).toString();
    };

    it('are good for listening and for dialing', async () => {
      const { port } = await rig.serve({ echo }, { host: 'localhost' });
      expect(await call(rig.dial(port, { host: 'localhost' }))).toBe('hello');
    });

    it('may be IPv6 addresses as well', async () => {
      const { port } = await rig.serve({ echo }, { host: '::1' });
      expect(await call(rig.dial(port, { host: '::1' }))).toBe('hello');
    });

    it('are looked up at each attempt: a container gets another address', async () => {
      let address: string | undefined;
      let questions = 0;
      const resolve: Resolve = async () => {
        questions++;
        if (address === undefined) throw Object.assign(new Error('no such name'), { code: 'ENOTFOUND' });
        return [address];
      };
      const first = await rig.serve({ echo }, { host: '127.0.0.1' });
      const peer = rig.dial(first.port, { host: name, resolve });
      await expect.poll(() => questions).toBeGreaterThan(1);
      address = '127.0.0.1';
      await peer.connected(60_000);
      await first.close();
      await rig.serve({ echo }, { host: '127.0.0.2', port: first.port });
      address = '127.0.0.2';
      // The first server is closed, so an answer can only come from the new address.
      await expect.poll(() => call(peer)).toBe('hello');
    });

    it('may have addresses where nobody answers', async () => {
      const { port } = await rig.serve({ echo }, { host: '127.0.0.1' });
      const resolve: Resolve = async () => ['::1', '127.0.0.3', '127.0.0.1'];
      const peer = rig.dial(port, { host: name, resolve });
      await peer.connected(60_000);
      expect(await call(peer)).toBe('hello');
    });

    it('are listened at by an address that this machine has', async () => {
      const resolve: Resolve = async () => ['2001:db8::1', '127.0.0.2'];
      const { port } = await rig.serve({ echo }, { host: name, resolve });
      expect(await call(rig.dial(port, { host: '127.0.0.2' }))).toBe('hello');
    });

    it('without an address end a listener in bounded time', async () => {
      const missing: Resolve = async () => {
        throw Object.assign(new Error('no such name'), { code: 'ENOTFOUND' });
      };
      const silent: Resolve = () => new Promise(() => undefined);
      await expect(
        rig.serve({ echo }, { host: name, port: 7001, resolve: missing, resolveMs: 600 }),
      ).rejects.toThrow("can't listen on node-1.example:7001: the name has no address (ENOTFOUND)");
      await expect(
        rig.serve({ echo }, { host: name, port: 7001, resolve: silent, resolveMs: 600 }),
      ).rejects.toThrow("can't listen on node-1.example:7001: no name server answers (ETIMEDOUT)");
    });

    it('are looked up again where a listener must be reopened for a new certificate', async () => {
      let known = true;
      const resolve: Resolve = async () => (known ? ['127.0.0.1'] : []);
      const server = await rig.serve({ echo }, { host: name, resolve, resolveMs: 300 });
      known = false;
      const reloading = server.reloadCertificates({
        ...certificate,
        cert: `${certificate.cert.toString()}\n`,
      });
      if (driver === http3Driver) await expect(reloading).rejects.toThrow(ListenError);
      else await reloading;
    });

    it('and a port that is taken are named', async () => {
      const other = createServer().listen(0, '127.0.0.1');
      await once(other, 'listening');
      const { port } = other.address() as AddressInfo;
      const failing = rig.serve({ echo }, { host: 'localhost', port, resolve: async () => ['127.0.0.1'] });
      await expect(failing).rejects.toThrow(ListenError);
      await expect(failing).rejects.toMatchObject({ port, code: 'EADDRINUSE' });
      other.close();
    });
  },
);

describe('HOST:PORT', () => {
  it('has brackets around an IPv6 address', () => {
    expect(formatAddress({ host: '::1', port: 7001 })).toBe('[::1]:7001');
    expect(formatAddress({ host: 'node-1', port: 7001 })).toBe('node-1:7001');
  });

  it('is read with and without brackets', () => {
    expect(parseAddress('[::1]:7001')).toEqual({ host: '::1', port: 7001 });
    expect(parseAddress('::1:7001')).toEqual({ host: '::1', port: 7001 });
    expect(parseAddress('10.0.0.1:7001')).toEqual({ host: '10.0.0.1', port: 7001 });
    for (const wrong of ['10.0.0.1', ':7001', '[::1]', '[::1:7001', 'a:0', 'a:70000', 'a:b']) {
      expect(parseAddress(wrong)).toBeUndefined();
    }
  });
});
