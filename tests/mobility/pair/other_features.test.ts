/** Deletions in a pair, crossed with migrations, `null` versions and grants. */
import { expect, it, onTestFinished } from 'vitest';
import { linkVersion } from '../../../backend/engine/objects/link_version.ts';
import { authorize, metadata, once } from '../../../backend/engine/testing/encrypted_objects.ts';
import type { NewKey } from '../../../iam/store/key_pair.ts';
import { dayMs, World } from '../world.ts';
import { adminOf, PairedSite } from './site.ts';

const { signal } = new AbortController();
const key = adminOf('1');
const writing = { bucket: 'fixed', authorize, metadata, owner: { id: '1', displayName: 'admin1' } };

async function twoStores() {
  const world = new World({ seed: 1 });
  const [east, west] = [await PairedSite.open(world), await PairedSite.open(world)];
  for (const site of [east, west]) onTestFinished(() => site[Symbol.asyncDispose]());
  const sync = async (): Promise<void> => {
    for (let round = 0; round < 8; round++) {
      world.nowMs += 3000;
      for (const site of [east, west]) await site.sites.exchange.round(signal);
      for (const site of [east, west]) await site.replicator.runNow();
    }
  };
  const pair = async (more = {}): Promise<void> => {
    const places = { name: 'west', endpoint: west.endpoint, own_name: 'east', own_endpoint: east.endpoint };
    const admin = { access_key_id: key.accessKeyId, secret_access_key: key.secretAccessKey };
    await east.sites.pair({ ...places, ...admin, ...more }, signal);
    await sync();
  };
  return { world, east, west, pair, sync };
}

async function get(site: PairedSite, path: string, as: { key: NewKey | undefined } = { key }) {
  const { status, body } = await site.send(`GET ${path}`, as);
  return status === 200 ? body.toString() : status;
}

/** Returns the version's ID. */
async function change(site: PairedSite, request: string, body = ''): Promise<string> {
  const { status, headers } = await site.send(request, { key, body });
  expect(status, request).toBeLessThan(300);
  return String(headers['x-amz-version-id']);
}

const anonymous = { key: undefined };
const publicPolicy = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject*', Resource: 'arn:aws:s3:::fixed/*' }],
});

it.each([false, true])(
  'keeps a deleted version that a migration brings again; deletions: %s',
  async (deletes) => {
    const { world, east, west, pair, sync } = await twoStores();
    await pair({ delete_versions: deletes });
    const foreign = { kind: 'import', versionId: 'from-minio', mtimeMs: world.nowMs - dayMs } as const;
    const migrate = () =>
      east.engine.putObject({ ...writing, key: 'k', foreign, body: { stream: once(Buffer.from('data')) } });
    await migrate();
    await sync();
    await change(east, 'DELETE /fixed/k?versionId=from-minio');
    await sync();
    await migrate();
    await sync();
    for (const site of [east, west]) expect(await get(site, '/fixed/k')).toBe('data');
  },
);

it('keeps an object that was withdrawn in one pair, and uploaded again before the next', async () => {
  const { east, west, pair, sync } = await twoStores();
  await change(east, 'PUT /fixed/k', 'data');
  await pair();
  await change(east, 'DELETE /fixed/k?versionId=null');
  await sync();
  await east.sites.unpair({ force: false, signal });
  await sync();
  for (const request of ['DELETE /fixed', 'PUT /fixed']) await change(east, request);
  await change(east, 'PUT /fixed/k', 'data');
  await pair();
  for (const site of [east, west]) expect(await get(site, '/fixed/k')).toBe('data');
});

it('opens no withdrawn version by a later grant', async () => {
  const { east, west, pair, sync } = await twoStores();
  await pair();
  const path = `/fixed/k?versionId=${await change(east, 'PUT /fixed/k', 'secret')}`;
  await change(east, 'PUT /fixed/page', 'public');
  await sync();
  await change(east, `DELETE ${path}`);
  await change(east, 'PUT /fixed?policy', publicPolicy);
  await sync();
  expect(await get(west, '/fixed/page', anonymous)).toBe('public');
  expect([
    await get(west, path, anonymous),
    await get(west, path, { key: adminOf('2') }),
    await get(west, path),
  ]).toEqual([403, 403, 'secret']);
});

it("lets neither a grant nor the other site's writes wait for bytes at the source of a migration", async () => {
  const { world, east, west, pair, sync } = await twoStores();
  await change(east, 'PUT /fixed/old', 'old');
  await pair();
  await linkVersion(east.sites.own.engine, {
    ...{ ...writing, key: 'archived', storageClass: 'STANDARD', sizeBytes: 4 },
    foreign: { kind: 'import', versionId: 'null', mtimeMs: world.nowMs - dayMs },
    source: { remote: 'old', bucket: 'fixed', key: 'archived', etag: 'abc' },
  });
  await change(east, 'PUT /fixed?policy', publicPolicy);
  await sync();
  await change(west, 'PUT /fixed/new', 'new');
  await sync();
  expect([await get(west, '/fixed/old', anonymous), await get(east, '/fixed/new')]).toEqual(['old', 'new']);
});

it('lists a key whose `null` version is current at one site only', async () => {
  const { world, east, west, pair } = await twoStores();
  await change(east, 'PUT /fixed/k', 'old');
  await change(
    east,
    'PUT /fixed?versioning',
    '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
  );
  await change(east, 'PUT /fixed/k', 'new');
  world.nowMs += 60_000;
  await change(west, 'PUT /fixed/k', 'old');
  await pair();
  const { differences } = await east.replicator.compare({ bucket: 'fixed', mend: false });
  expect(differences).toMatchObject([{ key: 'k', kind: 'ambiguous' }]);
});

it('brings back the objects of a bucket that was emptied, deleted and created again', async () => {
  const { east, west, pair, sync } = await twoStores();
  await pair();
  const versionId = await change(east, 'PUT /fixed/k', 'data');
  for (const request of [`DELETE /fixed/k?versionId=${versionId}`, 'DELETE /fixed', 'PUT /fixed']) {
    await sync();
    await change(east, request);
  }
  await sync();
  expect([await get(east, '/fixed/k'), await get(east, `/fixed/k?versionId=${versionId}`)]).toEqual([
    404,
    'data',
  ]);
  await west.replicator.compare({ bucket: 'fixed', mend: true, force: true });
  await sync();
  for (const site of [east, west]) expect(await get(site, '/fixed/k')).toBe('data');
});
