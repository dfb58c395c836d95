/** Copies, restores and planned failovers of a pair. */
import { expect, it } from 'vitest';
import { recheckRow } from '../../../backend/engine/rows/replication_rows.ts';
import { auditHaltedKey } from '../../../backend/state/lineage.ts';
import { calls } from '../../../control/sites/protocol.ts';
import { pairReadiness } from '../../../control/sites/status.ts';
import { changeIdentity } from './clients.ts';
import type { PairedSite } from './site.ts';
import { has, key, signal, statusAt, twoSites, twoStores } from './two_sites.ts';

const halt = (site: PairedSite) => site.machine.state.set('state', auditHaltedKey, Buffer.from('restored'));

it.each(['restore', 'restore that was resumed at once', 'copy'])(
  'begins a new life after a %s, however recent its state is',
  async (kind) => {
    const { east, west, sync, resume } = await twoSites();
    const backup = new Map(east.machine.state.rows);
    await west.send('PUT /fixed/k', { key });
    await west.replicator.runNow();
    if (kind === 'copy') east.disk = 'second';
    await east.restart(backup);
    if (kind !== 'copy') await halt(east);
    const expectNoClaim = async (): Promise<void> => {
      for (const { here, there } of [await statusAt(east), await statusAt(west)])
        expect([here.has_caught_up, there.has_caught_up]).toEqual([false, false]);
      expect((await statusAt(east)).here.lacks?.is_complete).not.toBe(true);
    };
    await expectNoClaim();
    await (kind.includes('resumed') ? resume(east) : east.sites.confirm());
    await expectNoClaim();

    await east.sites.exchange.round(signal);
    const walk = recheckRow({ bucket: 'fixed', remote: 'west', destination: 'fixed' });
    expect(await walk.read(east.machine.state)).toBeDefined();
    await expectNoClaim();
    await sync();
    expect(await has(east, '/fixed/k')).toBe(true);
    expect(await statusAt(east)).toMatchObject({ needs_confirmation: false, here: { has_caught_up: true } });
  },
);

it.each(['restored', 'copied'])('takes no bucket, version or order from a site that was %s', async (kind) => {
  const { east, west, sync } = await twoSites();
  if (kind === 'copied') east.disk = 'second';
  else await halt(east);
  await east.restart();
  await east.send('PUT /drill', { key });
  await east.send('PUT /fixed/of-east', { key });
  await west.send('PUT /fixed/of-west', { key });
  await east.sites.failOver({ force: true, signal });
  await sync();
  expect([await has(west, '/drill'), await has(west, '/fixed/of-east')]).toEqual([false, false]);
  expect((await statusAt(west)).here.writes).toBe('open');
  // The original would never get a version that a copy has taken.
  expect(await has(east, '/fixed/of-west')).toBe(kind === 'restored');
});

it('fences a copy, because it may be the real site after a move', async () => {
  const { east, west } = await twoSites();
  east.disk = 'second';
  await east.restart();
  await west.sites.failOver({ force: true, signal });
  await east.sites.exchange.round(signal);
  expect((await east.send('PUT /fixed/k', { key })).status).toBe(503);
});

/** Lets a site speak as a release before 0.20 does. */
function makeOlder({ sites }: PairedSite): void {
  const answer = sites.answer.bind(sites);
  sites.answer = async (call) => {
    if (call.name !== 'hello') return answer(call);
    const body = JSON.stringify({
      ...calls.hello.body.parse(JSON.parse(call.body)),
      sendableWithout: undefined,
    });
    const found = await answer({ ...call, body });
    if (!('json' in found)) return found;
    const isNew = (name: string): boolean => ['tried', 'failures', 'isAccepted'].includes(name);
    return {
      json: JSON.stringify(JSON.parse(found.json), (name, value: unknown) =>
        isNew(name) ? undefined : value,
      ),
    };
  };
  const meet = sites.own.meet.bind(sites.own);
  sites.own.meet = async (...args) => {
    const { pair, ...reports } = await meet(...args);
    return { ...reports, pair: { ...pair, order: { ...pair.order, isAccepted: undefined } } };
  };
}

/** Deletes a bucket at one site, while the other one keeps a version in it. */
async function deleteBucket(site: PairedSite, sync: () => Promise<void>): Promise<void> {
  await site.send('PUT /gone', { key });
  const { headers } = await site.send('PUT /gone/k', { key });
  await sync();
  await site.send(`DELETE /gone/k?versionId=${String(headers['x-amz-version-id'])}`, { key });
  expect((await site.send('DELETE /gone', { key })).status).toBe(204);
  await sync();
}

/** Stores a version that can't be sent, because its content is lost. */
async function loseContent(site: PairedSite): Promise<void> {
  const before = new Set(site.machine.contents.keys());
  await site.send('PUT /fixed/lost', { key, body: 'content' });
  for (const name of site.machine.contents.keys()) if (!before.has(name)) site.machine.contents.delete(name);
}

const obstacles = ['bucket deleted at east', 'bucket deleted at west', 'failed version'];

