/** When a restored site takes a bucket's new grant. */
import { expect, it } from 'vitest';
import { pairRow } from '../../../backend/engine/paired_buckets.ts';
import { queueEntries, queuePrefix } from '../../../backend/engine/rows/replication_rows.ts';
import { BackendError } from '../../../backend/errors.ts';
import { waitOfGrant } from '../../../control/sites/late_grants.ts';
import { progressRow, readProgress } from '../../../control/sites/progress.ts';
import { has, key, settle, signal, twoSites, type TwoSites } from './two_sites.ts';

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

it('opens no bucket at a restored site while a deleted version waits to be withdrawn', async () => {
  const { world, east, west, sync, exchange } = await twoSites();
  const { headers } = await east.send('PUT /fixed/k', { key, body: 'secret' });
  await sync();
  const backup = new Map(east.machine.state.rows);
  await west.send(`DELETE /fixed/k?versionId=${headers['x-amz-version-id']}`, { key });
  await sync();
  world.nowMs += 5000;
  await west.send('PUT /fixed?policy=', { key, body: publicPolicy });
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

/** Restores east from a backup that has the effects of `before`. West has made a grant after those of `after`. */
async function restoredBeforeGrant(
  steps: Partial<Record<'before' | 'after', (sites: TwoSites) => Promise<unknown>>>,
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
    const before = async ({ east, sync }: TwoSites) => {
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
