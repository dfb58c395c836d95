/** Tests that new grants don't expose an old object while a paired site refuses its overwrite or deletion. */
import { describe, expect, it, vi } from 'vitest';
import { BackendError } from '../../../backend/errors.ts';
import type { NewKey } from '../../../iam/store/key_pair.ts';
import { changeIdentity } from './clients.ts';
import { key, settle, signal, statusAt, twoStores } from './two_sites.ts';

const publicPolicy = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::fixed/*' }],
});
const tooLarge = 'this is too large';

/** Returns two stores. West refuses long objects, as behind a proxy with a limit. */
async function withLimit() {
  const sites = await twoStores();
  const { world, east, west } = sites;
  const limit = { bytes: tooLarge.length - 1 };
  const putObject = west.engine.putObject.bind(west.engine);
  west.engine.putObject = (request) =>
    (request.body.sizeBytes ?? 0) > limit.bytes
      ? Promise.reject(new BackendError('EntityTooLarge', 'refused'))
      : putObject(request);
  const keys: NewKey[] = [];
  const put = async (body: string, name = 'k') => {
    world.nowMs += 2000;
    return (await east.send(`PUT /fixed/${name}`, { key, body })).headers['x-amz-version-id'];
  };
  await put('open', 'open');
  const grants = {
    'bucket policy': () => east.send('PUT /fixed?policy=', { key, body: publicPolicy }),
    'new user': async () => {
      await changeIdentity(east, { at: 'east', do: 'create', name: 'u1', says: { allow: ['read'] } }, keys);
      await changeIdentity(east, { at: 'east', do: 'key', name: 'u1', index: 0, change: 'add' }, keys);
    },
  };
  /** Returns what the grant's holder gets at west, once both sites have done all that they can. */
  const read = async () => {
    await settle(sites);
    const answers = ['k', 'open'].map((name) => west.send(`GET /fixed/${name}`, { key: keys.at(-1) }));
    return (await Promise.all(answers)).map(({ status, body }) => (status === 200 ? String(body) : status));
  };
  return { ...sites, limit, put, grants, read };
}

type Sites = Awaited<ReturnType<typeof withLimit>>;

describe.each(['bucket policy', 'new user'] as const)('a %s', (kind) => {
  async function withRefusedOverwrite() {
    const sites = await withLimit();
    await sites.put('secret');
    await sites.pair();
    await sites.sync();
    const versionId = await sites.put(tooLarge);
    await sites.sync();
    return { ...sites, versionId, grant: sites.grants[kind] };
  }

  it.each<[string, (sites: Sites & { versionId: unknown }) => unknown, string | number]>([
    ['the limit is raised', ({ limit }) => (limit.bytes = Infinity), tooLarge],
    ['the object is deleted', ({ east }) => east.send('DELETE /fixed/k', { key }), 403],
    ['the object is written again', ({ put }) => put('short'), 'short'],
    [
      'the overwrite is undone',
      ({ east, versionId }) => east.send(`DELETE /fixed/k?versionId=${String(versionId)}`, { key }),
      'secret',
    ],
  ])('waits for a refused overwrite until %s', async (_, remedy, shown) => {
    const sites = await withRefusedOverwrite();
    await sites.grant();
    expect(await sites.read()).toEqual([403, 403]);
    expect((await statusAt(sites.west)).here.problems).toEqual([
      expect.stringContaining('"k" in bucket fixed'),
    ]);
    await remedy(sites);
    expect(await sites.read()).toEqual([shown, 'open']);
    expect((await statusAt(sites.west)).here.problems).toEqual([]);
  });

  it('waits while it is unknown what the other site shows', async () => {
    const sites = await withLimit();
    await sites.pair();
    await sites.sync();
    const list = vi.spyOn(sites.west.engine, 'listObjectVersions');
    list.mockRejectedValue(new BackendError('AccessDenied', 'refused'));
    await sites.put(tooLarge);
    await sites.grants[kind]();
    expect(await sites.read()).toEqual([403, 403]);
    list.mockRestore();
    expect(await sites.read()).toEqual([403, 'open']);
  });

  it('waits for the refused deletion of the current version', async () => {
    const sites = await withLimit();
    await sites.pair();
    await sites.sync();
    const versionId = await sites.put('secret');
    await sites.sync();
    const remove = vi.spyOn(sites.west.engine, 'deleteObject');
    remove.mockRejectedValue(new BackendError('AccessDenied', 'refused'));
    await sites.east.send(`DELETE /fixed/k?versionId=${versionId}`, { key });
    await sites.grants[kind]();
    expect(await sites.read()).toEqual([403, 403]);
    remove.mockRestore();
    expect(await sites.read()).toEqual([403, 'open']);
  });

  it("doesn't wait for refused versions of a key that the other site lacks", async () => {
    const sites = await withLimit();
    await sites.pair();
    await sites.sync();
    await sites.put(tooLarge);
    await sites.put(tooLarge);
    await sites.grants[kind]();
    expect(await sites.read()).toEqual([403, 'open']);
  });

  it('lets a failover go on once the operator accepts that it waits', async () => {
    const sites = await withRefusedOverwrite();
    await sites.grant();
    await settle(sites);
    const failOver = (accept: boolean) => sites.west.sites.failOver({ force: false, accept, signal });
    await expect(failOver(false)).rejects.toThrow('"k" in bucket fixed');
    await failOver(true);
    expect(await sites.read()).toEqual([403, 403]);
    expect((await sites.west.send('PUT /fixed/later', { key })).status).toBe(200);
  });
});

