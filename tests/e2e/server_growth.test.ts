import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { FolderServer } from '../harness/folder_server.ts';

const Bucket = 'photos';
const Body = randomBytes(100_000);
const patience = { timeout: 90_000, interval: 1000 };

async function put(server: FolderServer, Key: string): Promise<void> {
  await server.client().putObject({ Bucket, Key, Body });
}

async function expectWhole(server: FolderServer, disks: number): Promise<void> {
  await expect
    .poll(async () => (await server.run(['admin', 'health'])).stdout, patience)
    .toContain(`${disks} of ${disks} disks online. Reads and writes work`);
  const { Contents = [] } = await server.client().listObjectsV2({ Bucket });
  expect(Contents).not.toEqual([]);
  for (const { Key } of Contents) {
    const answer = await server.client().getObject({ Bucket, Key });
    expect(Body.equals(await answer.Body!.transformToByteArray())).toBe(true);
  }
}

async function succeed(server: FolderServer, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await server.run(args, server.env);
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

async function storeFile(server: FolderServer, disk: string): Promise<unknown> {
  const text = await readFile(server.path(disk, '.s3d.sys/store.json'), 'utf8').catch(() => '{}');
  return JSON.parse(text.split('\n')[0] ?? '');
}

test('a second pool on the line joins the store, which then outlives a recovery and other paths', async () => {
  await using server = await FolderServer.create();
  await server.start(['a{1...3}']);
  await server.client().createBucket({ Bucket });
  await put(server, 'before');
  await server.stop();
  await mkdir(server.path('b1'));
  expect((await server.refused(['a{1...3}', 'b{1...2}'])).stderr).toContain("b2 doesn't exist");
  expect([await readdir(server.path('b1')), await storeFile(server, 'a1')]).toMatchObject([
    [],
    { version: 1 },
  ]);

  // As a start leaves it that was killed before it had marked the folder.
  await mkdir(server.path('b2/.s3d.sys/shards'), { recursive: true });
  const line = ['b{1...2}', 'a{1...3}'];
  for (const step of ['b1/.s3d.sys/shards/stamp.json', 'b2/.s3d.sys/disks.json.copy']) {
    server.spawn(line);
    await expect.poll(() => existsSync(server.path(step)), { ...patience, interval: 1 }).toBe(true);
    await server.stop('SIGKILL');
  }
  await server.start(line);
  expect(await succeed(server, 'admin', 'code', 'status')).toContain('3+2');
  await put(server, 'after');
  await expectWhole(server, 5);
  await expect.poll(() => storeFile(server, 'b2')).toMatchObject({ version: 2, disks: 3, position: 4 });
  await expect.poll(() => storeFile(server, 'a1')).toMatchObject({ version: 2, disks: 3, position: 0 });
  await server.stop('SIGKILL');

  for (const disk of ['a1', 'a2']) await rm(server.path(disk, '.s3d.sys/db'), { recursive: true });
  await rename(server.path('b1'), server.path('c'));
  await succeed(server, 'recover', '-disks', 'a1,a2,a3,c,b2', '-yes');
  await rename(server.path('b2'), server.path('d'));
  expect(await server.start(['d', 'c', 'a{1...3}'])).not.toContain('adding');
  await expectWhole(server, 5);
}, 240_000);

test('disks are added, removed and replaced by commands, whether or not the line follows', async () => {
  await using server = await FolderServer.create();
  const line = ['d{1...3}'];
  // A removal waits for the end of the epochs before it, and for old copies to be freed.
  await writeFile(server.path('extra.toml'), 'gateways = 2\n[gc]\nepoch = "8s"\ndelay = "1s"\n');
  server.env = { ...server.env, S3D_EXTRA_CONFIG: server.path('extra.toml') };
  await server.start(line);
  await server.client().createBucket({ Bucket });
  await put(server, 'cat');
  await mkdir(server.path('d4'));
  expect(await succeed(server, 'disk', 'add', 'd4')).toContain('in service as shard node 3');
  expect(await server.start(line)).toContain(
    "d4 is a disk of the store too, although the line doesn't name it",
  );
  await expectWhole(server, 4);

  expect(await succeed(server, 'disk', 'remove', 'd1')).toContain('s3d no longer uses');
  expect(await server.start(line)).toContain('d1 was removed from the store');
  await server.stop();
  for (const disk of ['d1', 'd4']) await rm(server.path(disk, '.s3d.sys'), { recursive: true });
  const printed = await server.start(line);
  expect(printed).toContain('d1 was removed from the store');
  expect(printed).toContain(`s3d disk replace ${server.path('d4')}`);
  await succeed(server, 'disk', 'replace', 'd4');
  await expectWhole(server, 3);
  expect(await readdir(server.path('d1'))).toEqual([]);

  expect(await server.start(['d{2...4}'])).not.toMatch(/was removed|doesn't name it|is empty/);
  await expectWhole(server, 3);
}, 400_000);