it.each(
  obstacles.flatMap((obstacle) =>
    ['failOver', 'failBack'].flatMap((order) =>
      [false, true].map((isOlder) => ({ obstacle, order, isOlder })),
    ),
  ),
)('accepts a $obstacle in a $order, and waits for the rest; older: $isOlder', async (one) => {
  const { world, east, west, exchange, sync } = await twoSites();
  // The operator is at east. A failover opens east, and a failback west.
  const [fenced, open] = one.order === 'failOver' ? [east, west] : [west, east];
  if (one.isOlder) makeOlder(west);
  await open.sites.failOver({ force: false, signal });
  await sync();
  if (one.obstacle === 'failed version') await loseContent(open);
  else {
    await open.sites.failBack({ force: true, signal });
    await sync();
    await deleteBucket(one.obstacle.endsWith('east') ? east : west, sync);
    await open.sites.failOver({ force: true, signal });
  }
  await sync();
  world.nowMs += 120_000;
  await open.send('PUT /fixed/late', { key });
  await open.send('PUT /fixed?tagging', {
    key,
    body: '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>',
  });
  if (fenced === east) await expect(east.sites.failOver({ force: false, signal })).rejects.toThrow('-accept');

  await east.sites[fenced === east ? 'failOver' : 'failBack']({ force: false, accept: true, signal });
  const state = async () => (await statusAt(east))[fenced === east ? 'here' : 'there'];
  for (let round = 0; round < 3; round++) await exchange();
  expect(await state()).toMatchObject({ writes: 'opening', has_all_sendable: false });
  await sync();
  await sync();
  expect(await state()).toMatchObject({ writes: 'open', has_all_sendable: true, has_caught_up: false });
  expect([await has(fenced, '/fixed/late'), await has(fenced, '/fixed?tagging')]).toEqual([true, true]);
});

it('lists a version that fails, and keeps the fence unless that is accepted', async () => {
  const { east, west, sync } = await twoSites();
  await east.sites.failOver({ force: false, signal });
  await loseContent(east);
  await east.sites.failBack({ force: false, signal });
  await sync();
  await sync();
  expect((await statusAt(west)).here).toMatchObject({
    writes: 'opening',
    has_caught_up: false,
    lacks: {
      failures: [
        { bucket: 'fixed', key: 'lost', error: expect.stringContaining('not on the disks') as unknown },
      ],
    },
  });
});

it('accepts namesakes, but waits for a revocation', async () => {
  const { east, west, sync } = await twoSites();
  const create = (site: PairedSite, name: string) =>
    changeIdentity(
      site,
      { at: 'east', do: 'create', name, says: site === west ? { allow: ['location'] } : {} },
      [],
    );
  for (const site of [east, west]) await create(site, 'u1');
  await create(west, 'u2');
  await sync();
  await east.sites.failOver({ force: false, accept: true, signal });
  await sync();
  expect((await statusAt(east)).here).toMatchObject({ has_all_sendable: true, has_caught_up: false });
  await changeIdentity(west, { at: 'west', do: 'remove', name: 'u2' }, []);
  await west.sites.exchange.round(signal);
  expect((await statusAt(east)).here.has_all_sendable).toBe(false);
  await sync();
  expect((await statusAt(east)).here.has_all_sendable).toBe(true);
});

/** Returns whether `/health/write` passes at each site. */
const probe = (...sites: PairedSite[]) =>
  Promise.all(
    sites.map(async ({ sites }) => Object.values(await pairReadiness(sites.own.engine)).flat().length === 0),
  );

it.each([
  { data: ['east'], ready: [true, false] },
  { data: ['west'], ready: [false, true] },
  { data: ['east', 'west'], ready: [true, true] },
] as const)('sends clients only to $data while a new pair is filled', async ({ data, ready }) => {
  const { pair, exchange, sync, ...stores } = await twoStores();
  const { east, west } = stores;
  for (const name of data) await stores[name].send(`PUT /fixed/${name}`, { key });
  for (let time = 0; time < 2; time++) {
    await pair();
    expect(await probe(east, west)).toEqual(ready);
    await exchange();
    expect(await probe(east, west)).toEqual(ready);
  }
  await sync();
  await sync();
  expect(await probe(east, west)).toEqual([true, true]);
  await pair();
  expect(await probe(east, west)).toEqual([true, true]);
});

it('sends clients away from a restored site, unless the other one is no better', async () => {
  const { east, west, exchange, sync, resume } = await twoSites();
  await halt(east);
  await exchange();
  expect(await probe(east, west)).toEqual([false, true]);
  await halt(west);
  await exchange();
  expect(await probe(east, west)).toEqual([true, true]);
  for (const { sites } of [east, west]) await sites.confirm();
  await sync();
  await resume(east);
  await exchange();
  expect(await probe(east, west)).toEqual([true, true]);

  west.isReachable = false;
  await halt(east);
  await east.sites.exchange.round(signal);
  expect(await probe(east)).toEqual([false]);
  await east.sites.failOver({ force: true, signal });
  expect(await probe(east)).toEqual([true]);
});

it('sends clients away from a moved site until it has the writes that it has missed', async () => {
  const { world, east, west, exchange, sync } = await twoSites();
  world.nowMs += 60_000;
  await west.send('PUT /fixed/missed', { key });
  east.disk = 'second';
  await east.restart();
  await east.sites.confirm();
  // Only the walks end, as if the version were large.
  const admits = west.sites.own.engine.pair.admits;
  west.sites.own.engine.pair.admits = () => Promise.resolve(undefined);
  await sync();
  await exchange();
  expect(await probe(east)).toEqual([false]);
  west.sites.own.engine.pair.admits = admits;
  await sync();
  expect([await has(east, '/fixed/missed'), ...(await probe(east))]).toEqual([true, true]);
});
