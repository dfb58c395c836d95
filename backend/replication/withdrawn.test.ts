/** Paired sites without `-deletions on` have the same current versions, and keep the bytes of what the other one deletes. */
import { expect, onTestFinished, test } from 'vitest';
import type { EngineOptions } from '../engine/engine.ts';
import { BackendError } from '../errors.ts';
import { encodeLifecycle } from '../lifecycle/rules.ts';
import { NOTICES_HEADER } from './protocol.ts';
import { dayMs, inBucket, pairWith, Site } from './testing/site.ts';

async function openPair(ofWest: Partial<EngineOptions> = {}): Promise<[east: Site, west: Site]> {
  const east = await Site.open();
  const west = await Site.open({ clock: () => east.nowMs, ...ofWest });
  for (const site of [east, west]) onTestFinished(() => site[Symbol.asyncDispose]());
  const pair = { ...pairWith('open'), deleteVersions: false };
  await Promise.all([east.pair(west, pair), west.pair(east, pair)]);
  await sync(east, west);
  return [east, west];
}

async function sync(...sites: Site[]): Promise<void> {
  for (let round = 0; round < 3; round++) for (const site of sites) await site.send();
  for (const site of sites) expect(await site.backlog()).toBe(0);
}

function expire(site: Site, actions: object | undefined): Promise<void> {
  const rule = { id: 'rule', enabled: true, filter: { form: 'filter' } } as const;
  return site.set({ lifecycle: actions && encodeLifecycle([{ ...rule, ...actions }]) });
}

async function runRules(east: Site, site: Site, days: number): Promise<void> {
  east.nowMs += days * dayMs;
  await site.engine.runLifecycle();
}

const newestId = async (site: Site) => (await site.history())[0]!.versionId;

/** Runs work while east takes west for a release before 0.20, which leaves a deletion at its site. */
async function asEarlier(east: Site, work: () => Promise<void>): Promise<void> {
  east.network = async (_call, apply) => {
    const response = await apply();
    response.headers.delete(NOTICES_HEADER);
    return response;
  };
  await east.restart();
  await work();
  await east.send();
  expect(await east.backlog()).toBe(0);
  east.network = undefined;
  await east.restart();
}

test('a deleted version stays below the others with its ID and time, and a marker goes', async () => {
  const [east, west] = await openPair();
  await east.put('k', 'good');
  east.nowMs += 5000;
  const bad = await east.put('k', 'bad');
  await east.delete('k');
  await sync(east, west);
  const [marker, before] = await west.history();
  await east.delete('k', marker!.versionId);
  await east.delete('k', bad);
  await sync(east, west);
  expect([await east.contents(), await west.contents()]).toEqual([['k=good'], ['k=good', 'k=bad']]);
  expect((await west.history())[1]).toEqual({ ...before, isWithdrawn: true });
  expect([await east.compare(), await west.compare({ mend: true })]).toEqual([
    ['k: deleted'],
    ['k: deleted'],
  ]);

  await west.compare({ mend: true, force: true });
  await sync(west, east);
  for (const site of [east, west]) expect(await site.contents()).toEqual(['k=bad', 'k=good']);
});

test('a key that was deleted as a whole is hidden, and removing that marker takes the deletion back', async () => {
  const [east, west] = await openPair();
  const ids = [await east.put('k', 'old'), await east.put('k', 'new')];
  await sync(east, west);
  for (const id of ids) await east.delete('k', id);
  await sync(east, west);
  expect(await west.contents()).toEqual(['k=(marker)', 'k=new', 'k=old']);
  await west.delete('k', await newestId(west));
  await sync(west, east);
  expect([await east.contents(), await west.contents()]).toEqual([['k=new'], ['k=new', 'k=old']]);

  for (const id of ids.toReversed()) await west.delete('k', id);
  expect(await west.contents()).toEqual([]);
});

test('a lock stays with a withdrawn version', async () => {
  const [east, west] = await openPair();
  await east.put('k', 'good');
  const versionId = await east.put('k', 'bad');
  await sync(east, west);
  await west.engine.updateObject({ ...inBucket, key: 'k', versionId, legalHold: true });
  await east.delete('k', versionId);
  await sync(east, west);
  expect(await west.contents()).toEqual(['k=good', 'k=bad']);
  await expect(west.delete('k', versionId)).rejects.toMatchObject({ code: 'AccessDenied' });
});

