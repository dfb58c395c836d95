import { expect, it, onTestFinished } from 'vitest';
import type { PairRequest } from '../../../admin/sites/api.ts';
import { readPairStatus } from '../../../control/sites/status.ts';
import { siteBucket } from '../../../auth/site_calls.ts';
import { auditHaltedKey } from '../../../backend/state/lineage.ts';
import { makeSiteKey } from '../../../iam/credentials/site_keys.ts';
import type { NewKey } from '../../../iam/store/key_pair.ts';
import { World } from '../world.ts';
import { changeBucket, changeIdentity } from './clients.ts';
import { adminOf, PairedSite } from './site.ts';

const { signal } = new AbortController();
const key = adminOf('1');
const at = 'east';

async function twoStores(westRegion?: string) {
  const world = new World({ seed: 1 });
  const [east, west] = [await PairedSite.open(world), await PairedSite.open(world, westRegion)];
  for (const site of [east, west]) onTestFinished(() => site[Symbol.asyncDispose]());
  const pair = (more: Partial<PairRequest> = {}) =>
    east.sites.pair(
      {
        ...{ name: 'west', endpoint: west.endpoint, own_name: 'east', own_endpoint: east.endpoint },
        ...{ access_key_id: key.accessKeyId, secret_access_key: key.secretAccessKey, ...more },
      },
      signal,
    );
  const refuses = async (reason: RegExp, more?: Partial<PairRequest>) => {
    await expect(pair(more)).rejects.toThrow(reason);
    for (const { sites } of [east, west]) expect(await readPairStatus(sites.own, signal)).toBeNull();
  };
  return { world, east, west, pair, refuses };
}

function addRule(site: PairedSite) {
  const step = { at, do: 'lifecycle', bucket: 'fixed', prefixes: ['a'] } as const;
  return changeBucket(site, step, { account: '1', versions: [] });
}

it('refuses the same store under another address', async () => {
  const { world, east, refuses } = await twoStores();
  await refuses(/same store/, {
    endpoint: world.listen({ answer: (call) => world.call(east.endpoint, call) }),
  });
});

it('refuses another region', async () => {
  await (await twoStores('eu-west-1')).refuses(/region/);
});

it('refuses plain HTTP in either direction', async () => {
  const { refuses } = await twoStores();
  await refuses(/plain text/, { endpoint: 'http://west.test' });
  await refuses(/plain text/, { own_endpoint: 'http://east.test' });
});

it('refuses buckets of one name with other settings or owners', async () => {
  const { east, west, refuses } = await twoStores();
  await addRule(east);
  await east.send('PUT /both', { key });
  await west.send('PUT /both', { key: adminOf('2') });
  await refuses(/both \(another owner\), fixed/);
});

it("takes the config's bucket of a store that replaces a lost site, but only while it is empty", async () => {
  const { east, west, pair } = await twoStores();
  await pair();
  await east.sites.exchange.round(signal);
  await addRule(east);
  await west.replace();
  await west.send('PUT /fixed/a', { key });
  await expect(pair()).rejects.toThrow(/different settings/);
  await west.send('DELETE /fixed/a', { key });
  await expect(pair()).resolves.toMatchObject({ accountId: '1' });
});

it('refuses a bucket with rules of its own', async () => {
  const { east, pair, refuses } = await twoStores();
  const rule = { id: 'r', isEnabled: true, priority: 1, prefix: '', tags: [], destination: 'other' };
  const settings = new Map([['replication', JSON.stringify({ remote: 'third', rules: [rule] })]] as const);
  await east.engine.createBucket({
    bucket: 'ruled',
    owner: { id: '1', displayName: '' },
    region: 'us-east-1',
    settings,
  });
  await refuses(/rules of its own/);
  await east.send('DELETE /ruled', { key });
  await expect(pair()).resolves.toMatchObject({ accountId: '1' });
});

it('refuses a user who is no administrator', async () => {
  const { west, refuses } = await twoStores();
  const made: NewKey[] = [];
  await changeIdentity(west, { at, do: 'create', name: 'u1', says: { allow: ['location'] } }, made);
  await changeIdentity(west, { at, do: 'key', name: 'u1', index: 0, change: 'add' }, made);
  await refuses(/AccessDenied/, { access_key_id: 'KEY0', secret_access_key: made[0]?.secretAccessKey ?? '' });
});

it("gives a site's key neither `join` nor an unpaired bucket, and an administrator no ledger", async () => {
  const { world, west } = await twoStores();
  const siteKey = makeSiteKey(world.randomBytes);
  await west.iam.siteKeys.add(siteKey);
  await west.send('PUT /fixed/k', { key });
  const call = async (name: string, key: NewKey) =>
    (await west.send(`POST /${siteBucket}/${name}`, { key, body: '{}' })).body.toString();
  expect(await call('ping', siteKey)).toContain('nowMs');
  expect(await call('join', siteKey)).toContain('may not make this call');
  expect(await call('entries', key)).toContain('may not make this call');
  expect((await west.send('GET /fixed/k', { key: siteKey })).status).toBe(403);
});

it('lets a drill neither write to the other site, nor fence it, nor end its pair', async () => {
  const { east, west, pair } = await twoStores();
  await pair();
  for (const site of [east, west, east]) await site.sites.exchange.round(signal);
  // The drill takes east's place here, except that west's calls don't reach it.
  east.isReachable = false;
  await east.machine.state.set('state', auditHaltedKey, Buffer.from('restored'));
  await east.send('PUT /fixed/k', { key });
  await east.replicator.runNow();
  expect((await west.send('GET /fixed/k', { key })).status).toBe(404);
  await east.sites.failOver({ force: true, signal });
  await east.sites.exchange.round(signal);
  await east.sites.unpair({ force: true, signal });
  await west.sites.exchange.round(signal);
  expect(await readPairStatus(west.sites.own, signal)).toMatchObject({ here: { writes: 'open' } });
});

it('keeps the fence of a site that pairs again before it has heard of it', async () => {
  const { world, east, west, pair } = await twoStores();
  await pair();
  await east.sites.exchange.round(signal);
  await west.sites.failOver({ force: true, signal });
  world.nowMs += 1000;
  await pair();
  await east.sites.exchange.round(signal);
  expect((await east.send('PUT /fixed/k', { key })).status).toBe(503);
});
