import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readdir, rename, rm, symlink, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freeBucket, freeSystem } from '../../backend/migration/disks/free.ts';
import { Room } from '../../backend/migration/disks/room.ts';
import { diskBuckets, diskUsers, freeOrder, isFreeingAsCopied } from '../../backend/migration/disks/rows.ts';
import { sourceOn } from '../../backend/migration/testing/disk_source.ts';
import { openStores } from '../../backend/migration/testing/stores.ts';
import { freedKeysFolder } from '../../backend/minio_disks/disk.ts';
import { outage } from '../../backend/minio_disks/errors.ts';
import { formatDisks, writeKey } from '../../backend/minio_disks/testing/written_disks.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { memoryDirectory, testActor } from '../../iam/testing/memory_directory.ts';
import { alice, createHarness } from '../../s3/testing/harness.ts';
import { viewDisks } from './disks_view.ts';
import { moveIn } from './move_in.ts';
import { userLosses } from './user_losses.ts';

/** Returns what a start works with, on disks without a bucket. */
async function open(disks = 4) {
  const dialect = () => dialects.minio;
  const paths = formatDisks(disks);
  const { context, here, remotes, worker } = await openStores(
    {},
    {
      dialect,
      disks: ({ state }) => ({
        source: sourceOn(paths, state),
        room: new Room(async () => () => Infinity),
        delayMs: () => 0,
      }),
    },
  );
  for (const path of paths) await rm(join(path, 'old'), { recursive: true });
  const client = { address: '127.0.0.1', scheme: 'https', tls: undefined } as const;
  const { state, logger } = context;
  const source = sourceOn(paths, state);
  remotes.bucket = ({ bucket }) => source.afresh().bucket(bucket);
  const { app, send } = createHarness({ backend: here, dialect });
  const { directory } = memoryDirectory();
  return {
    ...{
      context,
      paths,
      state,
      logger,
      remotes,
      users: state,
      control: worker.control,
      rootUser: 'root',
      parity: 0,
    },
    ...{ source, worker, signal: new AbortController().signal, say: () => undefined },
    status: async (method: string, target: string, headers = {}) =>
      (await send({ method, target, headers })).status,
    caller: { s3: app, credential: alice, client },
    directory,
    userLosses: (notes: readonly string[]) => userLosses(notes, directory),
    signIn: { providers: [], claims: [] },
    roomBytes: () => worker.roomBytes(),
    checkEncryption: () => undefined,
  };
}

test('a store starts with a disk that has died since it moved in', async () => {
  const work = await open();
  await moveIn(work);
  const [dead = ''] = work.paths;
  await rm(dead, { recursive: true });
  await symlink(dead, dead);
  const again = { ...work, source: work.source.afresh() };
  await moveIn(again);
  expect(await viewDisks(again)).toMatchObject({ warnings: [] });
  await again.source.bucket('old');
});

test('a running MinIO is found by any of its disks, also by one that was replaced', async () => {
  const work = await open();
  const [first = ''] = work.paths;
  await rm(join(first, '.minio.sys'), { recursive: true });
  const minio = spawn(process.execPath, ['-e', 'process.stdin.resume()', 'server', first], {
    argv0: 'minio',
  });
  onTestFinished(() => void minio.kill());
  await once(minio, 'spawn');
  await expect(moveIn(work)).rejects.toThrow(`as process ${minio.pid}`);
});

test('after MinIO has run again, an outage of its disks is not taken for absent keys', async () => {
  const work = await open(1);
  const [disk = ''] = work.paths;
  writeKey(join(disk, 'old'), 'a', [{ body: 'a' }]);
  await moveIn(work);
  await expect
    .poll(() => work.worker.runNow().then(() => work.control.status('old')))
    .toMatchObject({ state: 'verified' });
  const soon = new Date(Date.now() + 1000);
  await mkdir(join(disk, '.minio.sys/tmp'));
  await utimes(join(disk, '.minio.sys/tmp'), soon, soon);
  await moveIn(work);
  await rm(join(disk, '.minio.sys'), { recursive: true });
  expect(await work.status('GET', '/old/new')).toBe(503);
});

