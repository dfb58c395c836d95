/** What operators do with a pair of real stores: drills, moves, restores and planned failovers. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import * as aws from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import type { SitePair } from '../../admin/sites/api.ts';
import { Cluster } from '../harness/cluster.ts';
import { askAdmin } from '../harness/cluster_status.ts';
import { Disk } from '../harness/disks.ts';
import type { Endpoint } from '../harness/endpoint.ts';
import { remoteFlags } from '../harness/remote_flags.ts';
import { Link } from '../harness/replication/link.ts';
import { Site } from '../harness/replication/site.ts';
import { runS3d, s3dOutput } from '../harness/run_s3d.ts';
import { writeTestConfig } from '../harness/test_config.ts';

const Bucket = 'photos';
const filesystem = { nodes: 0, databases: 0 };
const cluster = { nodes: 3, databases: 1, rs: { data: 2, parity: 1 } };

const attempt = (site: Site, ...args: string[]) => runS3d(['admin', ...args, '-config', site.config.file]);
const put = (site: Site, Key: string) => site.s3.send(new aws.PutObjectCommand({ Bucket, Key, Body: Key }));

async function keysAt(site: Site): Promise<unknown[]> {
  const { Contents = [] } = await site.s3.send(new aws.ListObjectsV2Command({ Bucket }));
  return Contents.map(({ Key }) => Key);
}

async function pairAt({ endpoint }: { readonly endpoint: Endpoint }): Promise<SitePair> {
  return ((await askAdmin(endpoint, { path: '/site' })).body as { pair: SitePair }).pair;
}

/** Pairs two stores, of which the first has one object, and waits until both have it. */
async function pairUp(east: Site, west: Site, flags: string[] = []): Promise<void> {
  await east.s3.send(new aws.CreateBucketCommand({ Bucket }));
  await put(east, 'first');
  await east.pair('east west', { there: west, flags });
  await east.admin('site', 'status', '-wait');
}

/** Puts a copy in the place of a folder. Returns the new path of the original. */
async function replaceByCopy(path: string): Promise<string> {
  const original = `${path}.original`;
  await rename(path, original);
  await promisify(execFile)('cp', ['-a', original, path]);
  return original;
}

test("a drill at the original's address changes nothing at the other site, and takes no version from it", async () => {
  await using east = await Site.open({ ...filesystem, top: 'gateways = 2' });
  await using west = await Site.open(filesystem);
  await pairUp(east, west);
  await east.stop();
  const { basePath, file } = east.config;
  const original = await replaceByCopy(basePath);
  await east.start();

  await Promise.all([put(east, 'of the drill'), put(west, 'of west')]);
  await east.admin('user', 'add', 'driller', '-account', '111111111111');
  await east.admin('site', 'failover', '-force');
  for (const site of [east, west])
    await expect.poll(async () => (await site.route(Bucket)).last_error ?? '').toMatch(/copy|503/);
  expect(await attempt(east, 'health')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('site confirm') as unknown,
  });
  await east.admin('site', 'unpair', '-force');
  await expect(east.pair('east west', { there: west })).rejects.toThrow('is a copy');
  expect(await keysAt(west)).toEqual(['first', 'of west']);
  expect(await west.admin('user', 'list')).not.toContain('driller');
  expect(await pairAt(west)).toMatchObject({ here: { writes: 'open' } });

  // The original needs no confirmation, also under another path.
  await east.stop();
  await writeFile(file, (await readFile(file, 'utf8')).replace(basePath, original));
  await east.start();
  await east.admin('site', 'status', '-wait');
  expect(await keysAt(east)).toEqual(['first', 'of west']);
});

