import { beforeEach, expect, onTestFinished, test } from 'vitest';
import type { Endpoint } from '../../../server/process/dial.ts';
import { dialPeer } from '../../../transport/peer.ts';
import { listenTransport } from '../../../transport/server.ts';
import { PipeNetwork } from '../../../transport/testing/pipe.ts';
import type { Handlers } from '../../../transport/transport.ts';
import { HostLinks } from './host_links.ts';
import { Meeting } from './meeting.ts';

let network: PipeNetwork;
beforeEach(() => void (network = new PipeNetwork()));

const common = () => ({ driver: network.driver, clusterId: 'test', secret: Buffer.alloc(32) });
const endpointOf = (host: string): Endpoint => ({ host, port: host.charCodeAt(0), peer: `node-${host}` });

async function listen(host: string, handlers: Handlers) {
  const server = await listenTransport({ ...common(), ...endpointOf(host), self: `node-${host}`, handlers });
  onTestFinished(() => server.close());
  return server;
}

async function arrive(self: string, { knows = 'abc', without = '', waitMs = 30_000, version = '1' } = {}) {
  const links = new HostLinks(({ host, port, peer }) => dialPeer({ ...common(), host, port, peer, self }));
  links.learn(knows.split('').map(endpointOf));
  const meeting = new Meeting({
    self,
    links,
    without: without.split(''),
    waitMs,
    version,
    note: () => undefined,
  });
  const server = await listen(self, meeting.handlers);
  onTestFinished(() => links.close());
  return { meeting, server, gather: () => meeting.gather(async () => undefined) };
}

async function pair(options: Parameters<typeof arrive>[1] = { knows: 'ab' }) {
  const both = [await arrive('a', options), await arrive('b', options)] as const;
  await Promise.all(both.map(({ gather }) => gather()));
  return both;
}

test('all hosts get the same values, also with a host that only one of them knows', async () => {
  const all = [await arrive('c'), await arrive('a', { knows: 'ab' }), await arrive('b')];
  const seen = all.map(async ({ meeting, gather, server }, at) => {
    await gather();
    const values = await meeting.share(at, '');
    await meeting.leave();
    await server.close();
    return values.join();
  });
  expect(await Promise.all(seen)).toEqual(['1,2,0', '1,2,0', '1,2,0']);
});

test('the wait ends, and says for whom it was', async () => {
  await listen('b', { calls: {} });
  const { meeting, gather } = await arrive('a', { waitMs: 0 });
  await expect(gather()).rejects.toThrow('b (it runs s3d; stop that first), c (no answer)');
  expect(await meeting.gather(async () => 'the store works')).toBe('the store works');
});

test('two groups that have given each other up both refuse', async () => {
  const [a, b] = [await arrive('a', { without: 'bc' }), await arrive('b', { without: 'ac' })];
  await expect(a.gather()).rejects.toThrow("names b, but that host runs 's3d recover' too");
  await expect(b.gather()).rejects.toThrow('names a');
});

test('a host that was given up must not serve', async () => {
  await listen('c', { calls: {} });
  await expect((await arrive('a', { without: 'bc' })).gather()).rejects.toThrow('runs s3d. Stop it');
});

test('a host that comes late takes no part, and stops the others', async () => {
  const [a] = await pair();
  await expect((await arrive('c')).gather()).rejects.toThrow('a has begun a recovery of its own with a, b');
  await expect(a.meeting.requireNobodyElse()).rejects.toThrow('c belongs to the store too');
});

test('different versions refuse each other', async () => {
  const both = [await arrive('a', { knows: 'ab' }), await arrive('b', { knows: 'ab', version: '2' })];
  await Promise.all(both.map(({ gather }) => expect(gather()).rejects.toThrow('use one version')));
});

test('the failure of one host ends the others', async () => {
  const [a, b] = await pair();
  await Promise.all([
    b.meeting.leave('no space'),
    expect(a.meeting.share(1, '')).rejects.toThrow('on b: no space'),
  ]);
});

test.each(['restarts', 'vanishes'])('a host that %s ends the others', async (fault) => {
  const [a, b] = await pair({ knows: 'ab', waitMs: fault === 'vanishes' ? 0 : 30_000 });
  await b.server.close();
  if (fault === 'restarts') await arrive('b');
  await expect(a.meeting.share(1, '')).rejects.toThrow('interrupted on b');
});
