/** Tests that the clone of a site's disks or running machine sends nothing, and that the real site does. */
import { describe, expect, it, vi } from 'vitest';
import { pairRow } from '../../../backend/engine/paired_buckets.ts';
import { BackendError } from '../../../backend/errors.ts';
import { changePair } from '../../../control/sites/orders.ts';
import { pairWarnings } from '../../../control/sites/status.ts';
import type { PairedSite } from './site.ts';
import { has, key, settle, signal, statusAt, twoSites, type TwoSites } from './two_sites.ts';

const tagging = '<Tagging><TagSet><Tag><Key>of</Key><Value>drill</Value></Tag></TagSet></Tagging>';
const ownership =
  '<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>';
const owner = '<Owner><ID>1</ID></Owner>';
const acl = `<AccessControlPolicy>${owner}<AccessControlList><Grant><Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"><ID>2</ID></Grantee><Permission>READ</Permission></Grant></AccessControlList></AccessControlPolicy>`;

/** Returns sites of which east has just proven its address. */
async function withProof() {
  const sites = await twoSites();
  const { east, west, sync } = sites;
  await east.send('PUT /fixed?ownershipControls=', { key, body: ownership });
  await sync();
  const { headers } = await east.send('PUT /fixed/k', { key });
  await east.replicator.runNow();
  expect(await has(west, '/fixed/k')).toBe(true);
  return { ...sites, version: `/fixed/k?versionId=${headers['x-amz-version-id']}` };
}

async function shownAt(site: PairedSite, name = 'k'): Promise<string[]> {
  const lines = ['GET /fixed?versions=', `GET /fixed/${name}?tagging=`, `GET /fixed/${name}?acl=`];
  return Promise.all(lines.map(async (line) => String((await site.send(line, { key })).body)));
}

/** Makes a site answer as release 0.20.2 does, which doesn't call back. */
function withoutCallBack(site: PairedSite): void {
  const answer = site.sites.answer.bind(site.sites);
  site.sites.answer = (call) => answer(call.name === 'ping' ? { ...call, body: '{}' } : call);
}

describe.each(['runs', 'is stopped'])('a clone that resumes at once, while the original %s,', (original) => {
  async function resume({ east }: TwoSites): Promise<PairedSite> {
    const clone = await east.resumeClone();
    east.isReachable = original === 'runs';
    return clone;
  }

  it.each([
    ['PUT /fixed/k', ''],
    ['DELETE /fixed/k', ''],
    ['DELETE {version}', ''],
    ['PUT /fixed/k?tagging=', tagging],
    ['PUT /fixed/k?acl=', acl],
  ])("doesn't send %s", async (line, body) => {
    const sites = await withProof();
    const before = await shownAt(sites.west);
    await using clone = await resume(sites);
    const { status } = await clone.send(line.replace('{version}', sites.version), { key, body });
    expect(status).toBeLessThan(300);
    await clone.replicator.runNow();
    expect(await shownAt(sites.west)).toEqual(before);
  });

  it.each([
    ['tagging', tagging],
    ['acl', acl],
  ])("doesn't send the %s that it gives to a version in the snapshot's queue", async (part, body) => {
    const sites = await withProof();
    const { east, west, world } = sites;
    await east.send('PUT /fixed/queued', { key });
    world.nowMs += 1000;
    expect(await east.sites.own.engine.pair.isReal?.(Infinity)).toBe(true);
    await using clone = await resume(sites);
    expect((await clone.send(`PUT /fixed/queued?${part}=`, { key, body })).status).toBe(200);
    await clone.replicator.runNow();
    east.isReachable = true;
    await settle(sites);
    expect(await shownAt(west, 'queued')).toEqual(await shownAt(east, 'queued'));
    expect(String(await shownAt(west, 'queued'))).not.toMatch(/drill|READ/);
  });

  it("doesn't send the last deletions of a bucket", async () => {
    const sites = await withProof();
    await using clone = await resume(sites);
    await clone.send(`DELETE ${sites.version}`, { key });
    expect((await clone.send('DELETE /fixed', { key })).status).toBe(204);
    await clone.replicator.runNow();
    expect(await has(sites.west, '/fixed/k')).toBe(true);
  });

  it('sends nothing after its clock is set back', async () => {
    const sites = await withProof();
    await using clone = await resume(sites);
    sites.world.nowMs -= 5000;
    sites.east.steppedMs -= 5000;
    await clone.send('PUT /fixed/new', { key });
    await clone.replicator.runNow();
    expect(await has(sites.west, '/fixed/new')).toBe(false);
  });

  it("sends nothing to a site that doesn't call back", async () => {
    const sites = await withProof();
    withoutCallBack(sites.west);
    await using clone = await resume(sites);
    await clone.send('DELETE /fixed/k', { key });
    await Promise.all([clone.replicator.runNow(), sites.exchange()]);
    expect(await has(sites.west, '/fixed/k')).toBe(true);
  });

  it("doesn't end the real pair", async () => {
    const sites = await withProof();
    await using clone = await resume(sites);
    await clone.sites.unpair({ force: true, signal });
    expect((await statusAt(sites.west)).is_ending).toBe(false);
  });

  it('warns, even if it has nothing to send', async () => {
    const sites = await withProof();
    await using clone = await resume(sites);
    for (let round = 0; round < 13; round++) {
      sites.world.nowMs += 11_000;
      await clone.sites.exchange.round(signal);
    }
    expect(await pairWarnings(clone.sites.own.engine)).toContainEqual(expect.stringContaining('clone'));
  });
});

