/** Copies, restores and planned failovers of a pair. */
import { expect, it, onTestFinished } from 'vitest';
import type { SitePair } from '../../../admin/sites/api.ts';
import { queueEntries, queuePrefix, recheckRow } from '../../../backend/engine/rows/replication_rows.ts';
import { pairRow } from '../../../backend/engine/paired_buckets.ts';
import { BackendError } from '../../../backend/errors.ts';
import { auditHaltedKey, Lineage } from '../../../backend/state/lineage.ts';
import { quietLogger as logger } from '../../../base/testing/quiet_logger.ts';
import { pairReadiness, pairWarnings, readPairStatus } from '../../../control/sites/status.ts';
import { waitOfGrant } from '../../../control/sites/late_grants.ts';
import { progressRow, readProgress } from '../../../control/sites/progress.ts';
import { calls } from '../../../control/sites/protocol.ts';
import { World } from '../world.ts';
import { changeIdentity } from './clients.ts';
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

it.each(['runs', 'is stopped'])(
  "holds a disk's clone back, and warns, while the original %s",
  async (original) => {
    const { world, east, west } = await twoSites();
    await using clone = await east.copy({ isClone: true });
    east.isReachable = original === 'runs';
    await clone.send('PUT /fixed/k', { key });
    for (let round = 0; round < 15; round++) {
      for (const site of [clone, ...(east.isReachable ? [east] : []), west]) {
        world.nowMs += 5000;
        await site.sites.exchange.round(signal);
      }
      await clone.replicator.runNow();
    }
    expect(await has(west, '/fixed/k')).toBe(false);
    expect(await pairWarnings(clone.sites.own.engine)).toContainEqual(expect.stringContaining('clone'));
    if (east.isReachable) expect(await pairWarnings(east.sites.own.engine)).toEqual([]);
    await expect(clone.sites.unpair({ force: false, signal })).rejects.toThrow('clone');
    await clone.sites.unpair({ force: true, signal });
    expect((await statusAt(west)).is_ending).toBe(false);
  },
);

it('sends again after a restart, as soon as the other site has reached it', async () => {
  const { east, west, exchange } = await twoSites();
  await east.restart();
  await east.send('PUT /fixed/k', { key });
  await exchange();
  await east.replicator.runNow();
  expect(await has(west, '/fixed/k')).toBe(true);
});

it('lets an operator vouch for a site that the other one cannot reach', async () => {
  const { world, east, west, exchange } = await twoSites();
  await east.restart();
  east.isReachable = false;
  await east.send('PUT /fixed/k', { key });
  await exchange();
  world.nowMs += 61_000;
  await exchange();
  expect((await statusAt(east)).here.problems).toEqual([expect.stringContaining("hasn't reached")]);
  expect(await east.sites.confirm()).toBe(true);
  await east.replicator.runNow();
  expect(await has(west, '/fixed/k')).toBe(true);
  expect(await pairWarnings(east.sites.own.engine)).toEqual([]);
});

it("doesn't wait long for a call that a gateway of an earlier release may have got", async () => {
  const { world, east, west, exchange } = await twoSites();
  await east.restart();
  east.isReachable = false;
  Object.assign(east.sites.own.engine, {
    requireFormat: (version: number) =>
      version < 14 ? Promise.resolve() : Promise.reject(new BackendError('ServiceUnavailable', 'Upgrade.')),
  });
  await east.send('PUT /fixed/k', { key });
  await exchange();
  world.nowMs += 61_000;
  await exchange();
  await east.replicator.runNow();
  expect(await has(west, '/fixed/k')).toBe(true);
  expect(await pairWarnings(east.sites.own.engine)).toEqual([]);
});

