import { describe, expect, test } from 'vitest';
import { openRoute } from './testing/pair.ts';
import { inBucket, unreachable, type Site } from './testing/site.ts';

describe('after a restore', () => {
  test.each(['sent', 'queued'])('versions that were %s at the backup hide nothing newer', async (state) => {
    const [near, far] = await openRoute('other');
    for (const key of ['changed', 'changed', 'deleted', 'same']) await near.put(key, 'old');
    if (state === 'sent') await near.send();
    const restore = await near.backUp();
    await near.put('changed', 'new');
    await near.delete('deleted');
    await near.send();
    const before = await far.history();
    await restore();
    await near.send();
    await near.compare({ mend: true });
    await near.send();
    expect(await far.history()).toEqual(before);
    expect(await near.compare()).toEqual(['changed: newer', 'deleted: newer']);
  });

  test.each(['a write', 'force'])('a version whose copy is gone is FAILED until %s decides', async (way) => {
    const [near, far] = await openRoute('other');
    await near.put('k', 'old');
    const restore = await near.backUp();
    await near.put('k', 'new');
    await near.send();
    await far.delete('k', (await far.history())[1]!.versionId);
    await restore();
    await near.send();
    expect(await far.contents()).toEqual(['k=new']);
    expect((await near.replicator.status())[0]?.failures[0]?.error).toContain('newer version');
    await (way === 'force' ? near.compare({ mend: true, force: true }) : near.put('k', 'newest'));
    for (let i = 0; i < 2; i++) await near.send();
    expect((await far.contents())[0]).toBe((await near.contents())[0]);
    expect(await near.compare()).toEqual([]);
  });

  test('mending lifts no legal hold that was placed after the backup', async () => {
    const [near, far] = await openRoute('other');
    await near.put('k', 'v');
    await near.send();
    const restore = await near.backUp();
    await near.engine.updateObject({ ...inBucket, key: 'k', legalHold: true });
    await near.send();
    await restore();
    await near.compare({ mend: true });
    await near.send();
    expect(await far.history()).toMatchObject([{ lock: { legalHold: true } }]);
  });
});

test.each(['confirmed', 'unconfirmed'])(
  'the late, %s copy of a deleted version is no newer write',
  async (how) => {
    const [near, far] = await openRoute('other');
    const deleted = [await near.put('k', '1'), await near.put('k', '2')];
    await near.put('k', '3');
    let writes = 0;
    near.network = ({ method }, apply) => {
      if (method !== 'PUT') return apply();
      if (how === 'unconfirmed') return apply().then(unreachable);
      return writes++ === 0 ? apply() : unreachable();
    };
    await near.send();
    for (const versionId of deleted) await near.delete('k', versionId);
    near.network = undefined;
    await near.send();
    expect(await far.contents()).toEqual(['k=3', 'k=1']);
  },
);

test("another store's expiry of the version before does not hold up a write that waited", async () => {
  const [near, far] = await openRoute('other');
  await near.put('k', 'old');
  await near.send();
  await near.put('k', 'new');
  near.nowMs += 60_000;
  await far.delete('k');
  await near.send();
  expect(await far.contents()).toEqual(['k=new', 'k=(marker)', 'k=old']);
});

describe('back to the source of a migration, which has lost the oldest version', () => {
  async function migrated(top: 'object' | 'marker'): Promise<[Site, Site]> {
    const [near, far] = await openRoute('other');
    await near.set({ replication: undefined });
    for (const site of [near, far]) {
      for (const mtimeMs of [1, 2, 3]) {
        const foreign = { kind: 'import', versionId: `id-${mtimeMs}`, mtimeMs } as const;
        if (mtimeMs === 3 && top === 'marker')
          await site.engine.deleteObject({ ...inBucket, key: 'k', foreign });
        else await site.put('k', String(mtimeMs), { foreign });
      }
    }
    await far.delete('k', 'id-1');
    return [near, far];
  }

  test.each([
    ['object', 'backfill'],
    ['object', 'mending'],
    ['marker', 'backfill'],
  ] as const)('the current %s is current there after the %s', async (top, way) => {
    const [near, far] = await migrated(top);
    await near.setRules({ existingObjects: way === 'backfill' });
    if (way === 'mending') await near.compare({ mend: true });
    await near.send();
    const [current] = await near.contents();
    expect(await far.contents()).toEqual([current, 'k=1', current, 'k=2']);
    expect(await near.compare()).toEqual([]);
  });

  test('a deleted key does not return if the rule leaves markers out', async () => {
    const [near, far] = await migrated('marker');
    await near.setRules({ existingObjects: true, deleteMarkers: false });
    await near.send();
    expect(await far.contents()).toEqual(['k=(marker)', 'k=2']);
    expect(await near.compare()).toEqual(['k: failed']);
  });
});

test("a version below a marker in another s3d is hidden, and mending leaves a client's marker on top", async () => {
  const [near, far] = await openRoute('s3d');
  await near.put('k', 'v');
  await near.send();
  await far.delete('k');
  expect(await near.compare({ mend: true })).toEqual(['k: hidden', 'k: extra']);
  await near.send();
  expect(near.remotes.calls.filter(({ method, query }) => method === 'PUT' && query.size === 0)).toHaveLength(
    2,
  );
  expect(await far.contents()).toEqual(['k=(marker)', 'k=v']);
});

test('a buried version with the same content is not taken for the copy of the current one', async () => {
  const [near, far] = await openRoute('other');
  const ids = [await near.put('k', 'A'), await near.put('k', 'B')];
  await near.send();
  for (const id of ids) await near.delete('k', id);
  near.nowMs += 500;
  await near.put('k', 'A');
  await near.send();
  expect(await near.statusOf('k')).toBe('FAILED');
  await near.compare({ mend: true, force: true });
  await near.send();
  expect(await far.contents()).toEqual(['k=A', 'k=B', 'k=A']);
});

test('a restored queue leaves the later tags and hold of its copy', async () => {
  const [near, far] = await openRoute('other');
  await near.put('k', '1', { lock: { legalHold: false } });
  const restore = await near.backUp();
  const tags = new Map([['keep', 'yes']]);
  await near.engine.updateObject({ ...inBucket, key: 'k', tags, legalHold: true });
  await near.send();
  await restore();
  await near.send();
  expect(await far.history()).toMatchObject([{ tags, lock: { legalHold: true } }]);
});