test("a drill on the snapshot of a site's disk sends nothing, and the original needs no confirmation", async () => {
  await using cleanUp = new AsyncDisposableStack();
  const parent = cleanUp.adopt(await mkdtemp(join(tmpdir(), 's3d-clone-')), (path) =>
    rm(path, { recursive: true }),
  );
  const disk = cleanUp.adopt(await Disk.mount(parent), (one) => one.close());
  await using east = await Site.open({ ...filesystem, parent });
  await using west = await Site.open(filesystem);
  await using drill = await Site.open(filesystem);
  await pairUp(east, west);
  await Promise.all([east.stop(), drill.stop()]);
  await disk.takeSnapshot();
  await rm(drill.config.basePath, { recursive: true });
  await symlink(east.config.basePath, drill.config.basePath);
  await drill.start();

  await put(drill, 'of the drill');
  await expect.poll(async () => (await drill.route(Bucket)).last_error ?? '').toContain('reached this store');
  expect((await attempt(drill, 'site', 'unpair')).stderr).toContain('clone');
  await drill.admin('site', 'unpair', '-force');
  await drill.stop();

  await disk.rollBack();
  await east.start();
  await put(east, 'of the original');
  await east.admin('site', 'status', '-wait');
  expect(await keysAt(west)).toEqual(['first', 'of the original']);
});

test.each([
  { name: 'filesystem', store: filesystem, writer: 'east' },
  { name: 'cluster with threads', store: { ...cluster, top: 'gateways = 2' }, writer: 'west' },
] as const)(
  'a site that goes back to a snapshot of a moment ago gets back what $writer has written: $name',
  async ({ store, writer }) => {
    await using cleanUp = new AsyncDisposableStack();
    const parent = cleanUp.adopt(await mkdtemp(join(tmpdir(), 's3d-snapshot-')), (path) =>
      rm(path, { recursive: true }),
    );
    const disk = cleanUp.adopt(await Disk.mount(parent), (one) => one.close());
    await using east = await Site.open({ ...store, parent });
    await using west = await Site.open(filesystem);
    await pairUp(east, west);
    await east.stop();
    await disk.takeSnapshot();
    await east.start();
    const sites = { east, west };
    await put(sites[writer], 'later');
    await sites[writer].s3.send(
      new aws.PutObjectTaggingCommand({
        Bucket,
        Key: 'first',
        Tagging: { TagSet: [{ Key: 'a', Value: 'b' }] },
      }),
    );
    await expect.poll(async () => (await pairAt(sites[writer])).there.lacks?.versions).toBe(0);
    await east.kill();

    await disk.rollBack();
    await east.start();
    await east.admin('site', 'status', '-wait');
    expect(await keysAt(east)).toEqual(['first', 'later']);
    const { TagSet } = await east.s3.send(new aws.GetObjectTaggingCommand({ Bucket, Key: 'first' }));
    expect(TagSet).toEqual([{ Key: 'a', Value: 'b' }]);
  },
);

// To a running process, the loss of its address is the same as being resumed as a clone.
test.each([
  { name: 'filesystem', store: filesystem },
  { name: 'cluster with threads', store: { ...cluster, top: 'gateways = 2' } },
  { name: 'postgres', store: { ...cluster, databases: 'postgres' } },
] as const)(
  'a running site that has lost its address sends nothing until it is reached again: $name',
  async ({ store }) => {
    await using east = await Site.open(store);
    await using west = await Site.open(filesystem);
    await using address = await Link.open(east.endpoint.url);
    await east.s3.send(new aws.CreateBucketCommand({ Bucket }));
    await east.pair('east west', { there: west, ownUrl: address.url });
    await put(east, 'first');
    await east.admin('site', 'status', '-wait');

    address.set('stalled');
    const lostMs = Date.now();
    await east.s3.send(new aws.DeleteObjectCommand({ Bucket, Key: 'first' }));
    await put(east, 'second');
    const isHeld = async () => {
      const { last_error, last_error_at } = await east.route(Bucket);
      return Date.parse(last_error_at ?? '') > lostMs && last_error?.includes('reached this store');
    };
    await expect.poll(isHeld, { timeout: 30_000 }).toBe(true);
    expect(await keysAt(west)).toEqual(['first']);
    expect((await pairAt(east)).there.lacks).toMatchObject({ versions: 2 });

    expect(await attempt(east, 'site', 'confirm')).toMatchObject({
      code: 78,
      stderr: expect.stringContaining("a confirmation doesn't help") as unknown,
    });
    address.set('up');
    await expect.poll(() => keysAt(west), { timeout: 30_000 }).toEqual(['second']);
  },
);

