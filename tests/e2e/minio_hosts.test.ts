/** `s3d server` on the disks that the real MinIO has written on four hosts. Each test goes on from the one before. */
import { mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { readStoreFile } from '../../provision/volumes/store_file.ts';
import { compressingEnv, fillMinio } from '../harness/migration/minio_contents.ts';
import { MinioOnHosts } from '../harness/migration/minio_on_hosts.ts';
import { served } from '../harness/migration/served.ts';
import { ageDisks } from '../harness/migration/server_on_disks.ts';
import type { ServerHosts } from '../harness/server_hosts.ts';
import { HostsClient, patience } from '../harness/server_hosts_client.ts';

const buckets = ['locked', 'plain', 'versioned'];

let original: unknown[];
let minio: MinioOnHosts;
let hosts: ServerHosts;
beforeAll(async () => {
  // By default, an object with reduced redundancy is lost with one host.
  minio = await MinioOnHosts.start({ spare: 1, env: { ...compressingEnv, MINIO_STORAGE_CLASS_RRS: 'EC:4' } });
  hosts = minio.hosts;
  return () => minio[Symbol.asyncDispose]();
});

const ready = 's3d ready';

function printed(some: readonly number[], text: string): Promise<void> {
  return new HostsClient(hosts).printed(some, text);
}

async function admin(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await hosts.run(2, ['admin', ...args]);
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

async function expectServed(some: readonly number[]): Promise<void> {
  for (const host of some) expect(await served(minio.clientOf(host), buckets)).toEqual(original);
}

async function expectBesideMinio(host: number): Promise<void> {
  const all = minio.all.flatMap((at) =>
    [1, 2].map((disk) => ({ host: `host${at}`, path: `${hosts.disks}/data${disk}` })),
  );
  expect(await hosts.config(host)).toMatchObject({
    rs: { data: 4, parity: 4 },
    minio: { disks: [], host_disks: all },
  });
  const folder = join(hosts.disksOf(host), 'data1/.s3d.sys');
  expect(await readStoreFile(folder)).toMatchObject({ besideMinio: true });
}

async function expectRefusedByAll(text: RegExp): Promise<void> {
  const runs = await Promise.all(minio.all.map((host) => hosts.run(host, ['server', minio.line])));
  for (const { code, stderr } of runs) expect([code, stderr]).toEqual([78, expect.stringMatching(text)]);
  for (const path of minio.paths) expect(await readdir(path)).not.toContain('.s3d.sys');
}

/** Puts empty folders in the place of disks, until the result is disposed of. */
async function unmount(paths: readonly string[]): Promise<AsyncDisposable> {
  const stack = new AsyncDisposableStack();
  for (const path of paths) {
    await rename(path, `${path}.away`);
    await mkdir(path);
    stack.defer(() => rename(`${path}.away`, path));
  }
  return stack;
}

test('no host starts beside a MinIO that runs', async () => {
  await fillMinio(minio);
  original = await served(minio.client, buckets);
  const { code, stderr } = await hosts.run(2, ['server', minio.line]);
  expect([code, stderr]).toEqual([78, expect.stringContaining('MinIO is running on these disks')]);
  await minio.stop();
  await ageDisks(minio.paths);
});

test('all hosts tell why the first one refuses, and none writes', async () => {
  {
    await using _ = await unmount([...minio.pathsOf(2), minio.pathsOf(3)[0]!]);
    await expectRefusedByAll(/3 of MinIO's disks are missing.*host2:.*S3D_ACCEPT_MISSING_DISKS/s);
  }
  const files = minio.paths.map((path) => join(path, 'plain/described/xl.meta'));
  const whole = await Promise.all(files.map((file) => readFile(file)));
  for (const file of files) await writeFile(file, 'damaged');
  await expectRefusedByAll(/1 version is damaged.*plain\/described.*S3D_ACCEPT_UNREADABLE/s);
  for (const [at, file] of files.entries()) await writeFile(file, whole[at]!);
});

test("founds a cluster with MinIO's parity, although MinIO had lost the first host", async () => {
  await hosts.wipe(1);
  hosts.env = { ...hosts.env, MINIO_DEFAULT_BUCKETS: 'locked:public,fresh' };
  for (const host of minio.all) hosts.start(host, [minio.line]);
  // The next tests are to read MinIO's files, and not their copies.
  await expect.poll(() => admin('jobs', 'pause', 'migration'), patience).toBeDefined();
  await printed(minio.all, ready);
  expect(hosts.printed(1)).toContain('MinIO has 3 buckets');
  expect(hosts.printed(1)).toContain(
    'MinIO served reads with 2 hosts down and writes with 1, but s3d serves reads with 1 and writes with 1',
  );
  for (const host of minio.all) {
    expect(hosts.printed(host)).toContain('erasure code 4+4');
    await expectBesideMinio(host);
  }
});

test('each host serves what MinIO served, also while another one is down', async () => {
  await expectServed(minio.all);
  expect((await minio.client.send('GET', { bucket: 'fresh' })).status).toBe(200);
  expect((await fetch(`http://${hosts.address(1)}:9000/locked/held`)).status).toBe(403);
  await hosts.kill(3);
  // The first reads may meet the loss of the host.
  for (const host of [1, 2, 4])
    await expect.poll(() => served(minio.clientOf(host), buckets), patience).toEqual(original);
  hosts.start(3, [minio.line]);
  await printed([3], ready);
});

test('a later start, an emptied host and a new one have the same code and disks', async () => {
  await hosts.kill(1);
  await hosts.wipe(1);
  for (const path of minio.pathsOf(5)) await mkdir(path);
  hosts.start(1, [minio.line]);
  await printed([1], ready);
  await hosts.kill(2, 'SIGTERM');
  for (const host of [2, 5]) hosts.start(host);
  await printed([2, 5], ready);
  for (const host of [1, 2, 5]) await expectBesideMinio(host);
  await expectServed([1, 2, 5]);
});

test("the move ends, and a host starts again without MinIO's files", async () => {
  await admin('jobs', 'resume', 'migration');
  await admin('migrate', 'finish', '-wait');
  await admin('migrate', 'free', '-all', '-yes');
  for (const path of minio.paths) expect(await readdir(path)).toEqual(['.s3d.sys']);
  await hosts.kill(3, 'SIGTERM');
  hosts.start(3);
  await printed([3], ready);
  await expectServed([3]);
  expect(JSON.stringify(await new HostsClient(hosts).health(3))).not.toContain('MinIO');
});