test("marks that can't be read are a warning only until the bucket is verified", async () => {
  const work = await open(1);
  const [disk = ''] = work.paths;
  const mark = join(disk, freedKeysFolder, 'old');
  writeKey(join(disk, 'old'), 'a', [{ body: 'a' }]);
  await moveIn(work);
  await work.control.pause('old');
  await mkdir(mark, { recursive: true });
  expect((await viewDisks(work))?.warnings.join()).toContain("MinIO's disks can't be read");
  await rm(mark, { recursive: true });
  await work.control.resume('old');
  await expect
    .poll(() => work.worker.runNow().then(() => work.control.status('old')))
    .toMatchObject({ state: 'verified' });
  await mkdir(mark);
  expect(await viewDisks(work)).toMatchObject({ warnings: [] });
});

test('no freeing is under way for a bucket whose migration was cancelled', async () => {
  const work = await open(1);
  writeKey(join(work.paths[0] ?? '', 'old'), 'a', [{ body: 'a' }]);
  await moveIn(work);
  await freeOrder.write(work.state, { sinceMs: 1 });
  expect(await isFreeingAsCopied(work.state)).toBe(true);
  await work.control.cancel('old');
  expect(await isFreeingAsCopied(work.state)).toBe(false);
});

test('an outage at the first start does not give up the users', async () => {
  const work = await open();
  work.source.system.list = () => {
    throw outage('too many open files');
  };
  await expect(moveIn(work)).rejects.toThrow('too many open files');
  await moveIn({ ...work, source: work.source.afresh() });
  expect(await diskUsers.read(work.users)).toEqual({ failure: undefined, notes: [] });
});

test('the folder of a freed bucket that is there again does not pass for freed', async () => {
  const work = await open();
  await moveIn(work);
  const row = { bucket: 'old', stage: 'freed', reason: undefined, usedMs: 0 } as const;
  await diskBuckets.at('old').write(work.state, row);
  const free = (): Promise<void> => freeBucket(work, 'old');
  await free();
  writeKey(join(work.paths[3] ?? '', 'old'), 'late');
  await expect(free()).rejects.toThrow('disk3/old is there');
  const view = await viewDisks(work);
  expect(view?.warnings.join()).toContain('files of 1 bucket after the freeing');
  expect(view?.steps.map(({ problem }) => problem)).toEqual([expect.stringContaining('disk3/old is there')]);
});

test.each([false, true])(
  'a bucket that a client deletes while it moves stays deleted (by force: %s)',
  async (isForced) => {
    const work = await open(1);
    const { status, paths } = work;
    const folder = join(paths[0] ?? '', 'old');
    for (const key of ['a', 'b']) writeKey(folder, key, [{ body: key }]);
    await moveIn(work);
    expect([await status('DELETE', '/old/a'), await status('DELETE', '/old')]).toEqual([204, 409]);
    if (!isForced) await status('DELETE', '/old/b');
    expect(await status('DELETE', '/old', { 'x-minio-force-delete': String(isForced) })).toBe(204);
    await moveIn(work);
    expect([
      await status('HEAD', '/old'),
      await status('PUT', '/old'),
      await status('PUT', '/old/b'),
    ]).toEqual([404, 200, 200]);
    await work.worker.runNow();
    await moveIn(work);
    expect(await readdir(folder)).toEqual(['a', 'b']);
    expect((await viewDisks(work))?.steps.at(-1)?.remedy).toContain('migrate free');
    await freeBucket(work, 'old');
    await freeSystem(work);
    expect([await status('HEAD', '/old/a'), await status('HEAD', '/old/b')]).toEqual([404, 200]);
  },
);