test('a store that was moved to other disks gets what it has missed, once it is confirmed', async () => {
  await using east = await Site.open({ ...cluster, top: 'gateways = 2' });
  await using west = await Site.open(filesystem);
  await pairUp(east, west);
  await east.stop();
  const { basePath } = east.config;
  await promisify(execFile)('cp', ['-a', basePath, `${basePath}.copy`]);
  await east.start();
  await put(west, 'after the copy');
  await west.admin('site', 'status', '-wait');
  await east.stop();
  await rm(basePath, { recursive: true });
  await rename(`${basePath}.copy`, basePath);
  await east.start();

  await put(east, 'after the move');
  expect(await pairAt(east)).toMatchObject({
    needs_confirmation: true,
    here: { has_caught_up: false },
    there: { has_caught_up: false, lacks: { is_complete: false } },
  });
  expect(await east.admin('site', 'confirm')).toContain('now the real site');
  await east.admin('site', 'status', '-wait');
  for (const site of [east, west])
    expect(await keysAt(site)).toEqual(['after the copy', 'after the move', 'first']);
  await east.kill();
  await east.start();
  expect(await east.admin('site', 'confirm')).toContain('already');
});

test('a cluster is a copy only if the disks of all its processes are', async () => {
  await using west = await Site.open(filesystem);
  await using cleanUp = new AsyncDisposableStack();
  const config = cleanUp.adopt(await writeTestConfig({ ...cluster, databases: 'postgres' }), (one) =>
    one.remove(),
  );
  const east = cleanUp.adopt(await Cluster.start(config.file), (one) => one.killAll());
  const admin = (...args: string[]) => s3dOutput(['admin', ...args, '-config', config.file]);
  const place = await remoteFlags(config, west.endpoint);
  await admin('site', 'pair', 'east', 'west', ...place, '-own-endpoint', east.endpoint(0).url);
  const held = () =>
    Promise.all(
      [0, 1, 2].map(async (id) => (await pairAt({ endpoint: east.endpoint(id) })).needs_confirmation),
    );
  const restartWithCopies = async (ids: number[]): Promise<void> => {
    await east.stop();
    for (const id of ids)
      await rm(await replaceByCopy(join(config.basePath, `shards/node-${id}`)), { recursive: true });
    await east.startAll();
  };

  await restartWithCopies([0]);
  await expect.poll(held).toEqual([false, false, false]);
  await restartWithCopies([0, 1, 2]);
  expect(await held()).toEqual([true, true, true]);
  await admin('site', 'confirm');
  await expect.poll(held).toEqual([false, false, false]);
  await admin('site', 'status', '-wait');
});

test("a planned failover and failback accept what can't be sent, and wait for the rest", async () => {
  await using east = await Site.open(filesystem);
  await using west = await Site.open(filesystem);
  await east.stop();
  const [keyFile, secret] = [join(east.config.directory, 'keys'), () => randomBytes(32).toString('base64')];
  const keys = `active = "a"\n[[keys]]\nid = "a"\nkey = "${secret()}"\n[[keys]]\nid = "team"\nkms = true\nkey = "${secret()}"`;
  await writeFile(keyFile, keys, { mode: 0o600 });
  await writeFile(east.config.file, `\n[encryption]\nkey_file = "${keyFile}"`, { flag: 'a' });
  await east.start();
  await east.s3.send(new aws.CreateBucketCommand({ Bucket: 'gone' }));
  const gone = { Bucket: 'gone', Key: 'k' };
  await east.s3.send(new aws.PutObjectCommand({ ...gone, Body: 'k' }));
  await pairUp(east, west);
  await east.s3.send(new aws.DeleteObjectCommand({ ...gone, VersionId: 'null' }));
  await east.s3.send(new aws.DeleteBucketCommand({ Bucket: 'gone' }));
  const encryption = { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'team' } as const;
  const { VersionId } = await east.s3.send(
    new aws.PutObjectCommand({ Bucket, Key: 'secret', Body: 's', ...encryption }),
  );
  await expect
    .poll(async () => (await pairAt(west)).here)
    .toMatchObject({ problems: [expect.anything()], lacks: { failed: 1 } });
  const listed = [`photos/secret (version ${VersionId}): `, 'bucket gone was deleted'];
  const { stderr: refusal } = await attempt(west, 'site', 'failover');
  for (const text of [...listed, '-accept']) expect(refusal).toContain(text);

  await east.admin('jobs', 'pause', 'replication');
  await put(east, 'late');
  const failover = attempt(west, 'site', 'failover', '-accept');
  await expect
    .poll(async () => (await pairAt(west)).there)
    .toMatchObject({ writes: 'fenced', is_confirmed: true });
  expect((await pairAt(west)).here.has_all_sendable).toBe(false);
  await east.admin('jobs', 'resume', 'replication');
  const { code, stderr } = await failover;
  expect([code, await keysAt(west)]).toEqual([0, ['first', 'late']]);
  for (const text of listed) expect(stderr).toContain(text);
  expect((await pairAt(west)).here.has_caught_up).toBe(false);

  await put(west, 'of west');
  expect(await west.admin('site', 'failback', '-accept')).toContain('both sites take writes');
  expect(await keysAt(east)).toEqual(['first', 'late', 'of west', 'secret']);
});

