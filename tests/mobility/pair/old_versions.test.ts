/** `site pair -expire-versions`, on two sites in memory. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { BackendError } from '../../../backend/errors.ts';
import { decodeLifecycle } from '../../../backend/lifecycle/rules.ts';
import { expiryNotes } from '../../../control/sites/old_versions.ts';
import { readPairStatus } from '../../../control/sites/status.ts';
import { dayMs, World } from '../world.ts';
import { adminOf, PairedSite } from './site.ts';

const { signal } = new AbortController();
const key = adminOf('1');
const authorize = (): void => undefined;
const enabled = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
const expiration = '<Expiration><Days>1</Days></Expiration>';
const lifecycle = (actions: string) =>
  `<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>${actions}</Rule></LifecycleConfiguration>`;

/** Returns each version as its content, newest first within a key. */
async function history(site: PairedSite, bucket = 'fixed'): Promise<string[]> {
  const { versions } = await site.engine.listObjectVersions({ bucket, authorize, prefix: '', maxKeys: 100 });
  return Promise.all(
    versions.map(async ({ key: name, versionId, deleteMarker }) =>
      deleteMarker
        ? 'marker'
        : (await site.send(`GET /${bucket}/${name}?versionId=${versionId}`, { key })).body.toString(),
    ),
  );
}

async function noted(site: PairedSite): Promise<string> {
  return (await expiryNotes(site.sites.own)).map(({ problem, remedy }) => `${problem}; ${remedy}`).join('\n');
}

