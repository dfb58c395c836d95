import { Registry } from 'prom-client';
import { expect, onTestFinished, test } from 'vitest';
import { http2Driver } from '../../transport/drivers/http2.ts';
import { echo, Rig } from '../../transport/testing/rig.ts';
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
