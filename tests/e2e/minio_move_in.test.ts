/** `s3d server` on disks that the real MinIO has written. */
import { execFileSync } from 'node:child_process';
import { cp, mkdir, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { compressingEnv, fillMinio, minioKmsKey, noise } from '../harness/migration/minio_contents.ts';
import { MinioOnDisks } from '../harness/migration/minio_on_disks.ts';
import { PlainClient } from '../harness/migration/plain_client.ts';
import { hidden, served } from '../harness/migration/served.ts';
import { ageDisks, foundPaused, ServerOnDisks } from '../harness/migration/server_on_disks.ts';

const mebibyte = 1024 ** 2;

async function textOf(client: PlainClient, bucket: string, key: string): Promise<string> {
  return (await client.ok('GET', { bucket, key })).body.toString();
}

async function statusOf(client: PlainClient, bucket: string, key = ''): Promise<number> {
  return (await client.send('GET', { bucket, key })).status;
}

async function partIn(folder: string): Promise<string> {
  return join(
    folder,
    (await readdir(folder, { recursive: true })).find((name) => name.endsWith('part.1'))!,
  );
}

async function flipBit(path: string, at = 100): Promise<void> {
  const bytes = await readFile(path);
  bytes.writeUInt8(bytes.readUInt8(at) ^ 4, at);
  await writeFile(path, bytes);
}

test.each([1, 4, 12])('serves what MinIO served on %i disks, before and after the copy', async (disks) => {
  const buckets = ['locked', 'plain', 'secret', 'versioned'];
  const key = { MINIO_KMS_SECRET_KEY: minioKmsKey };
  await using minio = await MinioOnDisks.start({ disks, env: { ...compressingEnv, ...key } });
  await fillMinio(minio, { isEncrypted: true });
  const original = await served(minio.client, buckets);
  await minio.stop();
  await using s3d = await ServerOnDisks.on(minio.paths, key);
  await writeFile(join(s3d.directory, 'extra.toml'), `gateways = ${disks === 12 ? 1 : 2}`);
  await foundPaused(s3d, minio.paths);
  const [lost = '', damaged = ''] = minio.paths;
  const loseDisk = async (): Promise<void> => {
    for (const name of ['.minio.sys', ...buckets])
      await rm(join(lost, name), { recursive: true, force: true });
  };
  if (disks > 1) {
    await loseDisk();
    await flipBit(await partIn(join(damaged, 'plain/parts')));
  }
  const fingerprint = await minio.fingerprint();

  await s3d.start({ S3D_EXTRA_CONFIG: join(s3d.directory, 'extra.toml') });
  expect(await served(s3d.client, buckets)).toEqual(original);
  expect(await textOf(s3d.client, hidden.bucket, hidden.key)).toBe('below an object');
  expect(await s3d.migrate('status')).toMatch(/plain +minio:disks +copying +0 /);

  await s3d.admin('jobs', 'resume', 'migration');
  // The kill meets the copying. Starts are slow, so each store takes only some of the steps.
  if (disks === 1) await s3d.start();
  expect((await s3d.migrate('status', '-wait')).match(/minio:disks +verified/g)).toHaveLength(4);
  // `health` waits only a second for a note.
  await expect
    .poll(async () => (await s3d.admin('health')).text)
    .toContain('the lifecycle rules of 1 bucket from MinIO delete nothing');
  const backUp = async (name: string): Promise<void> => {
    if (disks === 4) expect(await s3d.admin('db', 'backup', name)).toMatchObject({ code: 0 });
  };
  await backUp('before');
  await s3d.migrate('finish');
  expect(await served(s3d.client, buckets)).toEqual(original);
  expect((await s3d.client.list('plain')).map(({ key }) => key)).toContain(hidden.key);
  expect((await fetch(`${s3d.url}/plain/dir/in`)).status).toBe(200);
  expect((await fetch(`${s3d.url}/plain/large`)).status).toBe(403);
  expect(await minio.fingerprint()).toBe(fingerprint);

  await s3d.kill();
  await minio.restart();
  expect(await served(minio.client, buckets)).toEqual(original);
  await minio.stop();
  if (disks === 12) return;

  // MinIO has begun to heal it.
  if (disks > 1) await loseDisk();
  await ageDisks(minio.paths);
  await s3d.start();
  if (disks === 4)
    expect((await s3d.admin('migrate', 'free', 'plain', '-yes')).text).toContain('Make a backup first');
  await backUp('after');
  await s3d.migrate('free', '-all', '-yes');
  for (const path of minio.paths) expect(await readdir(path)).toEqual(['.s3d.sys']);
  if (disks === 1) {
    await s3d.start();
    expect(s3d.process.stdout.join('\n')).not.toContain("MinIO's");
  }
  expect(await served(s3d.client, buckets)).toEqual(original);
});

test('brings the users, never brings back what was deleted, and frees nothing that has changed', async () => {
  await using minio = await MinioOnDisks.start({ disks: 1 });
  const [disk = ''] = minio.paths;
  for (const bucket of ['gone', 'kept', 'late']) {
    await minio.client.ok('PUT', { bucket });
    for (const key of ['a', 'b']) await minio.client.ok('PUT', { bucket, key, body: key });
  }
  const policy = join(minio.directory, 'policy.json');
  const onlyA = { Effect: 'Allow', Action: ['s3:GetObject'], Resource: ['arn:aws:s3:::kept/a'] };
  await writeFile(policy, JSON.stringify({ Version: '2012-10-17', Statement: [onlyA] }));
  const secretOf = (id: string): string => `${id}-Zq81hTr5uLw0`;
  const admin = (line: string): Promise<string> => minio.mc('admin', ...line.split(' '));
  for (const user of ['alice', 'bob', 'carol']) await admin(`user add old ${user} ${secretOf(user)}`);
  await admin(`policy create old only-a ${policy}`);
  await admin('policy attach old readwrite --user alice');
  await admin('group add old readers bob carol');
  await admin('policy attach old only-a --group readers');
  await admin('user disable old carol');
  await admin(
    `user svcacct add old alice --access-key narrow --secret-key ${secretOf('narrow')} --policy ${policy}`,
  );
  await admin(
    `user svcacct add old ${minio.keys.accessKeyId} --access-key of-root --secret-key ${secretOf('of-root')}`,
  );

  await using s3d = await ServerOnDisks.on(minio.paths);
  expect((await s3d.refusedStart()).text).toContain('MinIO is running on these disks');
  await minio.stop();
  await s3d.start();
  const rights = (): Promise<string[]> =>
    mapConcurrently(['alice', 'bob', 'carol', 'narrow', 'of-root'], 5, async (id) => {
      await using client = new PlainClient({
        url: s3d.url,
        keys: { accessKeyId: id, secretAccessKey: secretOf(id) },
      });
      return `${id} ${await statusOf(client, 'kept', 'a')} ${await statusOf(client, 'kept', 'b')}`;
    });
  expect(await rights()).toEqual([
    'alice 200 200',
    'bob 200 403',
    'carol 403 403',
    'narrow 200 403',
    'of-root 200 200',
  ]);

  const refusal = async (...args: string[]): Promise<string> => {
    const { code, text } = await s3d.admin('migrate', 'free', ...args);
    expect(code).not.toBe(0);
    return text;
  };
  await s3d.migrate('status', '-wait');
  expect(await refusal('gone')).toContain('because the migration of gone is not finished');
  expect(await refusal('gone', '-yes')).toMatch(/is not finished; see 's3d admin migrate status'\.$/m);
  await s3d.migrate('finish', '-bucket', 'gone', '-bucket', 'kept');
  expect(await refusal('gone')).toContain('nothing was deleted');
  expect(await refusal('gone', '-yes')).toContain('MinIO has just used its disks');
  for (const key of ['a', 'b']) await s3d.client.ok('DELETE', { bucket: 'gone', key });
  await s3d.client.ok('DELETE', { bucket: 'gone' });
  await s3d.client.ok('DELETE', { bucket: 'late', key: 'a' });
  expect(await s3d.admin('user', 'remove', 'bob')).toMatchObject({ code: 0 });
  await s3d.kill();

  await minio.restart();
  await minio.client.ok('PUT', { bucket: 'new' });
  for (const bucket of ['kept', 'late', 'new']) await minio.client.ok('PUT', { bucket, key: 'c', body: 'c' });
  await s3d.start();
  expect(s3d.process.stdout.join('\n')).toContain('MinIO is running on the disks');
  expect(await refusal('gone', '-yes')).toContain('MinIO is running');
  await minio.stop();
  expect(await s3d.migrate('status')).toMatch(
    /MinIO has run on its disks since.*migrate verify', and with .* -continue' if it has changed a finished/,
  );
  expect((await s3d.admin('migrate', 'finish', '-bucket', 'late')).text).toContain('Verify it again');
  expect(await rights()).toContain('bob 403 403');
  expect([await statusOf(s3d.client, 'gone'), await statusOf(s3d.client, 'late', 'a')]).toEqual([404, 404]);
  for (const bucket of ['late', 'new']) expect(await textOf(s3d.client, bucket, 'c')).toBe('c');

  await ageDisks(minio.paths);
  expect(await refusal('kept', '-yes')).toContain("has changed on MinIO's disks since it was verified");
  await writeFile(join(disk, 'gone/notes'), '');
  expect(await refusal('gone', '-yes')).toContain('no file of MinIO');
  await rm(join(disk, 'gone/notes'));
  expect(await refusal('-all', '-yes')).toContain('gone: freed');
  expect((await readdir(disk)).sort()).toEqual(['.minio.sys', '.s3d.sys', 'kept', 'late', 'new']);
  expect((await s3d.admin('migrate', 'start', 'minio:disks', '-bucket', 'gone')).text).toContain(
    'has been freed',
  );
  const tier = await s3d.admin('tier', 'add', 'COLD', '-remote', 'minio:disks', '-bucket', 'kept');
  expect(tier.text).toContain('is only read');
});

test("names what can't be read or can't move, and keeps MinIO's files of it", async () => {
  await using minio = await MinioOnDisks.start({ disks: 1 });
  const [disk = ''] = minio.paths;
  for (const bucket of ['broken', 'fenced']) await minio.client.ok('PUT', { bucket });
  for (const key of ['good', 'bad']) await minio.client.ok('PUT', { bucket: 'broken', key, body: key });
  await minio.stop();
  await flipBit(join(disk, 'broken/bad/xl.meta'));
  await flipBit(join(disk, '.minio.sys/buckets/fenced/.metadata.bin/xl.meta'));
  await ageDisks(minio.paths);
  await using s3d = await ServerOnDisks.on(minio.paths);
  expect((await s3d.refusedStart()).text).toMatch(
    /2 versions are damaged.*broken\/bad.*S3D_ACCEPT_UNREADABLE/s,
  );
  expect(await readdir(disk)).not.toContain('.s3d.sys');

  await s3d.start({ S3D_ACCEPT_UNREADABLE: 'on' });
  expect(s3d.process.stdout.join('\n')).toContain('bucket fenced could not move in');
  expect((await s3d.admin('health')).text).toContain("1 bucket on MinIO's disks could not move in");
  expect(await statusOf(s3d.client, 'fenced', 'any')).toBe(503);
  expect((await s3d.client.send('PUT', { bucket: 'fenced' })).status).toBe(503);
  expect(await statusOf(s3d.client, 'broken', 'bad')).toBe(503);
  expect(await textOf(s3d.client, 'broken', 'good')).toBe('good');
  expect(await s3d.migrate('status', '-wait')).toMatch(/broken +minio:disks +different/);

  await rename(join(disk, '.minio.sys'), join(disk, '.hidden'));
  expect(await statusOf(s3d.client, 'broken', 'absent')).toBe(503);
  await s3d.start();
  expect(await statusOf(s3d.client, 'broken', 'absent')).toBe(503);
  expect((await s3d.admin('health')).text).toContain("this gateway lacks MinIO's disks");
  await rename(join(disk, '.hidden'), join(disk, '.minio.sys'));

  await s3d.start();
  await s3d.migrate('finish', '-accept-losses', '-bucket', 'broken');
  expect((await s3d.admin('migrate', 'free', '-all', '-yes')).text).toContain('was finished with losses');
  await stat(join(disk, 'broken/bad/xl.meta'));
});

test('copies bucket by bucket where there is room for only one', async () => {
  await using minio = await MinioOnDisks.start({ disks: 1 });
  const body = noise(30 * mebibyte);
  for (const bucket of ['one', 'two']) {
    await minio.client.ok('PUT', { bucket });
    await minio.client.ok('PUT', { bucket, key: 'large', body });
  }
  await minio.stop();
  await using s3d = await ServerOnDisks.on([join(minio.directory, 'small')]);
  const disk = join(minio.directory, 'small');
  await mkdir(disk);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=80m', 's3d-test', disk]);
  using mounted = new DisposableStack();
  mounted.defer(() => void execFileSync('umount', ['--lazy', disk]));
  await cp(minio.paths[0]!, disk, { recursive: true });
  await ageDisks([disk]);
  await s3d.start();
  expect(s3d.process.stdout.join('\n')).toMatch(/too little for any bucket.*migrate free -as-copied/);
  expect((await s3d.client.ok('GET', { bucket: 'one', key: 'large' })).body.equals(body)).toBe(true);
  await s3d.kill();
  await rm(join(disk, '.s3d.sys'), { recursive: true });

  execFileSync('mount', ['-o', 'remount,size=120m', disk]);
  await s3d.start({ S3D_ACCEPT_NO_ROOM: 'on' });
  expect(s3d.process.stdout.join('\n')).toContain('all buckets are served, and each is copied when');
  // Their migrations are set up side by side, so either bucket may come first.
  const halfway = /(\w+) +minio:disks +verified.*\n(\w+) keeps trying: the disks have no room/s;
  let status = '';
  await expect.poll(async () => (status = await s3d.migrate('status'))).toMatch(halfway);
  const [, first, second] = halfway.exec(status)!;
  expect((await s3d.client.ok('GET', { bucket: second!, key: 'large' })).body.equals(body)).toBe(true);
  await s3d.migrate('finish', '-bucket', first!);
  await s3d.migrate('free', first!, '-yes');
  expect(await s3d.migrate('status', '-wait')).toMatch(new RegExp(`${second} +minio:disks +verified`));

  await s3d.migrate('finish');
  const copies = await readdir(join(disk, '.s3d.sys'), { recursive: true, withFileTypes: true });
  for (const path of copies.map(({ parentPath, name }) => join(parentPath, name)))
    if ((await stat(path)).size >= body.length) await flipBit(path, mebibyte);
  expect((await s3d.admin('migrate', 'free', second!, '-yes')).text).toContain(
    `of bucket ${second} can't be read`,
  );
});