/** Lets a site answer as releases 0.16 to 0.19 do. Returns what upgrades it. */
function downgrade({ sites }: PairedSite): () => void {
  const answer = sites.answer.bind(sites);
  const spy = vi.spyOn(sites, 'answer').mockImplementation(async (call) => {
    const got = await answer(['expiry', 'versioning'].includes(call.name) ? { ...call, name: 'new' } : call);
    return 'json' in got ? { json: got.json.replace(/"versionedByPair":"[^"]*",/, '') } : got;
  });
  return () => spy.mockRestore();
}

async function twoStores() {
  const world = new World({ seed: 1 });
  const [east, west] = [await PairedSite.open(world), await PairedSite.open(world)];
  for (const site of [east, west]) onTestFinished(() => site[Symbol.asyncDispose]());
  const send = async (site: PairedSite, request: string, body = '') => {
    world.nowMs += 10;
    const answer = await site.send(request, { key, body });
    expect(answer.status, request).toBeLessThan(300);
    return answer.headers['x-amz-version-id'];
  };
  const sync = async () => {
    for (const site of [east, west, east, west, east, west]) {
      world.nowMs += 20 * 60_000;
      await site.sites.exchange.round(signal);
      await site.replicator.runNow();
    }
  };
  const pair = async (days?: number) => {
    const { notes } = await east.sites.pair(
      {
        ...{ name: 'west', endpoint: west.endpoint, own_name: 'east', own_endpoint: east.endpoint },
        ...{ access_key_id: key.accessKeyId, secret_access_key: key.secretAccessKey },
        expire_versions_days: days,
      },
      signal,
    );
    await sync();
    return notes.join('\n');
  };
  const wait = async (days: number) => {
    for (let day = 0; day < days; day++) {
      world.nowMs += dayMs;
      for (const site of [east, west]) await site.engine.runLifecycle();
    }
  };
  const expectBoth = async (versions: string[], bucket?: string) =>
    expect([await history(east, bucket), await history(west, bucket)]).toEqual([versions, versions]);
  return { world, east, west, send, sync, pair, wait, expectBoth };
}

describe('old versions', () => {
  it('go at both sites after the age, and so does the marker that is left alone', async () => {
    const { east, west, send, sync, pair, wait, expectBoth } = await twoStores();
    await send(east, 'PUT /fixed/a', 'from before');
    await pair(3);
    await send(west, 'PUT /fixed/a', 'second');
    await sync();
    await send(east, 'PUT /fixed/a', 'third');
    await send(east, 'PUT /fixed/b', 'deleted');
    await send(east, 'DELETE /fixed/b');
    await send(west, 'DELETE /fixed/never');
    await sync();
    await wait(2);
    await expectBoth(['third', 'second', 'from before', 'marker', 'deleted', 'marker']);
    await wait(3);
    await expectBoth(['third']);
  });

  it('go after an expiry in a bucket that was made later, and stay without the flag', async () => {
    const { east, west, send, sync, pair, wait, expectBoth } = await twoStores();
    await pair();
    await send(west, 'PUT /later');
    await send(west, 'PUT /later?lifecycle', lifecycle(expiration));
    await send(west, 'PUT /later/a', 'expired');
    await sync();
    await wait(6);
    await expectBoth(['marker', 'expired'], 'later');
    expect(await noted(east)).toMatch(/frees nothing in bucket later.*-expire-versions/);
    await pair(1);
    await wait(2);
    await expectBoth([], 'later');
    expect(await noted(east)).toBe('');
  });

  it("go if they were overwritten above an expiry's marker that the other site lacks", async () => {
    const { world, east, send, sync, pair, wait, expectBoth } = await twoStores();
    await send(east, 'PUT /fixed/a', 'expired');
    await pair(5);
    await send(east, 'PUT /fixed?lifecycle', lifecycle(expiration));
    world.nowMs += 2 * dayMs;
    await east.engine.runLifecycle();
    await send(east, 'DELETE /fixed?lifecycle');
    await send(east, 'PUT /fixed/a', 'new');
    await sync();
    await wait(6);
    await expectBoth(['new']);
  });

  it('stay while they are unsent', async () => {
    const { east, send, sync, pair, wait, expectBoth } = await twoStores();
    await pair(1);
    for (const body of ['first', 'second']) await send(east, 'PUT /fixed/a', body);
    await wait(3);
    await sync();
    await expectBoth(['second', 'first']);
    await wait(1);
    await expectBoth(['second']);
  });

  it('stay if they have lost against a concurrent write, also in a refilled site', async () => {
    const { east, west, send, sync, pair, wait, expectBoth } = await twoStores();
    await send(east, 'PUT /fixed/a', 'base');
    await pair(1);
    await send(east, 'PUT /fixed/a', 'east 1');
    await send(west, 'PUT /fixed/a', 'lost');
    await send(east, 'PUT /fixed/a', 'east 2');
    await send(west, 'PUT /fixed/b', 'lost against a deletion');
    await send(east, 'DELETE /fixed/b');
    await sync();
    await send(west, 'PUT /fixed/a', 'last');
    await sync();
    await wait(3);
    await expectBoth(['last', 'lost', 'marker', 'lost against a deletion']);

    await send(east, 'PUT /fixed/a', 'very last');
    await west.replace();
    await pair();
    await wait(3);
    await expectBoth(['very last', 'lost', 'marker', 'lost against a deletion']);
  });

  it('stay if they were restored, and have then lost against a concurrent write', async () => {
    const { east, west, send, sync, pair, wait } = await twoStores();
    await send(east, 'PUT /fixed/a', 'restored');
    await pair(1);
    const marker = await send(east, 'DELETE /fixed/a');
    await sync();
    await send(east, `DELETE /fixed/a?versionId=${String(marker)}`);
    await send(west, 'PUT /fixed/a', 'concurrent');
    await sync();
    await wait(3);
    expect(await history(east)).toEqual(['concurrent', 'restored']);
  });

  it.each([
    ['before the pairing, at the other site', 'PUT /fixed?versioning', enabled, false],
    ['later, at the other site', 'PUT /fixed?versioning', enabled, true],
    [
      'by object lock',
      'PUT /fixed?object-lock',
      '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>',
      true,
    ],
    [
      'by a rule for them',
      'PUT /fixed?lifecycle',
      lifecycle(
        '<NoncurrentVersionExpiration><NoncurrentDays>90</NoncurrentDays></NoncurrentVersionExpiration>',
      ),
      true,
    ],
  ])('stay if the owner has asked for them %s', async (_, request, body, isLater) => {
    const { east, west, send, sync, pair, wait, expectBoth } = await twoStores();
    if (!isLater) await send(west, request, body);
    await pair(1);
    for (const content of ['first', 'second']) await send(east, 'PUT /fixed/a', content);
    if (isLater) await send(west, request, body);
    if (isLater) expect((await readPairStatus(east.sites.own, signal))?.settings_equal).toBe(false);
    await sync();
    await west.replace();
    await pair();
    await wait(3);
    await expectBoth(['second', 'first']);
  });

  it('stay after unpair, and go again in a new pair with the flag', async () => {
    const { east, send, sync, pair, wait, expectBoth } = await twoStores();
    await pair(1);
    for (const body of ['first', 'second']) await send(east, 'PUT /fixed/a', body);
    await sync();
    await east.sites.unpair({ force: false, signal });
    await sync();
    await wait(3);
    await pair();
    await wait(3);
    await expectBoth(['second', 'first']);
    await pair(1);
    await wait(1);
    await expectBoth(['second']);
  });

  it('are in the preview only if a pass would remove them', async () => {
    const { world, east, west, send, sync, pair } = await twoStores();
    await pair(1);
    await send(west, 'PUT /fixed/lost', 'west');
    for (const name of ['lost', 'replaced', 'replaced']) await send(east, `PUT /fixed/${name}`, 'east');
    await sync();
    for (const body of ['first', 'second']) await send(east, 'PUT /fixed/unsent', body);
    world.nowMs += 3 * dayMs;
    const rules = decodeLifecycle('[{"id":"a","enabled":true,"filter":{},"expiration":{"days":9}}]');
    const request = { bucket: 'fixed', rules, authorize, authorizeTags: () => authorize };
    const { deleted, hidden } = (await east.engine.previewLifecycle(request)).effects;
    expect([deleted.examples, hidden.count]).toEqual([['replaced'], 0]);
  });
});

describe('pairing', () => {
  it('names the buckets of both sites, and keeps or changes the age', async () => {
    const { east, west, send, pair } = await twoStores();
    for (const [site, bucket] of [
      [east, 'logs'],
      [west, 'temp'],
      [west, 'versioned'],
    ] as const) {
      await send(site, `PUT /${bucket}`);
      await send(site, `PUT /${bucket}?lifecycle`, lifecycle(expiration));
    }
    await send(west, 'PUT /versioned?versioning', enabled);
    const ages = () =>
      Promise.all(
        [east, west].map(
          async ({ sites }) => (await readPairStatus(sites.own, signal))?.expire_versions_days,
        ),
      );
    expect(await pair()).toMatch(/buckets logs, temp,.*-expire-versions.*\n.*bucket versioned,/);
    expect(await pair(7)).toContain('buckets logs, temp now take space for 7 more days');
    await pair();
    expect(await ages()).toEqual([7, 7]);
    expect(await noted(west)).toMatch(/^expiry frees nothing in bucket versioned,[^\n]*$/);
    await pair(0);
    expect(await ages()).toEqual([0, 0]);
  });

  it('refuses the age while the other site has an earlier release, and trusts no bucket from that time', async () => {
    const { east, west, send, sync, pair, wait, expectBoth } = await twoStores();
    const upgrade = downgrade(west);
    await expect(pair(1)).rejects.toThrow('upgrade west');
    expect(await readPairStatus(west.sites.own, signal)).toBeNull();
    expect(await pair()).toContain('west has an earlier release');
    upgrade();
    expect(await pair(1)).toContain("doesn't apply to bucket fixed");
    for (const body of ['first', 'second']) await send(east, 'PUT /fixed/a', body);
    await sync();
    await wait(3);
    await expectBoth(['second', 'first']);
  });

  it.each(['east', 'west'] as const)(
    'refuses the age while a gateway of %s has an earlier release',
    async (at) => {
      const stores = await twoStores();
      vi.spyOn(stores[at].sites.own.engine, 'requireFormat').mockImplementation((format) =>
        format < 13 ? Promise.resolve() : Promise.reject(new BackendError('ServiceUnavailable', 'Upgrade.')),
      );
      await expect(stores.pair(1)).rejects.toThrow('Upgrade.');
      await stores.pair();
    },
  );
});
