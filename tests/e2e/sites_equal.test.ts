/** When the status of two real stores says "equal", their clients see the same. */
import { AttachUserPolicyCommand, CreatePolicyCommand, IAMClient } from '@aws-sdk/client-iam';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { awsSdk } from '../harness/aws_sdk.ts';
import { Link } from '../harness/replication/link.ts';
import { BucketAt } from '../harness/replication/paired_clients.ts';
import { Site } from '../harness/replication/site.ts';
import { runS3d, s3dOutput } from '../harness/run_s3d.ts';
import { testKeys, testRegion } from '../harness/test_config.ts';

const extra = '[lifecycle]\ndebug_day = "2s"';
const filesystem = { nodes: 0, databases: 0, extra };
const cluster = { nodes: 3, databases: 1, rs: { data: 2, parity: 1 }, extra };
const soon = { timeout: 60_000 };

const equal = (site: Site) => site.admin('site', 'status', '-wait');
const status = async (site: Site) =>
  (await runS3d(['admin', 'site', 'status', '-config', site.config.file])).stdout;
const both = (name: string, ...sites: [Site, Site]) =>
  sites.map((site) => new BucketAt(site, name)) as [BucketAt, BucketAt];

/** Pairs two stores through links that the test can cut. */
async function pairByLinks(east: Site, west: Site, stack: AsyncDisposableStack, flags: string[] = []) {
  const [toEast, toWest] = [
    stack.use(await Link.open(east.endpoint.url)),
    stack.use(await Link.open(west.endpoint.url)),
  ];
  await east.pair('east west', { there: west, url: toWest.url, ownUrl: toEast.url, flags });
  await equal(east);
  return {
    toEast,
    toWest,
    set: (state: 'up' | 'down') => [toEast, toWest].forEach((link) => link.set(state)),
  };
}

test.each([
  { name: 'filesystem', stores: [filesystem, { ...filesystem, top: 'gateways = 2' }], deletions: 'off' },
  { name: 'cluster', stores: [cluster, { ...cluster, databases: 'postgres' }], deletions: 'off' },
  { name: 'filesystem', stores: [filesystem, filesystem], deletions: 'on' },
] as const)(
  'an undelete holds against lifecycle rules and a restore: $name, deletions $deletions',
  async ({ stores, deletions }) => {
    await using east = await Site.open(stores[0]);
    await using west = await Site.open(stores[1]);
    const [atEast, atWest] = both('photos', east, west);
    await east.pair('east west', { there: west, flags: ['-deletions', deletions] });
    await atEast.create();
    for (const key of ['deleted', 'spoiled']) await atEast.put(key, 'good');
    const old = await atEast.put('witness', 'old');
    await atEast.put('witness', 'new');
    const [marker, bad] = [await atEast.delete('deleted'), await atEast.put('spoiled', 'bad')];
    await equal(east);
    const backup = join(east.config.directory, 'metadata.backup');
    await east.admin('db', 'backup', backup);

    await atEast.delete('deleted', marker);
    await atEast.delete('spoiled', bad);
    await equal(east);
    const expectGood = async () => {
      for (const bucket of [atEast, atWest])
        expect([await bucket.get('deleted'), await bucket.get('spoiled')]).toEqual(['good', 'good']);
    };
    await expectGood();
    expect(await atWest.get('spoiled', bad)).toBe(deletions === 'on' ? 'NoSuchVersion' : 'bad');
    await atEast.expire({ NoncurrentVersionExpiration: { NoncurrentDays: 1 } });
    await expect.poll(() => atWest.get('witness', old), soon).toBe('NoSuchVersion');
    await expect.poll(() => atWest.get('spoiled', bad), soon).toBe('NoSuchVersion');
    await expectGood();

    await east.stop();
    await s3dOutput(['recover', '-backup', backup, '-config', east.config.file, '-yes']);
    await east.start();
    await east.admin('audit', 'resume');
    await equal(east);
    await expect.poll(() => atEast.get('witness', old), soon).toBe('NoSuchVersion');
    await expectGood();
    await east.admin('replication', 'compare', 'photos');
    await west.admin('replication', 'compare', 'photos');
  },
);