/** Each returns the ID of a refused version that has replaced `secret` in a public bucket. */
describe.each<[string, string | number, (sites: Sites) => Promise<unknown>]>([
  [
    'would fill an empty site',
    403,
    async ({ east, west, put, pair }) => {
      const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
      for (const site of [east, west]) await site.send('PUT /fixed?versioning=', { key, body });
      await put('secret');
      const versionId = await put(tooLarge);
      for (const site of [east, west]) await site.send('PUT /fixed?policy=', { key, body: publicPolicy });
      await pair();
      return versionId;
    },
  ],
  [
    'was written while the bucket was private',
    'public',
    async (sites) => {
      const { east, put, grants, pair } = sites;
      await put('public');
      await pair();
      await grants['bucket policy']();
      await settle(sites);
      await east.send('DELETE /fixed?policy=', { key });
      await put('secret');
      const versionId = await put(tooLarge);
      await grants['bucket policy']();
      return versionId;
    },
  ],
  [
    'a deletion would uncover',
    'short',
    async (sites) => {
      const { east, put, grants, pair, read } = sites;
      await put('secret');
      await pair();
      await settle(sites);
      const [versionId, newestId] = [await put(tooLarge), await put('short')];
      await grants['bucket policy']();
      expect(await read()).toEqual(['short', 'open']);
      await east.send(`DELETE /fixed/k?versionId=${newestId}`, { key });
      return versionId;
    },
  ],
])('a replaced version that %s', (_, meanwhile, prepare) => {
  it('stays noncurrent when its refused successor arrives', async () => {
    const sites = await withLimit();
    await prepare(sites);
    expect(await sites.read()).toEqual([meanwhile, 'open']);
    sites.limit.bytes = Infinity;
    expect(await sites.read()).toEqual([tooLarge, 'open']);
    expect(await statusAt(sites.west)).toMatchObject({ here: { lacks: { versions: 0 } } });
  });

  it('becomes current if a client deletes its refused successor', async () => {
    const sites = await withLimit();
    const versionId = await prepare(sites);
    expect(await sites.read()).toEqual([meanwhile, 'open']);
    await sites.east.send(`DELETE /fixed/k?versionId=${String(versionId)}`, { key });
    expect(await sites.read()).toEqual(['secret', 'open']);
  });

  it("doesn't keep the operator from accepting a failover", async () => {
    const sites = await withLimit();
    await prepare(sites);
    await settle(sites);
    await sites.west.sites.failOver({ force: false, accept: true, signal });
    expect(await sites.read()).toEqual([meanwhile, 'open']);
  });
});

it('lets a client uncover the version that its own site lists, until the refused one arrives', async () => {
  const { west, limit, put, grants, pair, read } = await withLimit();
  await put('old');
  await pair();
  await read();
  await put(tooLarge);
  const newestId = await put('newest');
  await grants['bucket policy']();
  expect(await read()).toEqual(['newest', 'open']);
  await west.send(`DELETE /fixed/k?versionId=${String(newestId)}`, { key });
  expect(await read()).toEqual(['old', 'open']);
  expect((await statusAt(west)).here).toMatchObject({ has_caught_up: false, lacks: { failed: 1 } });
  limit.bytes = Infinity;
  expect(await read()).toEqual([tooLarge, 'open']);
});

it('keeps a version current whose refused successor a restore has undone', async () => {
  const sites = await withLimit();
  const { east, put, grants, pair, read } = sites;
  await pair();
  await grants['bucket policy']();
  await settle(sites);
  await put('first');
  const backup = new Map(east.machine.state.rows);
  await put(tooLarge);
  await settle(sites);
  await east.restore(backup);
  await east.resume();
  expect(await read()).toEqual(['first', 'open']);
  expect(String((await east.send('GET /fixed/k', { key })).body)).toBe('first');
});