it('opens no bucket at a restored site while a deleted version waits to be withdrawn', async () => {
  const { world, east, west, sync, exchange } = await twoSites();
  const { headers } = await east.send('PUT /fixed/k', { key, body: 'secret' });
  await sync();
  const backup = new Map(east.machine.state.rows);
  await west.send(`DELETE /fixed/k?versionId=${headers['x-amz-version-id']}`, { key });
  await sync();
  world.nowMs += 5000;
  const grant = { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::fixed/*' };
  await west.send('PUT /fixed?policy=', {
    key,
    body: JSON.stringify({ Version: '2012-10-17', Statement: [grant] }),
  });
  await sync();
  await east.restore(backup);
  await east.sites.confirm();
  await exchange();
  await west.replicator.runNow();
  world.nowMs += 11_000;
  await west.send('PUT /fixed/k', { key, body: 'public' });
  const read = async () => (await east.send('GET /fixed/k', { key: undefined })).body.toString();
  for (let round = 0; round < 2; round++) {
    await exchange();
    await east.replicator.runNow();
    world.nowMs += 11_000;
    await exchange();
    expect(await read()).not.toBe('secret');
  }
  for (let round = 0; round < 3; round++) {
    world.nowMs += 120_000;
    await sync();
  }
  expect(await read()).toBe('public');
});

it('lets any gateway unpair once the other site has reached the store', async () => {
  const { world, east, west, exchange } = await twoSites();
  await east.restart();
  const idle = east.newGateway();
  await idle.exchange.round(signal);
  await exchange();
  world.nowMs += 11_000;
  await east.sites.exchange.round(signal);
  await idle.unpair({ force: true, signal });
  expect((await statusAt(west)).is_ending).toBe(true);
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

it('sends nothing after a step of its clock until it is called, because it may be a resumed snapshot', async () => {
  const { east, west, sync } = await twoSites();
  east.steppedMs += 3_600_000;
  await east.send('PUT /fixed/k', { key });
  await east.replicator.runNow();
  expect(await has(west, '/fixed/k')).toBe(false);
  await sync();
  expect(await has(west, '/fixed/k')).toBe(true);
});

const refused = { message: 'full', atMs: 1, attempts: 1, epoch: 'e', isRefusal: true, isPermanent: false };

it.each([
  { entry: 'is from before the restore', laterMs: 0, change: {}, waits: true },
  { entry: 'is from after the restore', laterMs: 2000, change: {}, waits: false },
  {
    entry: 'has replaced one from before the restore',
    laterMs: 2000,
    change: { wasWaiting: true },
    waits: true,
  },
  {
    entry: 'was refused',
    laterMs: 0,
    change: { failure: { ...refused, blocksKey: false, isUndecided: true } },
    waits: true,
  },
  { entry: 'is unreadable', laterMs: 0, change: { failure: { ...refused, blocksKey: false } }, waits: false },
] as const)(
  'a grant for a restored site whose entry $entry waits: $waits',
  async ({ laterMs, change, waits }) => {
    const { world, east } = await twoSites();
    const { engine } = east.sites.own;
    const pair = (await pairRow.read(engine.state))!;
    const { headers } = await east.send('PUT /fixed/k', { key });
    const progress = await readProgress(engine.state, pair);
    await progressRow.write(engine.state, { json: { ...progress, restoredMs: world.nowMs + 1000 } });
    const route = { bucket: 'fixed', remote: pair.remote, destination: 'fixed' };
    const row = (await engine.state.scan({ table: 'state', prefix: queuePrefix(route), limit: 1 })).items[0]!;
    const entry = queueEntries.decode(row.value);
    expect(entry.versionId).toBe(headers['x-amz-version-id']);
    await queueEntries
      .withKey(row.key)
      .write(engine.state, { ...entry, ...change, queuedMs: entry.queuedMs + laterMs });
    const other = {
      call: () => Promise.resolve({ isOwed: false, lifeSinceMs: progress.life.sinceMs }),
    } as never;
    expect((await waitOfGrant(engine, { pair, other, bucket: 'fixed', beforeMs: 0 })) !== undefined).toBe(
      waits,
    );
  },
);

const publicPolicy = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::fixed/*' }],
});

async function settle({ world, sync }: Awaited<ReturnType<typeof twoSites>>): Promise<void> {
  for (let round = 0; round < 5; round++) {
    world.nowMs += 1_000_000;
    await sync();
  }
}

it.each(['deleted', 'unsent'])(
  'gives a restored site its grant, although a client has overwritten the key "%s" that the grant waits for',
  async (name) => {
    const sites = await twoSites();
    const { world, east, west, sync, exchange } = sites;
    const { headers } = await east.send('PUT /fixed/deleted', { key, body: 'secret' });
    await sync();
    const backup = new Map(east.machine.state.rows);
    await west.send(`DELETE /fixed/deleted?versionId=${headers['x-amz-version-id']}`, { key });
    await sync();
    world.nowMs += 5000;
    await west.send('PUT /fixed?policy=', { key, body: publicPolicy });
    await sync();
    await east.restore(backup);
    await exchange();
    await east.send('PUT /fixed/unsent', { key, body: 'old' });
    await east.resume();
    await exchange();
    world.nowMs += 2000;
    await east.send(`PUT /fixed/${name}`, { key, body: 'new' });
    const read = async () => String((await west.send(`GET /fixed/${name}`, { key: undefined })).body);
    await east.replicator.runNow();
    expect(await read()).not.toBe('new');
    await settle(sites);
    expect([await has(east, '/fixed?policy='), await read()]).toEqual([true, 'new']);
  },
);

/** Returns a pair whose restored and fenced site has a version that the other one refuses, and then gets a grant. */
async function withRefusedVersion() {
  const sites = await twoSites();
  const { world, east, west, sync } = sites;
  const { headers } = await east.send('PUT /fixed/k', { key, body: 'x' });
  const put = west.engine.putObject.bind(west.engine);
  west.engine.putObject = (request) =>
    request.key === 'k' ? Promise.reject(new BackendError('InvalidArgument', 'refused')) : put(request);
  await sync();
  const backup = new Map(east.machine.state.rows);
  await west.sites.failOver({ force: true, signal });
  world.nowMs += 5000;
  await west.send('PUT /fixed?policy=', { key, body: publicPolicy });
  await east.restore(backup);
  await east.resume();
  await settle(sites);
  return { ...sites, versionId: headers['x-amz-version-id'] };
}

it('names the refused version that a grant waits for, and fails over only if the operator accepts that', async () => {
  const sites = await withRefusedVersion();
  const { east, versionId } = sites;
  const failOver = (accept: boolean) => east.sites.failOver({ force: false, accept, signal });
  await expect(failOver(false)).rejects.toThrow(`refuses version ${versionId} of "k"`);
  await failOver(true);
  await settle(sites);
  expect((await east.send('PUT /fixed/later', { key })).status).toBe(200);
  expect(await has(east, '/fixed?policy=')).toBe(false);
  await east.send(`DELETE /fixed/k?versionId=${versionId}`, { key });
  await settle(sites);
  expect([await has(east, '/fixed?policy='), await has(sites.west, '/fixed/later')]).toEqual([true, true]);
});

it('warns at a clone whose clock was set back', async () => {
  const { world, east } = await twoSites();
  await using clone = await east.copy({ isClone: true });
  await clone.sites.exchange.round(signal);
  world.nowMs -= 7_200_000;
  expect(await pairWarnings(clone.sites.own.engine)).toContainEqual(expect.stringContaining('clone'));
});

/** Restores east from a backup that has the effects of `before`. West has made a grant after those of `after`. */
async function restoredBeforeGrant(
  steps: Partial<
    Record<'before' | 'after', (sites: Awaited<ReturnType<typeof twoSites>>) => Promise<unknown>>
  >,
  policy = publicPolicy,
) {
  const sites = await twoSites();
  const { world, east, west, exchange } = sites;
  await steps.before?.(sites);
  const backup = new Map(east.machine.state.rows);
  await steps.after?.(sites);
  await east.restore(backup);
  await east.resume();
  world.nowMs += 5000;
  await west.send('PUT /fixed?policy=', { key, body: policy });
  await exchange();
  world.nowMs += 2000;
  return sites;
}

it("checks a restored site's unsent version without delivering it or calling it failed", async () => {
  const sites = await restoredBeforeGrant({
    before: ({ east }) => east.send('PUT /fixed/k', { key, body: 'x' }),
  });
  const { east, west, sync } = sites;
  await east.replicator.runNow();
  expect(await has(west, '/fixed/k')).toBe(false);
  expect((await east.send('HEAD /fixed/k', { key })).headers['x-amz-replication-status']).toBe('PENDING');
  await sync();
  expect([await has(east, '/fixed?policy='), await has(west, '/fixed/k')]).toEqual([true, true]);
});

it.each([true, false])(
  'withdraws a restored version without bytes that the other site has deleted; with a grant: %s',
  async (hasGrant) => {
    let path = '';
    const sites = await restoredBeforeGrant({
      before: async ({ east, sync }) => {
        const { headers } = await east.send('PUT /fixed/secret', { key, body: 'x' });
        path = `/fixed/secret?versionId=${headers['x-amz-version-id']}`;
        await sync();
      },
      after: async ({ east, west, sync }) => {
        await west.send(`DELETE ${path}`, { key });
        await sync();
        east.machine.contents.clear();
      },
    });
    if (!hasGrant) await sites.west.send('DELETE /fixed?policy=', { key });
    await settle(sites);
    expect(await has(sites.east, '/fixed?policy=')).toBe(hasGrant);
    expect(String((await sites.east.send('GET /fixed', { key })).body)).not.toContain('<Key>secret</Key>');
  },
);

it('gives a restored site its grant, although one key has several pages of unsent versions', async () => {
  const sites = await restoredBeforeGrant({
    before: async ({ world, east }) => {
      for (let count = 0; count < 300; count++, world.nowMs++) await east.send('PUT /fixed/hot', { key });
    },
  });
  await sites.east.send('PUT /fixed/hot', { key, body: 'new' });
  await settle(sites);
  expect(String((await sites.west.send('GET /fixed/hot', { key: undefined })).body)).toBe('new');
});

it('gives a restored site its grant, however many new versions wait for it', async () => {
  const { world, east } = await restoredBeforeGrant({});
  await east.replicator.runNow();
  const { engine } = east.sites.own;
  const pair = (await pairRow.read(engine.state))!;
  const prefix = queuePrefix({ bucket: 'fixed', remote: pair.remote, destination: 'fixed' });
  const operations = Array.from({ length: 20_001 }, (_, at) =>
    queueEntries
      .withKey(Buffer.concat([prefix, Buffer.from(String(at))]))
      .put({ key: String(at), versionId: 'null', sizeBytes: 0, queuedMs: world.nowMs }),
  );
  while (operations.length > 0)
    await engine.state.batch({ conditions: [], operations: operations.splice(0, 500) });
  const { life } = await readProgress(engine.state, pair);
  const other = { call: () => Promise.resolve({ isOwed: false, lifeSinceMs: life.sinceMs }) } as never;
  expect(await waitOfGrant(engine, { pair, other, bucket: 'fixed', beforeMs: 0 })).toBeUndefined();
});

it('tells the other site of a forced unpair at an idle gateway, long after a step of its clock', async () => {
  const sites = await twoSites();
  const { east, west } = sites;
  const { pair } = east.sites.own.engine;
  const { admits } = pair;
  const idle = east.newGateway();
  pair.admits = admits;
  await idle.exchange.round(signal);
  await sites.sync();
  east.steppedMs += 20_000;
  await idle.exchange.round(signal, () => Promise.resolve(false));
  await settle(sites);
  await idle.unpair({ force: true, signal });
  expect((await statusAt(west)).is_ending).toBe(true);
});

it.each(['PUT', 'DELETE'])(
  'opens no version that a %s has replaced, if both sites were restored',
  async (method) => {
    const { world, east, west, sync, exchange } = await twoSites();
    const withoutSecret = new Map(west.machine.state.rows);
    await east.send('PUT /fixed/k', { key, body: 'secret' });
    await sync();
    await east.send(`${method} /fixed/k`, { key });
    await east.restore(new Map(east.machine.state.rows));
    await west.restore(withoutSecret);
    for (const site of [east, west]) await site.resume();
    world.nowMs += 5000;
    await west.send('PUT /fixed?policy=', { key, body: publicPolicy });
    for (let round = 0; round < 4; round++, world.nowMs += 2000) {
      await exchange();
      await east.replicator.runNow();
      expect(String((await west.send('GET /fixed/k', { key: undefined })).body)).not.toBe('secret');
      await west.replicator.runNow();
    }
    expect(await has(east, '/fixed?policy=')).toBe(true);
  },
);

it('gives a restored site its grant, although its clock was set back', async () => {
  const { world, east, west, sync } = await restoredBeforeGrant({
    before: (sites) => sites.east.send('PUT /fixed/k', { key, body: 'x' }),
  });
  world.nowMs -= 3_600_000;
  for (const site of [east, west]) site.steppedMs -= 3_600_000;
  for (let round = 0; round < 5; round++, world.nowMs += 30_000) await sync();
  expect([await has(east, '/fixed?policy='), await has(west, '/fixed/k')]).toEqual([true, true]);
});

it('gives a restored site its grant, although it refuses the successor of a version without bytes', async () => {
  let path = '';
  const sites = await restoredBeforeGrant({
    before: async ({ east, sync }) => {
      const { headers } = await east.send('PUT /fixed/k', { key, body: 'first' });
      path = `/fixed/k?versionId=${headers['x-amz-version-id']}`;
      await sync();
    },
    after: async ({ east, west, sync }) => {
      await west.send('PUT /fixed/k', { key, body: 'second' });
      await west.send(`DELETE ${path}`, { key });
      await sync();
      east.machine.contents.clear();
    },
  });
  const { east, west } = sites;
  const { headers } = await east.send('PUT /fixed/k', { key, body: 'third' });
  await east.send(`DELETE /fixed/k?versionId=${headers['x-amz-version-id']}`, { key });
  await west.replicator.runNow();
  await settle(sites);
  expect(String((await east.send('GET /fixed/k', { key: undefined })).body)).toBe('second');
});

it("checks a restored site's multipart version without beginning an upload", async () => {
  const { east, west, sync } = await restoredBeforeGrant({
    before: async (sites) => {
      const begun = await sites.east.send('POST /fixed/k?uploads=', { key });
      const path = `/fixed/k?uploadId=${/<UploadId>(.*?)</.exec(String(begun.body))![1]}`;
      const { headers } = await sites.east.send(`PUT ${path}&partNumber=1`, { key, body: 'x' });
      const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${headers['etag']}</ETag></Part></CompleteMultipartUpload>`;
      await sites.east.send(`POST ${path}`, { key, body });
    },
  });
  await east.replicator.runNow();
  expect(west.machine.contents.size).toBe(0);
  await sync();
  expect(await has(west, '/fixed/k')).toBe(true);
});

it.each(['tag', 'undelete'])(
  "opens nothing by a restored site's unsent %s before that site has the grant",
  async (change) => {
    const Condition = { StringEquals: { 's3:ExistingObjectTag/open': 'yes' } };
    const byTag = publicPolicy.replace('"Effect"', `"Condition":${JSON.stringify(Condition)},"Effect"`);
    const tags = '<Tagging><TagSet><Tag><Key>open</Key><Value>yes</Value></Tag></TagSet></Tagging>';
    const before = async ({ east, sync }: Awaited<ReturnType<typeof twoSites>>) => {
      await east.send('PUT /fixed/k', { key, body: 'x' });
      const marker =
        change === 'undelete' && (await east.send('DELETE /fixed/k', { key })).headers['x-amz-version-id'];
      await sync();
      await (marker === false
        ? east.send('PUT /fixed/k?tagging=', { key, body: tags })
        : east.send(`DELETE /fixed/k?versionId=${marker}`, { key }));
    };
    const { east, west, sync } = await restoredBeforeGrant(
      { before },
      change === 'tag' ? byTag : publicPolicy,
    );
    const isOpen = async () => (await west.send('GET /fixed/k', { key: undefined })).status === 200;
    await east.replicator.runNow();
    expect(await isOpen()).toBe(false);
    await sync();
    expect(await isOpen()).toBe(true);
  },
);