test('a withdrawn version counts as noncurrent from its withdrawal', async () => {
  const [east, west] = await openPair();
  await east.put('k', 'good');
  const bad = await east.put('k', 'bad');
  await sync(east, west);
  east.nowMs += 100 * dayMs;
  await east.delete('k', bad);
  await sync(east, west);
  await expire(west, { noncurrentExpiration: { days: 10 } });
  await runRules(east, west, 9);
  expect(await west.contents()).toEqual(['k=good', 'k=bad']);
  await runRules(east, west, 3);
  expect(await west.contents()).toEqual(['k=good']);
});

test.each([
  { expiring: 'west', contents: ['k=old'] },
  { expiring: 'east', contents: [] },
])(
  'the site that removes a marker decides what lies below it, if $expiring has expired that',
  async ({ expiring, contents }) => {
    const [east, west] = await openPair();
    await east.put('k', 'old');
    await east.delete('k');
    await sync(east, west);
    const site = expiring === 'east' ? east : west;
    await expire(site, { noncurrentExpiration: { days: 1 } });
    await runRules(east, site, 3);
    await east.delete('k', await newestId(east));
    await sync(east, west);
    expect(await east.contents()).toEqual(contents);
    expect(await west.contents()).toEqual(contents.length > 0 ? contents : ['k=(marker)', 'k=old']);
  },
);

test("an expiry reaches a site that has never run the rule, and so does the removal of the rule's marker", async () => {
  const [east, west] = await openPair();
  await east.put('k', 'content');
  await sync(east, west);
  await expire(east, { expiration: { days: 1 } });
  await runRules(east, east, 3);
  await expire(east, undefined);
  await sync(east, west);
  expect(await west.contents()).toEqual(['k=(marker)', 'k=content']);
  await west.delete('k', await newestId(west));
  await sync(west, east);
  for (const site of [east, west]) expect(await site.contents()).toEqual(['k=content']);
});

test.each(['east', 'west'])(
  'mending at %s makes up for the deletions that an earlier release has missed',
  async (at) => {
    const [east, west] = await openPair();
    for (const key of ['deleted', 'spoiled']) await east.put(key, 'good');
    await east.delete('deleted');
    const [marker, bad] = [await newestId(east), await east.put('spoiled', 'bad')];
    await sync(east, west);
    await asEarlier(east, async () => {
      await east.delete('deleted', marker);
      await east.delete('spoiled', bad);
    });
    await expire(west, { noncurrentExpiration: { days: 1 } });
    await runRules(east, west, 3);
    expect(await west.contents()).toEqual(['deleted=(marker)', 'spoiled=bad']);

    const site = at === 'east' ? east : west;
    expect(await site.compare()).toEqual(
      expect.arrayContaining(['deleted: undeleted', 'spoiled: undeleted']),
    );
    await site.compare({ mend: true });
    await sync(east, west);
    expect(await east.contents()).toEqual(['deleted=good', 'spoiled=good']);
    expect(await west.contents()).toEqual(['deleted=good', 'spoiled=good', 'spoiled=bad']);
    expect(await site.compare()).toEqual(['spoiled: deleted']);
  },
);

test('without a record of the deletion, only a forced mending decides', async () => {
  const [east, west] = await openPair();
  await east.put('k', 'older');
  const newer = await east.put('k', 'newer');
  await sync(east, west);
  await east.set({ site: undefined, replication: undefined });
  await east.delete('k', newer);
  await east.pair(west, { ...pairWith('open'), deleteVersions: false });
  for (const site of [east, west]) expect(await site.compare({ mend: true })).toContain('k: ambiguous');
  await sync(east, west);
  expect([await east.contents(), await west.contents()]).toEqual([['k=older'], ['k=newer', 'k=older']]);
  await west.compare({ mend: true, force: true });
  await sync(west, east);
  expect(await east.contents()).toEqual(['k=newer', 'k=older']);
});

test('a site that is being upgraded withdraws nothing, and holds up no queue', async () => {
  const requireFormat = (version: number) =>
    version < 13
      ? Promise.resolve()
      : Promise.reject(new BackendError('ServiceUnavailable', 'Upgrade first.'));
  const [east, west] = await openPair({ requireFormat });
  const id = await east.put('k', 'content');
  await sync(east, west);
  await east.delete('k', id);
  await sync(east, west);
  expect(await west.contents()).toEqual(['k=content']);
});