test('a load balancer can tell a site that is being filled or is fenced', async () => {
  await using east = await Site.open(filesystem);
  await using west = await Site.open(filesystem);
  const probe = (path: string) =>
    Promise.all(
      [east, west].map(async ({ endpoint }) => (await askAdmin(endpoint, { path, auth: null })).status),
    );
  await east.admin('jobs', 'pause', 'replication');
  await east.s3.send(new aws.CreateBucketCommand({ Bucket }));
  await put(east, 'first');
  await east.pair('east west', { there: west });
  await expect.poll(() => probe('/health/write')).toEqual([200, 503]);
  expect(await probe('/health/ready')).toEqual([200, 200]);
  await east.admin('jobs', 'resume', 'replication');
  await expect.poll(() => probe('/health/write')).toEqual([200, 200]);
  expect(await keysAt(west)).toEqual(['first']);

  await west.admin('site', 'failover');
  await expect.poll(() => probe('/health/write')).toEqual([503, 200]);
  expect(await probe('/health/ready')).toEqual([200, 200]);
  expect((await askAdmin(east.endpoint, { path: '/health' })).body).toMatchObject({ writable: false });
});

test.each([
  { command: 'recover -to', store: filesystem },
  { command: 'recover -backup', store: cluster },
  { command: 'admin db restore', store: { ...cluster, databases: 'postgres' } },
] as const)('$command warns of the pair, and undoes a mistake with -unpair', async ({ command, store }) => {
  await using east = await Site.open(store);
  await using west = await Site.open(filesystem);
  await pairUp(east, west);
  const { directory, file, postgres } = east.config;
  const backup = join(directory, 'metadata.backup');
  await east.admin('db', 'backup', backup);
  const time = new Date().toISOString();
  await west.s3.send(new aws.DeleteObjectCommand({ Bucket, Key: 'first' }));
  await west.admin('user', 'add', 'mistake', '-account', '111111111111');
  await west.admin('site', 'status', '-wait');
  await east.stop();

  const restore = async (...flags: string[]) => {
    if (postgres !== undefined) {
      const { url } = await postgres.createDatabase();
      await writeFile(file, (await readFile(file, 'utf8')).replace(/postgres:[^"]+/, url));
    }
    const args = [...command.split(' '), command.endsWith('-to') ? time : backup, '-config', file];
    const { code, stdout, stderr } = await runS3d([...args, ...flags]);
    return { code, text: stdout + stderr };
  };
  expect((await restore()).text).toMatch(/paired with west, which will bring back.*-unpair/);
  const { code, text } = await restore('-unpair', '-yes');
  expect([code, text]).toEqual([0, expect.stringContaining('`s3d admin site unpair -force` at west')]);
  await east.start();
  await expect.poll(() => pairAt(east)).toBeNull();
  expect(await keysAt(east)).toEqual(['first']);
  expect(await east.admin('user', 'list')).not.toContain('mistake');
  expect(await pairAt(west)).toMatchObject({ is_ending: false, identities_equal: null });
});
