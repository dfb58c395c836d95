/** Tests that a site which is put back to a snapshot gets what it has lost, however soon after the snapshot that happens. */
import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it, vi } from 'vitest';
import { pairRow } from '../../../backend/engine/paired_buckets.ts';
import { readProgress } from '../../../control/sites/progress.ts';
import { saysEqual } from './judge.ts';
import type { PairedSite } from './site.ts';
import { has, key, settle, signal, statusAt, twoSites, twoStores } from './two_sites.ts';

const tagging = '<Tagging><TagSet><Tag><Key>of</Key><Value>later</Value></Tag></TagSet></Tagging>';

async function shownAt(site: PairedSite): Promise<string[]> {
  const lines = ['GET /fixed/k', 'GET /fixed/k?tagging=', 'GET /fixed/new'];
  const answers = await Promise.all(lines.map((line) => site.send(line, { key })));
  return answers.map(({ status, body }) => (status === 200 ? String(body) : String(status)));
}

async function restoredMsOf({ machine: { state } }: PairedSite) {
  return (await readProgress(state, (await pairRow.read(state))!)).restoredMs;
}

/** Returns sites with one object, and a snapshot of east. */
async function withSnapshot() {
  const sites = await twoSites();
  const { headers } = await sites.east.send('PUT /fixed/k', { key, body: 'first' });
  await sites.sync();
  const rows = new Map(sites.east.machine.state.rows);
  return { ...sites, rows, version: `/fixed/k?versionId=${headers['x-amz-version-id']}` };
}

describe.each(['east', 'west'] as const)(
  'east goes back to a snapshot from just before a change at %s',
  (at) => {
    it.each([
      ['PUT /fixed/new', 'new'],
      ['PUT /fixed/k', 'second'],
      ['DELETE /fixed/k', ''],
      ['DELETE {version}', ''],
      ['PUT /fixed/k?tagging=', tagging],
    ])('and gets %s back', async (line, body) => {
      const sites = await withSnapshot();
      const { east, west } = sites;
      await sites[at].send(line.replace('{version}', sites.version), { key, body });
      await sites[at].replicator.runNow();
      const changed = await shownAt(east);
      expect(await shownAt(west)).toEqual(changed);
      await east.restart(sites.rows);
      await settle(sites);
      expect([await shownAt(east), await shownAt(west)]).toEqual([changed, changed]);
      expect(saysEqual(await statusAt(east))).toBe(true);
    });

    it.each(['east', 'west'] as const)("and the status at %s doesn't say equal meanwhile", async (asked) => {
      const sites = await withSnapshot();
      await sites[at].send('PUT /fixed/new', { key });
      await sites[at].replicator.runNow();
      await sites.east.restart(sites.rows);
      expect(saysEqual(await statusAt(sites[asked]))).toBe(false);
      expect((await statusAt(sites[asked])).is_restored).toBe(asked === 'east');
      await settle(sites);
      expect((await statusAt(sites[asked])).is_restored).toBe(false);
    });

    it.each(['east', 'west'] as const)('and later writes at %s hide nothing', async (writer) => {
      const sites = await withSnapshot();
      await sites[at].send('PUT /fixed/new', { key });
      await sites[at].replicator.runNow();
      await sites.east.restart(sites.rows);
      for (let count = 0; count < 5; count++) {
        sites.world.nowMs += 300;
        await sites[writer].send(`PUT /fixed/${count}`, { key });
        await sites[writer].replicator.runNow();
      }
      await settle(sites);
      expect(await has(sites.east, '/fixed/new')).toBe(true);
    });

    it('twice', async () => {
      const sites = await withSnapshot();
      await sites[at].send('PUT /fixed/new', { key });
      for (let count = 0; count < 2; count++) {
        await sites[at].replicator.runNow();
        await sites.east.restart(sites.rows);
        await sites.sync();
      }
      await settle(sites);
      expect(await has(sites.east, '/fixed/new')).toBe(true);
    });
  },
);

