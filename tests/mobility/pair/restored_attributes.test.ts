/** Tests that a site which has gone back gets the history of its versions, and expires nothing by stale tags. */
import { describe, expect, it } from 'vitest';
import { saysEqual } from './judge.ts';
import type { PairedSite } from './site.ts';
import { has, key, settle, signal, statusAt, twoSites, type TwoSites } from './two_sites.ts';

const tags = (value: string) =>
  `<Tagging><TagSet><Tag><Key>of</Key><Value>${value}</Value></Tag></TagSet></Tagging>`;
const hold = (status: string) => `<LegalHold><Status>${status}</Status></LegalHold>`;
const lock =
  '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>';
const rowsOf = (site: PairedSite) => new Map(site.machine.state.rows);

async function ok(site: PairedSite, line: string, body = '') {
  const answer = await site.send(line, { key, body });
  expect(answer.status, `${line} ${String(answer.body)}`).toBeLessThan(300);
  return answer;
}

async function expectSame({ east, west }: TwoSites, line: string, { isAnonymous = false } = {}) {
  const [atEast, atWest] = await Promise.all(
    [east, west].map(async (site) => {
      const { status, body } = await site.send(line, { key: isAnonymous ? undefined : key });
      return status === 200 ? String(body).slice(-120) : status;
    }),
  );
  expect(atEast).toEqual(atWest);
  expect(saysEqual(await statusAt(east))).toBe(true);
}

/** Acts before the sender checks its next transfer. */
function afterNextTransfer(sender: PairedSite, act: () => Promise<unknown>) {
  const { pair } = sender.sites.own.engine;
  const isKept = pair.isKept!;
  pair.isKept = async (...transfer) => {
    pair.isKept = isKept;
    const answer = await isKept(...transfer);
    await act();
    return answer;
  };
}

describe('a change that was undone before the restore', () => {
  it.each([
    ['private', false, true],
    ['public', true, true],
    ['private, without a restore', false, false],
  ])('of an ACL that is %s leaves the next ACL equal', async (_, isPublic, goesBack) => {
    const sites = await twoSites();
    const { east, west } = sites;
    await east.send('DELETE /fixed?publicAccessBlock=', { key });
    await ok(
      east,
      'PUT /fixed?ownershipControls=',
      '<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>',
    );
    await ok(east, 'PUT /fixed/k', 'first');
    const closed = String((await ok(east, 'GET /fixed/k?acl=')).body);
    const open = closed.replace(
      '</AccessControlList>',
      '<Grant><Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="Group"><URI>http://acs.amazonaws.com/groups/global/AllUsers</URI></Grantee><Permission>READ</Permission></Grant></AccessControlList>',
    );
    const [base, other] = isPublic ? [open, closed] : [closed, open];
    if (isPublic) await ok(east, 'PUT /fixed/k?acl=', base);
    await settle(sites);
    const rows = rowsOf(east);
    for (const acl of [other, base]) {
      await ok(west, 'PUT /fixed/k?acl=', acl);
      await sites.sync();
    }
    if (goesBack) await east.restart(rows);
    await settle(sites);
    await ok(east, 'PUT /fixed/k?acl=', other);
    await settle(sites);
    await expectSame(sites, 'GET /fixed/k', { isAnonymous: true });
  });

  it('of a legal hold leaves the next hold equal, if a clock was ahead', async () => {
    const sites = await twoSites();
    const { east, west, world } = sites;
    await ok(east, 'PUT /fixed?object-lock=', lock);
    await ok(east, 'PUT /fixed/k', 'first');
    await ok(east, 'PUT /fixed/k?legal-hold=', hold('OFF'));
    await settle(sites);
    const rows = rowsOf(east);
    world.nowMs += 3_600_000;
    for (const status of ['ON', 'OFF']) await ok(west, 'PUT /fixed/k?legal-hold=', hold(status));
    world.nowMs -= 3_600_000;
    await sites.sync();
    await east.restart(rows);
    for (let round = 0; round < 4; round++) {
      world.nowMs += 20_000;
      await sites.sync();
    }
    await ok(east, 'PUT /fixed/k?legal-hold=', hold('ON'));
    await settle(sites);
    await expectSame(sites, 'GET /fixed/k?legal-hold=');
  });

  it('of a legal hold leaves the answers equal', async () => {
    const sites = await twoSites();
    const { east, west } = sites;
    await ok(east, 'PUT /fixed?object-lock=', lock);
    await ok(east, 'PUT /fixed/k', 'first');
    await settle(sites);
    const rows = rowsOf(east);
    for (const status of ['ON', 'OFF']) await ok(west, 'PUT /fixed/k?legal-hold=', hold(status));
    await sites.sync();
    await east.restart(rows);
    await settle(sites);
    await expectSame(sites, 'GET /fixed/k?legal-hold=');
  });
});

