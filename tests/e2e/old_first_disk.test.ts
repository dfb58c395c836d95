import { globSync } from 'node:fs';
import { cp, mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import { canMountDisks, Disk } from '../harness/disks.ts';
import { FolderServer } from '../harness/folder_server.ts';

test('a first disk from before the store grew is refused, also if the line names only that disk', async () => {
  await using server = await FolderServer.create();
  server.env = { ...server.env, XDG_STATE_HOME: server.path('state'), S3D_ALLOW_SYSTEM_DISK: 'on' };
  await server.start(['d1']);
  await server.client().createBucket({ Bucket: 'early' });
  await server.stop();
  await cp(server.path('d1'), server.path('snapshot'), { recursive: true });
  await mkdir(server.path('d2'));
  await server.start(['d1', 'd2']);
  await expect.poll(() => globSync(server.path('state/s3d/grown/*')).length).toBe(2);
  await server.stop();
  await rm(server.path('d1'), { recursive: true });
  await cp(server.path('snapshot'), server.path('d1'), { recursive: true });

  const { stderr } = await server.refused(['d1']);
  expect(stderr).toContain(`name them on the line: ${server.path('d1')} ${server.path('d2')}.`);
  for (const file of /run: rm (.*)/.exec(stderr)![1]!.split(' ')) await rm(file);
  await server.start(['d1']);
  expect((await server.client().listBuckets()).Buckets).toMatchObject([{ Name: 'early' }]);
});

test('no new store is made on an empty first disk while the added disks have the data', async () => {
  await using server = await FolderServer.create();
  server.env = { ...server.env, XDG_STATE_HOME: server.path('state'), S3D_ALLOW_SYSTEM_DISK: 'on' };
  const all = ['d1', 'd2', 'd3', 'd4'];
  await server.start(['d1']);
  await server.client().createBucket({ Bucket: 'early' });
  for (const name of all.slice(1)) await mkdir(server.path(name));
  expect((await server.run(['disk', 'add', ...all.slice(1)])).stdout).toContain(
    "to the line of 's3d server'",
  );
  await server.start(['d1']);
  const health = () => server.run(['admin', 'health']);
  expect((await health()).stdout).toContain(`add the other disks to the line: ${server.path('d2')} `);
  await expect.poll(health, { timeout: 200_000, interval: 3000 }).toMatchObject({ code: 0 });
  await server.stop();
  await rm(server.path('d1'), { recursive: true });
  await mkdir(server.path('d1'));

  const { stderr } = await server.refused(['d1']);
  expect(stderr).toContain(`also an empty one: ${all.map((name) => server.path(name)).join(' ')}.`);
  expect(globSync(server.path('d1/{*,.*}'))).toEqual([]);
  await server.start(all);
  expect((await server.client().listBuckets()).Buckets).toMatchObject([{ Name: 'early' }]);
  expect((await health()).stdout).not.toContain('add the other disks');

  await server.stop();
  for (const file of /run: rm (.*)/.exec(stderr)![1]!.split(' ')) await rm(file);
  await server.start(['d1']);
  expect((await server.client().listBuckets()).Buckets ?? []).toEqual([]);
}, 400_000);

test.skipIf(!canMountDisks)(
  'a new container makes no store on an empty first disk while other mounts have the data (needs root)',
  async () => {
    const server = await FolderServer.create();
    // These run in reverse order.
    onTestFinished(() => server[Symbol.asyncDispose]());
    for (const name of ['d2', 'm3']) {
      const disk = await Disk.mount(server.path(name), 2 ** 31);
      onTestFinished(() => disk.close());
    }
    onTestFinished(() => server.stop('SIGKILL'));
    server.env = { ...server.env, XDG_STATE_HOME: server.path('state'), S3D_ALLOW_SYSTEM_DISK: 'on' };
    const all = ['d1', 'link', 'm3/d3'];
    await symlink('d2', server.path('link'));
    await mkdir(server.path('m3/d3'));
    await server.start(['d1']);
    await server.client().createBucket({ Bucket: 'early' });
    await server.start(all);
    await server.stop();
    for (const name of ['state', 'd1']) await rm(server.path(name), { recursive: true });
    await mkdir(server.path('d1'));

    const { stderr } = await server.refused(['d1']);
    expect(stderr).toContain(`still has its data on ${server.path('d2')}, ${server.path('m3/d3')};`);
    expect(stderr).toContain(`also an empty one: ${all.map((name) => server.path(name)).join(' ')}.`);
    expect(globSync(server.path('d1/{*,.*}'))).toEqual([]);
    await server.start(['separate']);
    expect((await server.client().listBuckets()).Buckets ?? []).toEqual([]);
  },
  400_000,
);

test('health asks for the disks that were added while s3d runs, and their record ends with the store', async () => {
  await using server = await FolderServer.create();
  server.env = { ...server.env, XDG_STATE_HOME: server.path('state'), S3D_ALLOW_SYSTEM_DISK: 'on' };
  await server.start(['d1', 'd2']);
  for (const name of ['d3', 'd4']) await mkdir(server.path(name));
  expect(await server.run(['disk', 'add', 'd3', 'd4'])).toMatchObject({ code: 0 });
  expect((await server.run(['admin', 'health'])).stdout).toContain(
    `add the other disks to the line: ${server.path('d3')} ${server.path('d4')}`,
  );
  await expect.poll(() => globSync(server.path('state/s3d/grown/*')).length, { timeout: 100_000 }).toBe(4);
  await server.stop();
  for (const name of ['d1', 'd2', 'd3', 'd4']) await rm(server.path(name), { recursive: true });
  await mkdir(server.path('d3'));
  await writeFile(server.path('d3/cluster.toml'), '');
  expect(await server.start(['d1'])).toContain('made a new store');
}, 400_000);