test("the empty folder of one of our buckets is no bucket of MinIO's", async () => {
  const work = await open(1);
  await moveIn(work);
  const folder = join(work.paths[0] ?? '', 'new');
  await mkdir(folder);
  for (const target of ['/new', '/new/a']) await work.status('PUT', target);
  await moveIn({ ...work, source: work.source.afresh() });
  expect(await viewDisks(work)).toMatchObject({ warnings: [], buckets: [] });
  writeKey(folder, 'late');
  await expect(freeSystem(work)).rejects.toThrow('may be a bucket of MinIO');
  await rm(join(folder, 'late'), { recursive: true });
  await freeSystem(work);
});

test.each([false, true])(
  "MinIO's own users stay without rights beside LDAP (LDAP: %s)",
  async (hasMinioDirectory) => {
    const work = await open(1);
    const { directory, credentials } = memoryDirectory();
    const add = (path: string, more = {}): void => {
      const body = JSON.stringify({ credentials: { secretKey: 'a-forgotten-secret', ...more } });
      writeKey(join(work.paths[0] ?? '', '.minio.sys'), `config/iam/${path}/identity.json`, [{ body }]);
    };
    const claims = JSON.stringify({ parent: 'ann', 'sa-policy': 'inherited-policy' });
    add('users/ann');
    add('service-accounts/app', { parentUser: 'ann', sessionToken: `.${btoa(claims)}.` });
    await moveIn({ ...work, directory, signIn: { ...work.signIn, hasMinioDirectory } });
    for (const key of ['ann', 'app'])
      expect((await credentials.findCurrent(key)) === undefined).toBe(hasMinioDirectory);
    expect((await diskUsers.read(work.users))?.notes.join().includes('beside LDAP')).toBe(hasMinioDirectory);
  },
);

test('users that were left out keep the system folder until the operator does without them', async () => {
  const work = await open(1);
  const {
    directory,
    paths: [disk = ''],
  } = work;
  const secretKey = 'secret-of-the-application';
  const body = JSON.stringify({ credentials: { secretKey } });
  for (const name of ['Bob', 'bob', 'jürgen', 'svc:ci'])
    writeKey(join(disk, '.minio.sys'), `config/iam/users/${name}/identity.json`, [{ body }]);
  await moveIn(work);
  expect((await viewDisks(work))?.warnings.join()).toContain('were not carried over');
  await expect(freeSystem(work)).rejects.toThrow(": user 'bob', user 'jürgen', user 'svc:ci'.");
  await directory.change(testActor, (change) => {
    const { key } = change.makeKey({ accessKeyId: 'bob', secretAccessKey: secretKey });
    return change.create({ kind: 'user', accountId: alice.accountId, name: 'bob2' }, { keys: [key] });
  });
  await expect(freeSystem(work)).rejects.toThrow(": user 'jürgen', user 'svc:ci'.");
  expect(await readdir(disk)).toContain('.minio.sys');
  await freeSystem(work, { acceptsLosses: true });
  expect(await readdir(disk)).not.toContain('.minio.sys');
  expect(await viewDisks(work)).toBeUndefined();
});

test('a MinIO that has run on freed disks is named, and not taken for a leftover', async () => {
  const work = await open(1);
  const [disk = '', other = ''] = [...work.paths, ...formatDisks(1)];
  await moveIn(work);
  await freeSystem(work);
  await rename(join(other, '.minio.sys'), join(disk, '.minio.sys'));
  await mkdir(join(disk, '.minio.sys/tmp'));
  expect((await viewDisks(work))?.warnings.join()).toContain(
    'MinIO has run on the disks after they were freed',
  );
});

test('the operator can do without users whose import has failed', async () => {
  const work = await open(1);
  await moveIn(work);
  await diskUsers.write(work.users, { failure: 'they are encrypted', notes: [] });
  await expect(freeSystem(work)).rejects.toThrow('-accept-losses');
  await freeSystem(work, { acceptsLosses: true });
  expect(await viewDisks(work)).toBeUndefined();
});
