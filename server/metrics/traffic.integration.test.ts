import { Registry } from 'prom-client';
import { expect, onTestFinished, test } from 'vitest';
import { http2Driver } from '../../transport/drivers/http2.ts';
import { http3Driver } from '../../transport/drivers/http3.ts';
import { authority, echo, host, Rig } from '../../transport/testing/rig.ts';
import { seriesOf } from './testing/series.ts';
import { TrafficMeters } from './traffic.ts';

test.each([
  { driver: 'auto', protocol: 'tls', fallbacks: 1 },
  { driver: 'tls', protocol: 'tls', fallbacks: 0 },
  { driver: 'http2', protocol: 'http2', fallbacks: 0 },
] as const)('counts $driver to a peer that has only TCP', async ({ driver, protocol, fallbacks }) => {
  const rig = new Rig({ driver: () => http2Driver, secure: true });
  onTestFinished(() => rig.close());
  const registry = new Registry();
  const value = async (name: string, more = ''): Promise<number | undefined> =>
    seriesOf(await registry.metrics())[`s3d_transport_${name}{peer="node-1",protocol="${protocol}"${more}}`];
  const server = await rig.serve({ echo });
  const peer = rig.dial(server.port, { driver: new TrafficMeters(registry).metered(driver) });
  await peer.call('echo', { header: Buffer.alloc(5000) }, { deadlineMs: 60_000 });
  expect(await value('bytes_total', ',direction="out"')).toBeGreaterThan(5000);
  expect(await value('bytes_total', ',direction="in"')).toBeGreaterThan(5000);
  expect([await value('connections'), await value('fallback_connections')]).toEqual([1, fallbacks]);
  await server.close();
  await expect.poll(() => value('connections'), { timeout: 60_000 }).toBe(0);
  expect([await value('fallback_connections'), await value('fallbacks_total')]).toEqual([0, fallbacks]);
});

test('lets a lane free the chunks that HTTP/3 has received', async () => {
  const rig = new Rig({ driver: () => http3Driver, secure: true });
  onTestFinished(() => rig.close());
  const { port } = await rig.serve({ echo });
  const target = { host, port, servername: 'node-1.c-1.s3d', tls: { ca: authority.ca }, timeoutMs: 60_000 };
  const connection = await new TrafficMeters(new Registry()).metered('http3').connect(target);
  rig.onClose(() => connection.close());
  expect((await connection.openStream()).givesChunks).toBe(true);
});