describe.each([
  ['tagging', tagging],
  ['legal-hold', '<LegalHold><Status>ON</Status></LegalHold>'],
  [
    'retention',
    '<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2200-01-01T00:00:00Z</RetainUntilDate></Retention>',
  ],
])("a change of a version's %s", (part, body) => {
  async function withLock() {
    const sites = await withSnapshot();
    const lock =
      '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>';
    await sites.east.send('PUT /fixed?object-lock=', { key, body: lock });
    await sites.sync();
    const read = async (site: PairedSite) => String((await site.send(`GET /fixed/k?${part}=`, { key })).body);
    const change = async (site: PairedSite): Promise<string> => {
      expect((await site.send(`PUT /fixed/k?${part}=`, { key, body })).status).toBe(200);
      return read(site);
    };
    return { ...sites, read, change };
  }

  it.each(['east', 'west'] as const)('comes back after %s is restored from an earlier backup', async (at) => {
    const sites = await withLock();
    const rows = new Map(sites[at].machine.state.rows);
    const changed = await sites.change(sites.east);
    await sites.sync();
    await sites[at].restore(rows);
    await sites[at].resume();
    await settle(sites);
    expect([await sites.read(sites.east), await sites.read(sites.west)]).toEqual([changed, changed]);
  });

  it.each(['east', 'west'] as const)('at %s between two pairs reaches the other site', async (at) => {
    const sites = await withLock();
    await sites.east.sites.unpair({ force: true, signal });
    await sites.exchange();
    const changed = await sites.change(sites[at]);
    await sites.pair();
    await settle(sites);
    expect([await sites.read(sites.east), await sites.read(sites.west)]).toEqual([changed, changed]);
  });
});

it('sends a version again if the other site goes back before the sender has its number', async () => {
  const sites = await withSnapshot();
  const { world, east, west } = sites;
  await west.send('PUT /fixed/new', { key });
  const answer = east.sites.answer.bind(east.sites);
  east.sites.answer = async (call) => {
    if (!(await has(east, '/fixed/new'))) return answer(call);
    world.nowMs += 1000;
    await east.restart(sites.rows);
    return east.sites.answer(call);
  };
  await west.replicator.runNow();
  await settle(sites);
  expect(await has(east, '/fixed/new')).toBe(true);
});

describe.each([1, 2, 3])('the running machine goes back %i times, each right after its answer', (times) => {
  it.each([
    ['PUT /fixed/new', 'new'],
    ['DELETE /fixed/k', ''],
    ['DELETE {version}', ''],
    ['PUT /fixed/k?tagging=', tagging],
  ])('and gets %s again', async (line, body) => {
    const sites = await withSnapshot();
    const { east, west } = sites;
    await west.send(line.replace('{version}', sites.version), { key, body });
    const changed = await shownAt(west);
    const answer = east.sites.answer.bind(east.sites);
    let { rows } = sites;
    let reverts = 0;
    east.sites.answer = async (call) => {
      if (reverts < times && isDeepStrictEqual(await shownAt(east), changed)) {
        reverts++;
        east.revert(rows);
      }
      const answered = await answer(call);
      rows = new Map(east.machine.state.rows);
      return answered;
    };
    await west.replicator.runNow();
    await settle(sites);
    expect(reverts).toBe(times);
    expect([await shownAt(east), await shownAt(west)]).toEqual([changed, changed]);
  });
});

it('sends a marker again that the other site had only until it went back', async () => {
  const sites = await withSnapshot();
  const { east, west } = sites;
  await west.send('DELETE /fixed/k', { key });
  const { pair } = west.sites.own.engine;
  const isKept = pair.isKept!;
  const answer = east.sites.answer.bind(east.sites);
  let { rows } = sites;
  east.sites.answer = async (call) => {
    const answered = await answer(call);
    if (await has(east, '/fixed/k')) rows = new Map(east.machine.state.rows);
    return answered;
  };
  // The first attempt gets no word, so the second one finds the marker and writes nothing.
  let attempts = 0;
  pair.isKept = async (...transfer) => {
    if (++attempts === 2) east.revert(rows);
    return attempts > 1 && isKept(...transfer);
  };
  for (let count = 0; count < 2; count++) {
    sites.world.nowMs += 1000;
    await west.replicator.runNow();
  }
  expect(attempts).toBeGreaterThan(1);
  await settle(sites);
  expect(await has(east, '/fixed/k')).toBe(false);
});

it('deletes a version whose hold was released just before', async () => {
  const sites = await twoStores();
  const { east, west } = sites;
  await sites.pair({ delete_versions: true });
  const lock =
    '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>';
  const hold = (status: string) => ({ key, body: `<LegalHold><Status>${status}</Status></LegalHold>` });
  await east.send('PUT /fixed?object-lock=', { key, body: lock });
  const { headers } = await east.send('PUT /fixed/k', { key });
  const version = `/fixed/k?versionId=${headers['x-amz-version-id']}`;
  await east.send(`PUT ${version}&legal-hold=`, hold('ON'));
  await settle(sites);
  expect(await has(west, version)).toBe(true);
  await east.send(`PUT ${version}&legal-hold=`, hold('OFF'));
  expect((await east.send(`DELETE ${version}`, { key })).status).toBe(204);
  await settle(sites);
  expect(await has(west, version)).toBe(false);
});

