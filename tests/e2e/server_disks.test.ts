import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { copyFile, cp, mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { formatDisks } from '../../backend/minio_disks/testing/written_disks.ts';
import { makeSecretFiles, sealFor } from '../../provision/volumes/secrets.ts';
import { openDisks, placeDisks, saveStoreFiles } from '../../provision/volumes/store.ts';
import { minioFileName } from '../../server/recovery_file/contents.ts';
import { FolderServer, rootKey } from '../harness/folder_server.ts';

const object = { Bucket: 'photos', Key: 'cat' };
const Body = randomBytes(300_000);

async function expectObject(server: FolderServer, secretAccessKey: string): Promise<void> {
  const answer = await server.client({ ...rootKey, secretAccessKey }).getObject(object);
  expect(Body.equals(await answer.Body!.transformToByteArray())).toBe(true);
}

/** Leaves the disks as a first start does that has sealed a setting of MinIO's stored config. */
async function sealSetting(paths: readonly string[]): Promise<void> {
  const files = {
    ...(await makeSecretFiles()),
    [minioFileName]: '{"MINIO_API_CORS_ALLOW_ORIGIN":"https://own.test"}',
  };
  const secrets = await sealFor(files, { user: rootKey.accessKeyId, password: rootKey.secretAccessKey });
  const { disks, lock } = await openDisks(paths);
  await saveStoreFiles(placeDisks(disks), { secrets, count: paths.length, isFounded: false });
  await lock.release();
}

test('a store on four disks outlives their paths, its password, and the majority of its databases', async () => {
  await using server = await FolderServer.create();
  const storeFile = (disk: string): string => server.path(disk, '.s3d.sys/store.json');
  await sealSetting([1, 2, 3, 4].map((at) => server.path(`d${at}`)));
  expect(await server.start(['d{1...4}'])).toContain('4 disks with erasure code 2+2');
  await server.client().createBucket({ Bucket: object.Bucket });
  await server.client().putObject({ ...object, Body, ServerSideEncryption: 'AES256' });
  const second = await server.refused(['d{1...4}', `--address=127.0.0.1:${server.port + 1}`]);
  expect(second.stderr).toContain('d1 is in use');
  const [recoveryKey = ''] =
    /S3D(?:-\w{5})+/.exec((await server.run(['admin', 'recovery-key', 'new'])).stdout) ?? [];
  await expect
    .poll(() => [1, 2, 3, 4].every((at) => existsSync(server.path(`d${at}/.s3d.sys/shards/recovery.sealed`))))
    .toBe(true);
  await server.stop('SIGKILL');

  // The password is lost, and the disks are mounted elsewhere.
  const oldFile = await readFile(storeFile('d4'));
  for (const [from, to] of Object.entries({ d1: 'c', d2: 'a', d3: 'd', d4: 'b' }))
    await rename(server.path(from), server.path(to));
  const disks = ['a', 'b', 'c', 'd'];
  const first = server.env;
  server.env = { ...first, MINIO_ROOT_PASSWORD: 'another password' };
  expect(await server.start(disks, { MINIO_ROOT_PASSWORD_OLD: recoveryKey })).toContain('CORS_ALLOW_ORIGIN');
  await expectObject(server, 'another password');
  await server.stop();

  // A disk has missed the change, and two with a database are lost.
  await writeFile(storeFile('b'), oldFile);
  expect((await server.refused(disks, first)).stderr).toContain("the password doesn't open");
  for (const disk of ['c', 'a']) await rm(server.path(disk, '.s3d.sys'), { recursive: true });
  const recovered = await server.run(['recover', '-disks', disks.join(), '-yes'], server.env);
  expect(recovered, recovered.stderr).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("Start 's3d server' as before") as string,
  });

  // The recovery has moved a database, whose folder must follow its disk.
  await rename(server.path('b'), server.path('e'));
  const afterRecovery = await server.start(['e', 'a', 'c', 'd']);
  expect(afterRecovery).toContain('CORS_ALLOW_ORIGIN');
  expect(afterRecovery).toContain(`s3d disk replace ${server.path('a')}`);
  await expectObject(server, 'another password');
  expect(await readFile(storeFile('e'))).not.toEqual(oldFile);
  for (const disk of ['a', 'c']) expect((await server.run(['disk', 'replace', disk])).code).toBe(0);
  for (const name of ['store.json', 'disks.json.copy', 'db-recovered.json.copy'])
    await expect
      .poll(() => ['a', 'c'].every((disk) => existsSync(server.path(disk, '.s3d.sys', name))))
      .toBe(true);
  await expect
    .poll(async () => (await server.run(['admin', 'health'])).stdout)
    .toContain('4 of 4 disks online. Reads and writes work');
});

test('a first start that was cut off is finished by the next', async () => {
  await using server = await FolderServer.create();
  await mkdir(server.path('d2/.s3d.sys/store.json.tmp'), { recursive: true });
  expect((await server.refused(['d1', 'd2'])).stderr).toContain("d2 can't take the store's store.json");
  await copyFile(server.path('d1/.s3d.sys/store.json'), server.path('first'));
  await rm(server.path('d2/.s3d.sys/store.json.tmp'), { recursive: true });
  await server.start(['d1', 'd2']);
  await server.client().createBucket({ Bucket: object.Bucket });
  const [clusterId = '?'] = /"clusterId":"\w+"/.exec(await readFile(server.path('first'), 'utf8')) ?? [];
  expect(await readFile(server.path('d2/.s3d.sys/store.json'), 'utf8')).toContain(clusterId);
});

test('moves in from a disk of MinIO that was there at the first start, and not from one that came later', async () => {
  const [minio = ''] = formatDisks(1);
  for (const isFirst of [false, true]) {
    await using server = await FolderServer.create();
    const addMinio = (): Promise<void> => cp(minio, server.path('d2'), { recursive: true });
    if (isFirst) await addMinio();
    await server.start(['d1', 'd2']);
    await addMinio();
    const printed = await server.start(['d1', 'd2']);
    const { Buckets = [] } = await server.client().listBuckets();
    expect(Buckets.map(({ Name }) => Name)).toEqual(isFirst ? ['old'] : []);
    expect(printed.includes('d2 has files of a MinIO')).toBe(!isFirst);
    expect(printed).not.toContain("lacks MinIO's disks");
  }
});