it.each<[string, (clone: PairedSite) => Promise<unknown>]>([
  ['is confirmed', (clone) => expect(clone.sites.confirm()).rejects.toThrow('another store answers')],
  [
    'is unpaired',
    async (clone) => {
      await changePair(clone.sites.own.engine, (pair) => ({ ...pair, isEnding: true }));
      await clone.sites.exchange.round(signal);
    },
  ],
])('takes it for no call if a clone %s while it waits for one', async (_, act) => {
  const { east, west } = await withProof();
  await using clone = await east.resumeClone();
  const answer = west.sites.answer.bind(west.sites);
  vi.spyOn(west.sites, 'answer').mockImplementationOnce(async (call) => {
    await act(clone);
    return answer(call);
  });
  expect(await clone.sites.own.engine.pair.isReal?.(Infinity)).toBe(false);
});

it("doesn't warn at a real site whose other site pauses its exchanges", async () => {
  const { world, east } = await twoSites();
  for (let round = 0; round < 13; round++) {
    world.nowMs += 11_000;
    await east.sites.exchange.round(signal);
  }
  expect(await pairWarnings(east.sites.own.engine)).toEqual([]);
});

it("doesn't send the queue of an old snapshot", async () => {
  const { world, east, west } = await withProof();
  await east.send('PUT /fixed/queued', { key });
  world.nowMs += 1000;
  await east.sites.own.engine.pair.isReal?.(Infinity);
  await using clone = await east.resumeClone();
  world.nowMs += 11_000;
  await clone.replicator.runNow();
  expect(await has(west, '/fixed/queued')).toBe(false);
});

it('proves its address once for all versions in the queue', async () => {
  const { world, east, west } = await twoSites();
  for (let count = 0; count < 50; count++) await east.send(`PUT /fixed/${count}`, { key });
  world.nowMs += 1000;
  const answer = vi.spyOn(west.sites, 'answer');
  await east.replicator.runNow();
  expect(await has(west, '/fixed/49')).toBe(true);
  expect(
    answer.mock.calls.filter(([call]) => call.name === 'ping' && !call.body.includes('heard')),
  ).toHaveLength(1);
});

it.each([
  [{}, true],
  [{ isReached: false }, false],
])("takes the other site's next exchange as a proof if its ping answers %j: %s", async (said, isProof) => {
  const { east, west } = await twoSites();
  await east.send('PUT /fixed/k', { key });
  const answer = west.sites.answer.bind(west.sites);
  west.sites.answer = async (call) => {
    if (call.name !== 'ping') return answer(call);
    await west.sites.own.meet((await pairRow.read(west.machine.state))!, { wantsQueue: false, signal });
    return { json: JSON.stringify(said) };
  };
  await east.replicator.runNow();
  expect(await has(west, '/fixed/k')).toBe(isProof);
});

it("lets no clone send after an attempt to confirm a site that can't be reached", async () => {
  const sites = await withProof();
  const { east, west } = sites;
  east.isReachable = false;
  await expect(east.sites.confirm()).rejects.toThrow("a confirmation doesn't help");
  await using clone = await east.resumeClone();
  await clone.send('DELETE /fixed/k', { key });
  await clone.replicator.runNow();
  east.isReachable = true;
  await settle(sites);
  expect([await has(east, '/fixed/k'), await has(west, '/fixed/k')]).toEqual([true, true]);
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

it("warns at a site that the other one can't reach, and sends once it is reached", async () => {
  const { world, east, west, exchange } = await twoSites();
  await east.restart();
  east.isReachable = false;
  await east.send('PUT /fixed/k', { key });
  await exchange();
  world.nowMs += 61_000;
  await exchange();
  expect((await statusAt(east)).here.problems).toEqual([expect.stringContaining("hasn't reached")]);
  await east.replicator.runNow();
  expect(await has(west, '/fixed/k')).toBe(false);
  expect(await pairWarnings(east.sites.own.engine)).toEqual([expect.stringContaining('revocations too')]);
  east.isReachable = true;
  await exchange();
  await east.replicator.runNow();
  expect(await has(west, '/fixed/k')).toBe(true);
  expect(await pairWarnings(east.sites.own.engine)).toEqual([]);
  expect(await east.sites.confirm()).toBe(false);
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

it('warns at a clone whose clock was set back', async () => {
  const { world, east } = await twoSites();
  await using clone = await east.copy({ isClone: true });
  await clone.sites.exchange.round(signal);
  world.nowMs -= 7_200_000;
  expect(await pairWarnings(clone.sites.own.engine)).toContainEqual(expect.stringContaining('clone'));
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