it("keeps a version in the queue while the other site doesn't give its number", async () => {
  const { east, west } = await withSnapshot();
  await west.send('PUT /fixed/new', { key });
  const answer = east.sites.answer.bind(east.sites);
  east.sites.answer = async (call) =>
    call.name === 'ping' && (await has(east, '/fixed/new'))
      ? { refusal: 'busy', isTransient: true }
      : answer(call);
  await west.replicator.runNow();
  expect(await has(east, '/fixed/new')).toBe(true);
  expect((await statusAt(west)).there.lacks).toMatchObject({ versions: 1, failed: 0 });
});

it.each(['east', 'west'] as const)('checks nothing again after a mere restart of %s', async (at) => {
  const sites = await withSnapshot();
  for (const site of [sites.east, sites.west]) {
    await site.send(`PUT /fixed/${site.endpoint.length}`, { key });
    await site.replicator.runNow();
  }
  await sites[at].restart();
  const rechecks = [sites.east, sites.west].map(({ sites: { own } }) => vi.spyOn(own.buckets, 'recheck'));
  await settle(sites);
  expect(rechecks.flatMap(({ mock }) => mock.calls)).toEqual([]);
});

it("doesn't take the numbers of a clone for those of the real site", async () => {
  const sites = await withSnapshot();
  const { east, west } = sites;
  await using clone = await east.resumeClone();
  const rechecks = [east, west].map(({ sites: { own } }) => vi.spyOn(own.buckets, 'recheck'));
  await clone.send('PUT /fixed/new', { key });
  for (let count = 0; count < 3; count++) {
    sites.world.nowMs += 11_000;
    await clone.replicator.runNow();
    await clone.sites.exchange.round(signal);
  }
  await settle(sites);
  expect(rechecks.flatMap(({ mock }) => mock.calls)).toEqual([]);
});

it.each([0, 1000])('notices the snapshot of a sender whose other gateway is %i ms behind', async (lagMs) => {
  const sites = await twoSites();
  const { east, world } = sites;
  await east.send('PUT /fixed/k', { key });
  await east.replicator.runNow();
  const rows = new Map(east.machine.state.rows);
  world.nowMs += 300 - lagMs;
  await east.send('PUT /fixed/new', { key });
  world.nowMs += lagMs;
  await east.replicator.runNow();
  expect(await has(sites.west, '/fixed/new')).toBe(true);
  await east.restart(rows);
  await settle(sites);
  expect(await has(east, '/fixed/new')).toBe(true);
});

it.each(['restart', 'revert'] as const)(
  'notices a %s if an earlier question arrives late',
  async (goBack) => {
    const sites = await twoSites();
    const { east, west } = sites;
    await west.send('PUT /fixed/k', { key });
    await sites.sync();
    const rows = new Map(east.machine.state.rows);
    const gate = Promise.withResolvers<undefined>();
    const entered = Promise.withResolvers<undefined>();
    const answer = east.sites.answer.bind(east.sites);
    east.sites.answer = async (call) => {
      east.sites.answer = answer;
      entered.resolve(undefined);
      await gate.promise;
      return east.sites.answer(call);
    };
    const late = west.sites.own.sequence.ask();
    await entered.promise;
    await west.send('PUT /fixed/new', { key });
    await west.replicator.runNow();
    sites.world.nowMs += 1000;
    await east[goBack](rows);
    gate.resolve(undefined);
    await late;
    await settle(sites);
    expect(await has(east, '/fixed/new')).toBe(true);
  },
);

it("doesn't call the healthy site restored after the other one is restored to an earlier pair", async () => {
  const sites = await twoSites();
  const { east, west } = sites;
  for (let count = 0; count < 30; count++) {
    await east.send(`PUT /fixed/${count}`, { key });
    await east.replicator.runNow();
  }
  await sites.sync();
  const rows = new Map(east.machine.state.rows);
  await east.sites.unpair({ force: true, signal });
  await sites.exchange();
  await sites.pair();
  await settle(sites);
  await east.restore(rows);
  await east.resume();
  await sites.pair();
  await settle(sites);
  expect(await restoredMsOf(west)).toBeUndefined();
});

it('calls no site restored after a replacement', async () => {
  const sites = await twoSites();
  const { east, west } = sites;
  await east.send('PUT /fixed/k', { key });
  await sites.sync();
  await west.replace();
  await sites.pair();
  await settle(sites);
  expect([await restoredMsOf(east), await restoredMsOf(west)]).toEqual([undefined, undefined]);
});