test("a restored site's unsent version goes only once that site has the other one's new grant", async () => {
  await using east = await Site.open(filesystem);
  await using west = await Site.open(cluster);
  const [atEast, atWest] = both('photos', east, west);
  await east.pair('east west', { there: west });
  await atEast.create();
  await equal(east);
  await west.stop();
  await atEast.put('unsent', 'private');
  const backup = join(east.config.directory, 'metadata.backup');
  await east.admin('db', 'backup', backup);
  await east.stop();
  await west.start();
  await atWest.publish({ allow: [''] });

  await s3dOutput(['recover', '-backup', backup, '-config', east.config.file, '-yes']);
  await east.start();
  await east.admin('audit', 'resume');
  await expect.poll(() => atWest.getAnonymously('unsent'), { ...soon, interval: 10 }).toBe(200);
  expect(await atEast.getAnonymously('unsent')).toBe(200);
  await equal(east);
});

test('a new pairing after the spare site was cleared deletes nothing', async () => {
  await using east = await Site.open(filesystem);
  await using west = await Site.open(cluster);
  const [[photos, sparePhotos], [empty, spareEmpty]] = [
    both('photos', east, west),
    both('empty', east, west),
  ];
  await east.pair('east west', { there: west, flags: ['-deletions', 'on'] });
  for (const name of ['app', 'leaver']) await east.admin('user', 'add', name, '-account', '111111111111');
  const key = JSON.parse(await east.admin('key', 'add', 'leaver', '-json')) as { access_key_id: string };
  await Promise.all([photos.create(), empty.create()]);
  const version = await photos.put('k', 'content');
  await equal(east);
  // West goes on believing in the pair, and so queues all that is deleted there.
  await west.stop();
  await east.admin('site', 'unpair', '-force');
  await west.start();
  await west.admin('user', 'remove', 'app');
  await sparePhotos.delete('k', version);
  await spareEmpty.remove();

  await east.admin('key', 'remove', key.access_key_id);
  await expect(east.pair('east west', { there: west })).rejects.toThrow(/user 'leaver'.*make them equal/);
  await west.admin('user', 'remove', 'leaver');
  await east.pair('east west', { there: west, flags: ['-deletions', 'on'] });
  await equal(east);
  for (const site of [east, west]) {
    expect(await site.admin('user', 'list')).toMatch(/app[^]*leaver/);
    expect(await new BucketAt(site, 'photos').get('k')).toBe('content');
    expect(await new BucketAt(site, 'empty').get('k')).toBe('NoSuchKey');
  }
});

test('a bucket that both sites create gets the narrower settings, and a deleted one loses its grants', async () => {
  await using east = await Site.open(filesystem);
  await using west = await Site.open(filesystem);
  await using stack = new AsyncDisposableStack();
  const [[reports, westReports], [site, westSite]] = [both('reports', east, west), both('site', east, west)];
  const links = await pairByLinks(east, west, stack);
  await site.create();
  await site.publish({ allow: [''] });
  const page = await site.put('page', 'public');
  await equal(east);
  expect(await westSite.getAnonymously('page')).toBe(200);

  links.set('down');
  await Promise.all([reports.create(), westReports.create()]);
  await westReports.put('private', 'secret');
  await reports.publish({ allow: [''] });
  await reports.expire({ Expiration: { Days: 1 } });
  links.set('up');
  await expect.poll(() => reports.getAnonymously('private'), soon).toBe(403);
  expect(await equal(east)).toMatch(/bucket reports, which both sites have created: policy, lifecycle/);
  for (const bucket of [reports, westReports])
    expect([await bucket.getAnonymously('private'), await bucket.get('private')]).toEqual([403, 'secret']);

  links.set('down');
  await site.publish({});
  await site.delete('page', page);
  await site.remove();
  links.set('up');
  await expect.poll(() => westSite.getAnonymously('page'), soon).toBe(403);
  expect(await westSite.get('page', page)).toBe('public');
  await expect.poll(() => status(east), soon).toContain('bucket site was deleted at the other site');
});