it('brings back a retention that has ended since', async () => {
  const sites = await twoSites();
  const { east, west, world } = sites;
  await ok(east, 'PUT /fixed?object-lock=', lock);
  await ok(east, 'PUT /fixed/k', 'first');
  await settle(sites);
  const rows = rowsOf(east);
  const until = new Date(world.nowMs + 60_000).toISOString();
  await ok(
    west,
    'PUT /fixed/k?retention=',
    `<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>${until}</RetainUntilDate></Retention>`,
  );
  await sites.sync();
  world.nowMs += 120_000;
  await east.restart(rows);
  await settle(sites);
  await expectSame(sites, 'GET /fixed/k?retention=');
});

/** Returns sites with an object that a rule expires after a day, and a snapshot of east. */
async function withTrash() {
  const sites = await twoSites();
  const { east } = sites;
  await ok(
    east,
    'PUT /fixed?lifecycle=',
    '<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter><Tag><Key>of</Key><Value>trash</Value></Tag></Filter><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>',
  );
  await ok(east, 'PUT /fixed/k', 'first');
  await ok(east, 'PUT /fixed/k?tagging=', tags('trash'));
  await settle(sites);
  return { ...sites, rows: rowsOf(east) };
}

it.each([
  ['east', 'snapshot'],
  ['west', 'snapshot'],
  ['west', 'snapshot and own walk'],
  ['west', 'snapshot while west is down'],
  ['west', 'snapshot of a failover while west is down'],
  ['west', 'snapshot of the memory'],
  ['west', 'snapshot of the memory in a failover while west is down'],
  ['west', 'snapshot of the memory while west is down'],
  ['west', 'backup'],
  ['west', 'nothing'],
] as const)('keeps a version whose expiry tag %s has removed, after %s', async (at, how) => {
  const sites = await withTrash();
  const { east, west, world } = sites;
  let { rows } = sites;
  if (how.includes('failover')) {
    await east.sites.failOver({ force: true, signal });
    await settle(sites);
    rows = rowsOf(east);
    await east.sites.failBack({ force: true, signal });
    await settle(sites);
  }
  await east.sites.own.isBehind();
  await ok(sites[at], 'PUT /fixed/k?tagging=', tags('keep'));
  await sites.sync();
  world.nowMs += 3 * 86_400_000;
  await sites.sync();
  if (how === 'backup') {
    await east.restore(rows);
    await east.resume();
  } else if (how.includes('memory')) east.revert(rows);
  else if (how !== 'nothing') await east.restart(rows);
  if (['snapshot and own walk', 'backup', 'nothing'].includes(how)) {
    await sites.exchange();
    await east.replicator.runNow();
  }
  west.isReachable = !how.endsWith('down');
  await east.engine.runLifecycle();
  west.isReachable = true;
  await settle(sites);
  expect(saysEqual(await statusAt(west))).toBe(true);
  expect([await has(east, '/fixed/k'), await has(west, '/fixed/k')]).toEqual([true, true]);
});

it.each(['answers', 'is replaced', 'is unpaired'])(
  'runs the rules again once the other site %s',
  async (how) => {
    const { east, west, world, ...sites } = await withTrash();
    west.isReachable = false;
    world.nowMs += 3 * 86_400_000;
    await east.engine.runLifecycle();
    expect(await has(east, '/fixed/k')).toBe(true);
    if (how === 'is unpaired') await east.sites.unpair({ force: true, signal });
    else west.isReachable = true;
    if (how === 'is replaced') {
      await west.replace();
      await sites.pair();
    }
    await sites.sync();
    world.nowMs += 60_000;
    await east.engine.runLifecycle();
    expect(await has(east, '/fixed/k')).toBe(false);
  },
);

it("keeps an undelete that follows the other site's expiry at once, although the clock is behind", async () => {
  const sites = await withTrash();
  const { east, west, world } = sites;
  world.nowMs += 3 * 86_400_000;
  await sites.sync();
  await west.engine.runLifecycle();
  world.nowMs -= 2000;
  afterNextTransfer(west, async () => {
    const listing = String((await ok(east, 'GET /fixed?versions=')).body);
    await ok(east, `DELETE /fixed/k?versionId=${/<DeleteMarker>.*?<VersionId>(.*?)</.exec(listing)![1]}`);
    expect(await has(east, '/fixed/k')).toBe(true);
  });
  await west.replicator.runNow();
  await sites.sync();
  await settle(sites);
  expect([await has(east, '/fixed/k'), await has(west, '/fixed/k')]).toEqual([true, true]);
});

it('counts a change as sent if a rule of the other site removes the version right afterwards', async () => {
  const sites = await twoSites();
  const { east, west, world } = sites;
  await ok(
    west,
    'PUT /fixed?lifecycle=',
    '<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter/><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>',
  );
  const { headers } = await ok(west, 'PUT /fixed/k', 'first');
  const first = `/fixed/k?versionId=${headers['x-amz-version-id']}`;
  await ok(west, 'PUT /fixed/k', 'second');
  await sites.sync();
  world.nowMs += 3 * 86_400_000;
  await sites.sync();
  await ok(west, `PUT ${first}&tagging=`, tags('keep'));
  afterNextTransfer(west, () => east.engine.runLifecycle());
  await west.replicator.runNow();
  expect(await has(east, first)).toBe(false);
  expect((await statusAt(west)).there.lacks).toMatchObject({ versions: 0, failed: 0 });
});
