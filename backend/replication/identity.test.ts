import { describe, expect, test } from 'vitest';
import { isEssential } from '../../s3db/database.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { encodeLifecycle } from '../lifecycle/rules.ts';
import { remoteRows } from '../remotes/remote_rows.ts';
import { openFar, openRoute } from './testing/pair.ts';
import { dayMs, inBucket, unreachable, type Site } from './testing/site.ts';

/** Leaves the rows as a release without identities wrote them. */
function forgetIdentity({ context }: Site): Promise<void> {
  return context.state.delete('state', Buffer.from('replication:destination:photos:far:photos/'));
}

async function setEndpoint({ context, remotes }: Site, endpoint: string): Promise<void> {
  await remoteRows.at('far').write(context.state, {
    endpoint,
    region: '',
    ca: undefined,
    bytesPerSecond: undefined,
    accessKeyId: '',
    sealedSecret: Buffer.of(),
  });
  Object.assign(remotes, { endpointOf: () => Promise.resolve(endpoint) });
}

describe.each(['s3d', 'other'] as const)('with a destination of the kind %s', (kind) => {
  async function replicated(): Promise<[Site, Site]> {
    const [near, far] = await openRoute(kind);
    await setEndpoint(near, 'first');
    for (const [at, key] of ['a', 'b', 'b', 'c'].entries()) await near.put(key, String(at));
    await near.delete('c');
    await near.send();
    return [near, far];
  }

  test.each([true, false])(
    'a new rule to another store of the same name trusts no old copy (existing objects: %s)',
    async (existingObjects) => {
      const [near] = await replicated();
      await near.set({ replication: undefined });
      const other = await openFar(near, kind);
      await near.setRules({ existingObjects });
      await near.send();
      expect(await other.contents()).toEqual(existingObjects ? await near.contents() : []);
      expect(await near.statusOf('a')).toBe(existingObjects ? 'COMPLETED' : undefined);
    },
  );

  test('a rule that is tried on one folder of another store, and then widened, trusts no old copy', async () => {
    const [near] = await replicated();
    await near.set({ replication: undefined });
    const other = await openFar(near, kind);
    await near.setRules({ prefix: 'trial/' });
    await near.put('trial/x', 'v');
    await near.send();
    await near.setRules({ existingObjects: true });
    await near.send();
    expect(await other.contents()).toEqual(await near.contents());
  });

  test('another store at a new address gets what was sent before', async () => {
    const [near] = await replicated();

    const other = await openFar(near, kind);
    await setEndpoint(near, 'second');
    near.network = unreachable;
    await near.send();
    expect(await near.replicator.status()).toMatchObject([{ isBackfilling: true, isUnconfirmed: true }]);
    near.network = undefined;
    await near.put('b', 'new');
    await near.send();
    expect(await other.contents()).toEqual(await near.contents());
    expect(await near.replicator.status()).toMatchObject([
      { backlog: 0, isBackfilling: false, isUnconfirmed: false },
    ]);
  });

  test('the same store gets nothing twice after a move, an upgrade or a new rule', async () => {
    const [near, far] = await replicated();
    await far.delete('a', (await far.history())[0]!.versionId);
    const before = await far.history();
    await setEndpoint(near, 'second').then(() => near.send());
    await forgetIdentity(near).then(() => near.send());
    expect(await far.history()).toEqual(before);
    await near.set({ replication: undefined });
    await near.setRules({ existingObjects: true });
    await near.send();
    expect(await far.contents()).toEqual(await near.contents());
  });

  test.each([
    ['nothing else', 'COMPLETED'],
    ['an upgrade', undefined],
    ['a key that may not list buckets', kind === 's3d' ? 'COMPLETED' : undefined],
  ])('copies that were all deleted there stay deleted, with %s', async (more, status) => {
    const [near, far] = await replicated();
    await near.setRules({ existingObjects: true });
    await near.put('d', 'v').then(() => near.send());
    for (const { key, versionId } of await far.history()) await far.delete(key, versionId);
    if (more === 'an upgrade') await forgetIdentity(near);
    if (more.startsWith('a key'))
      near.network = async ({ bucket }, apply) =>
        bucket === '' ? new Response(null, { status: 403 }) : apply();
    await near.send();
    await near.put('new', 'v');
    for (let i = 0; i < 2; i++) await near.send();
    expect([await far.contents(), await near.statusOf('a')]).toEqual([['new=v'], status]);
  });

  test('a bucket that was made again between two looks is filled', async () => {
    const [near] = await replicated();
    const other = await openFar(near, kind);
    await near.send();
    expect(await other.contents()).toEqual(await near.contents());
  });

  test('a refusal during the walk over recorded copies causes no duplicates', async () => {
    const [near, far] = await replicated();
    await near.set({ replication: undefined });
    await near.setRules({ existingObjects: true });
    near.network = async ({ method }, apply) =>
      method === 'HEAD' ? new Response(null, { status: 403 }) : apply();
    await near.send();
    near.network = undefined;
    await near.send();
    expect([await far.contents(), await near.backlog()]).toEqual([await near.contents(), 0]);
  });

  test('a version expires here although a change to its deleted copy has failed', async () => {
    const [near, far] = await replicated();
    await far.delete('a', (await far.history())[0]!.versionId);
    await near.engine.updateObject({ ...inBucket, key: 'a', tags: new Map([['a', 'b']]) });
    await near.set({
      lifecycle: encodeLifecycle([
        { id: 'all', enabled: true, filter: { form: 'filter' }, expiration: { days: 1 } },
      ]),
    });
    near.nowMs += 3 * dayMs;
    await near.send();
    await near.engine.runLifecycle();
    expect(await near.contents()).toContain('a=(marker)');
  });

  test('a deleted bucket is reported, and filled when it is made again', async () => {
    const [near, far] = await replicated();
    for (const { key, versionId } of await far.history()) await far.delete(key, versionId);
    await far.engine.deleteBucket(inBucket);
    await near.send();
    expect((await near.replicator.status())[0]?.lastError?.message).toContain('NoSuchBucket');
    await far.addBucket(inBucket.bucket);
    await near.send();
    expect(await far.contents()).toEqual(await near.contents());
    expect(await near.replicator.status()).toMatchObject([{ isUnconfirmed: false }]);
  });

  test('a version that is on its way to the former store is sent to the new one', async () => {
    const [near] = await replicated();
    await near.put('late', 'v');
    let other: Site | undefined;
    near.network = async ({ method }, apply) => {
      const response = await apply();
      if (method !== 'PUT' || other !== undefined) return response;
      other = await openFar(near, kind);
      await near.set({ replication: undefined });
      await near.setRules({ prefix: 'late' });
      return response;
    };
    for (let i = 0; i < 2; i++) await near.send();
    expect(await other?.contents()).toEqual(['late=v']);
  });

  test('a change to a copy that is gone is FAILED until it is mended', async () => {
    const [near, far] = await replicated();
    await far.delete('a', (await far.history())[0]!.versionId);
    await near.engine.updateObject({ ...inBucket, key: 'a', tags: new Map([['a', 'b']]) });
    await near.send();
    expect(await near.statusOf('a')).toBe('FAILED');
    expect(await near.compare({ mend: true })).toEqual(['a: missing']);
    await near.send();
    expect(await near.compare()).toEqual([]);
  });
});

test('the walk over recorded copies ends on a nearly full disk, so that lifecycle rules can free space', async () => {
  const [near] = await openRoute('s3d');
  for (const content of ['old', 'new']) await near.put('k', content);
  await near.send();
  const lifecycle = encodeLifecycle([
    { id: 'old', enabled: true, filter: { form: 'filter' }, noncurrentExpiration: { days: 1 } },
  ]);
  await near.set({ replication: undefined, lifecycle });
  // Only a walk of several pages stores its position.
  for (let i = 0; i < 256; i++) await near.delete(`z${i}`);
  await near.setRules({ prefix: 'k', existingObjects: true });
  near.fixture.state.onBatch = (batch, apply) =>
    isEssential(batch) ? apply() : Promise.reject(new UnavailableError('full'));
  near.nowMs += 3 * dayMs;
  await near.send();
  await near.engine.runLifecycle();
  expect(await near.contents()).not.toContain('k=old');
});