test.each(['off', 'on'])(
  'settings and versions arrive in an order that opens nothing; reads %s',
  async (reads) => {
    await using east = await Site.open({ ...filesystem, top: 'gateways = 2' });
    await using west = await Site.open(filesystem);
    await using stack = new AsyncDisposableStack();
    const [atEast, atWest] = both('photos', east, west);
    const { toEast } = await pairByLinks(east, west, stack, ['-reads', reads]);
    await atEast.create();
    await atEast.publish({ allow: ['public/'] });
    await atEast.put('later/secret', 'never public');
    await atEast.put('witness', 'content');
    await equal(east);

    const seen = new Set<number>();
    for (let round = 0; round < 3; round++) {
      const key = `public/${round}`;
      await atEast.publish({
        allow: ['public/'],
        deny: ['public/0', 'public/1', 'public/2'].slice(0, round + 1),
      });
      await atEast.put(key, 'denied');
      const look = async () => {
        seen.add(await atWest.getAnonymously(key));
        return (await east.route('photos')).backlog;
      };
      await expect.poll(look, { ...soon, interval: 1 }).toBe(0);
    }
    expect(seen).not.toContain(200);

    // Versions could still travel, but settings can't.
    toEast.set('down');
    await atEast.publish({ allow: ['public/'], deny: ['public/'] });
    await atEast.put('public/3', 'denied');
    await expect
      .poll(async () => (await east.route('photos')).last_error ?? '', soon)
      .toContain('versions wait');
    expect(await atWest.get('public/3')).toBe('NoSuchKey');
    toEast.set('up');
    await equal(east);

    // Now settings can travel, but versions can't.
    await east.admin('jobs', 'pause', 'replication');
    await atEast.delete('later/secret');
    await atEast.publish({ allow: ['later/'], deny: ['witness'] });
    await expect.poll(() => atWest.get('witness'), soon).toBe('AccessDenied');
    expect(await atWest.getAnonymously('later/secret')).toBe(403);
    await east.admin('jobs', 'resume', 'replication');
    await atEast.put('later/page', 'public');
    await equal(east);
    expect([await atWest.getAnonymously('later/page'), await atWest.get('later/secret')]).toEqual([
      200,
      'NoSuchKey',
    ]);
  },
);

test.each([
  { name: 'filesystem', store: { ...filesystem, top: 'gateways = 2' } },
  { name: 'PostgreSQL', store: { ...cluster, databases: 'postgres' } },
] as const)("a user's new right waits for a deletion, and its new Deny doesn't: $name", async ({ store }) => {
  await using east = await Site.open(filesystem);
  await using west = await Site.open(store);
  await using stack = new AsyncDisposableStack();
  const account = ['-account', '111111111111'];
  const own = JSON.stringify([{ bucket: 'notes', actions: ['s3:GetObject'] }]);
  const key = JSON.parse(
    await east.admin('user', 'add', 'ann', ...account, '-policy', own, '-json'),
  ) as Record<'access_key_id' | 'secret_access_key', string>;
  const s3 = awsSdk({
    ...west.endpoint,
    keys: { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key },
  });
  stack.defer(() => s3.destroy());
  const asAnn = (bucket: string, name: string) =>
    new BucketAt({ s3, config: west.config, endpoint: west.endpoint }, bucket).get(name);
  const [photos, notes] = [new BucketAt(east, 'photos'), new BucketAt(east, 'notes')];
  await east.pair('east west', { there: west });
  await Promise.all([photos.create(), notes.create()]);
  await Promise.all([photos.put('secret', 'secret'), photos.put('open', 'open'), notes.put('note', 'note')]);
  await equal(east);
  expect(await asAnn('notes', 'note')).toBe('note');

  await east.admin('jobs', 'pause', 'replication');
  await photos.delete('secret');
  const statement = (Effect: string, bucket: string) => ({
    Effect,
    Action: 's3:GetObject',
    Resource: `arn:aws:s3:::${bucket}/*`,
  });
  const Statement = [statement('Allow', 'photos'), statement('Deny', 'notes')];
  const { requestHandler } = east.s3.config;
  const iam = new IAMClient({
    endpoint: east.endpoint.url,
    region: testRegion,
    credentials: testKeys,
    maxAttempts: 1,
    requestHandler,
  });
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  const { Policy } = await iam.send(new CreatePolicyCommand({ PolicyName: 'moved', PolicyDocument }));
  await iam.send(new AttachUserPolicyCommand({ UserName: 'ann', PolicyArn: Policy!.Arn }));
  await expect.poll(() => asAnn('notes', 'note'), soon).toBe('AccessDenied');
  expect(await asAnn('photos', 'secret')).toBe('AccessDenied');
  await west.kill();
  await west.start();
  expect([await asAnn('notes', 'note'), await asAnn('photos', 'secret')]).toEqual([
    'AccessDenied',
    'AccessDenied',
  ]);
  expect(await status(east)).not.toContain('users and policies: equal');

  await east.admin('jobs', 'resume', 'replication');
  await equal(east);
  await expect.poll(() => asAnn('photos', 'open'), soon).toBe('open');
  expect([await asAnn('notes', 'note'), await asAnn('photos', 'secret')]).toEqual([
    'AccessDenied',
    'AccessDenied',
  ]);
});
