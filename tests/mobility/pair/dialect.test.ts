import { expect, it, onTestFinished, vi } from 'vitest';
import { updateBucketSettings } from '../../../backend/engine/buckets/update_bucket_settings.ts';
import { BackendError } from '../../../backend/errors.ts';
import { dialectRow, readDialect } from '../../../backend/state/dialect_row.ts';
import type { DialectName } from '../../../base/dialect/dialect.ts';
import { DialectControl, storeDialect } from '../../../control/dialect/dialect_control.ts';
import { pairedStore } from '../../../control/sites/dialect.ts';
import { pairWarnings } from '../../../control/sites/status.ts';
import { World } from '../world.ts';
import { adminOf, PairedSite } from './site.ts';

const { signal } = new AbortController();
const key = adminOf('1');

/** Each store is described by its dialect, with `+` if it has an object. */
async function twoStores(...described: readonly [string, string]) {
  const world = new World({ seed: 1 });
  const open = async (text: string) => {
    const site = await PairedSite.open(world);
    onTestFinished(() => site[Symbol.asyncDispose]());
    await dialectRow.write(site.machine.state, { name: text.replace('+', '') as DialectName, changedMs: 0 });
    if (text.endsWith('+')) await site.send('PUT /fixed/a', { key });
    return site;
  };
  const [east, west] = [await open(described[0]), await open(described[1])];
  const request = {
    ...{ name: 'west', endpoint: west.endpoint, own_name: 'east', own_endpoint: east.endpoint },
    ...{ access_key_id: key.accessKeyId, secret_access_key: key.secretAccessKey },
  };
  const { engine, state } = east.sites.own;
  return {
    ...{ east, west, engine },
    control: new DialectControl({ engine, state, paired: () => pairedStore(engine, signal) }),
    pair: () => east.sites.pair(request, signal),
    names: () =>
      Promise.all([east, west].map(async ({ machine }) => (await readDialect(machine.state)).name)),
  };
}

it.each([
  ['minio+', 'aws', 'minio'],
  ['aws', 'minio+', 'minio'],
  ['aws+', 'minio', 'aws'],
  ['minio', 'aws+', 'aws'],
  ['aws', 'minio', 'minio'],
  ['minio', 'aws', 'minio'],
])('pairs %s with %s in the dialect %s', async (one, other, expected) => {
  const { pair, names } = await twoStores(one, other);
  await pair();
  expect(await names()).toEqual([expected, expected]);
});

it('refuses two sites with objects that differ', async () => {
  const { pair, names } = await twoStores('aws+', 'minio+');
  await expect(pair()).rejects.toThrow('s3d admin dialect set');
  expect(await names()).toEqual(['aws', 'minio']);
});

it.each([
  ['minio', 'aws', /older release/],
  ['aws', 'minio', /upgrade/],
])('refuses %s with %s if the site in aws knows no dialects', async (one, other, reason) => {
  const { west, pair } = await twoStores(one, other);
  const answer = west.sites.answer.bind(west.sites);
  const hidden = (text: string) => text.replace('dialect', 'unknown');
  west.sites.answer = (call) => answer({ ...call, name: hidden(call.name), body: hidden(call.body) });
  await expect(pair()).rejects.toThrow(reason);
});

it('changes both sites, but neither while one is away or has an effect that was not accepted', async () => {
  const { west, engine, control, pair, names } = await twoStores('aws', 'aws');
  await pair();
  west.isReachable = false;
  await expect(control.set('minio', { accepted: [], signal })).rejects.toThrow('both sites must change');
  west.isReachable = true;
  await west.send('PUT /fixed//a', { key });
  expect((await control.preview('minio', signal)).effects).toMatchObject([
    { kind: 'changes', site: 'west', examples: ['fixed//a'] },
  ]);
  await expect(control.set('minio', { accepted: [], signal })).rejects.toThrow('not accepted');
  expect(await names()).toEqual(['aws', 'aws']);
  vi.spyOn(engine, 'sleep').mockImplementation(() => west.sites.exchange.round(signal));
  expect(await control.set('minio', { accepted: ['changes'], signal })).toBeUndefined();
  expect(await names()).toEqual(['minio', 'minio']);
});

it('completes a change that a crash has interrupted, and warns until then', async () => {
  const { east, west, engine, pair, names } = await twoStores('aws', 'aws');
  await pair();
  await storeDialect(engine, { name: 'minio', after: [] });
  await east.restart();
  const exchange = async () => {
    for (const { sites } of [west, east, west]) await sites.exchange.round(signal);
    const warnings = await Promise.all([east, west].map(({ sites }) => pairWarnings(sites.own.engine)));
    return warnings.flat().filter((line) => line.includes('dialect'));
  };
  const gate = vi.spyOn(west.sites.own.engine, 'requireFormat').mockImplementation(async (version) => {
    if (version === 10) throw new BackendError('ServiceUnavailable', 'Upgrade first.');
  });
  expect(await exchange()).toHaveLength(2);
  await expect(west.sites.failOver({ force: false, signal })).rejects.toThrow('different dialects');
  gate.mockRestore();
  expect(await exchange()).toEqual([]);
  expect(await names()).toEqual(['minio', 'minio']);
});

it.each(['east', 'west'] as const)(
  'refuses to end the exclusions from versioning that %s has',
  async (name) => {
    const stores = await twoStores('minio', 'minio');
    await updateBucketSettings(stores[name].sites.own.engine, {
      bucket: 'fixed',
      authorize: () => undefined,
      change: () => ({ versioning: 'Enabled', unversioned: '{"prefixes":["tmp/"],"folders":false}' }),
    });
    await expect(stores.pair()).rejects.toThrow('bucket fixed excludes keys from versioning');
  },
);
