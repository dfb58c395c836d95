/** Copies, restores and planned failovers of a pair. */
import { expect, it, onTestFinished } from 'vitest';
import type { SitePair } from '../../../admin/sites/api.ts';
import { recheckRow } from '../../../backend/engine/rows/replication_rows.ts';
import { auditHaltedKey, Lineage } from '../../../backend/state/lineage.ts';
import { quietLogger as logger } from '../../../base/testing/quiet_logger.ts';
import { readPairStatus } from '../../../control/sites/status.ts';
import { World } from '../world.ts';
import { adminOf, PairedSite } from './site.ts';

const { signal } = new AbortController();
const key = adminOf('1');

/** Returns two stores that aren't paired yet. */
async function twoStores() {
  const world = new World({ seed: 1 });
  const [east, west] = [await PairedSite.open(world), await PairedSite.open(world)];
  for (const site of [east, west]) onTestFinished(() => site[Symbol.asyncDispose]());
  const places = { name: 'west', endpoint: west.endpoint, own_name: 'east', own_endpoint: east.endpoint };
  const pair = () =>
    east.sites.pair(
      { ...places, access_key_id: key.accessKeyId, secret_access_key: key.secretAccessKey },
      signal,
    );
  /** It takes less than the 10 seconds after which a site stores its life again. */
  const exchange = async (): Promise<void> => {
    for (const site of [east, west, east, west]) {
      world.nowMs += 300;
      await site.sites.exchange.round(signal);
    }
  };
  const sync = async (): Promise<void> => {
    for (let round = 0; round < 2; round++) {
      await exchange();
      for (const site of [east, west]) await site.replicator.runNow();
    }
    await exchange();
  };
  const resume = ({ machine: { state } }: PairedSite) =>
    new Lineage({ state, clock: { nowMs: world.clock }, randomBytes: world.randomBytes, logger }).resume([]);
  return { world, east, west, pair, exchange, sync, resume };
}

async function twoSites() {
  const stores = await twoStores();
  await stores.pair();
  await stores.sync();
  return stores;
}

async function statusAt({ sites }: PairedSite): Promise<SitePair> {
  return (await readPairStatus(sites.own, signal))!;
}

const has = async (site: PairedSite, path: string) =>
  (await site.send(`GET ${path}`, { key })).status === 200;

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
