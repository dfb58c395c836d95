import { cp, mkdir, mkdtemp, readdir, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { planGrowth, type Growth } from './growth.ts';
import { rosterOf } from './roster.ts';
import { makeSecretFiles, sealFor } from './secrets.ts';
import { openDisks, placeDisks, saveStoreFiles } from './store.ts';

let root = '';
beforeEach(async () => void (root = await mkdtemp(join(tmpdir(), 's3d-store-'))));
afterEach(() => rm(root, { recursive: true }));

async function open(...names: readonly string[]): ReturnType<typeof openDisks> {
  const opened = await openDisks(names.map((name) => join(root, name)));
  await opened.lock.release();
  return opened;
}

async function found(...names: readonly string[]): Promise<void> {
  const secrets = await sealFor(await makeSecretFiles(), undefined);
  await saveStoreFiles(placeDisks((await open(...names)).disks), {
    secrets,
    count: names.length,
    isFounded: true,
  });
}

async function grow(...names: readonly string[]): Promise<Growth> {
  const opened = await open(...names);
  return planGrowth(rosterOf(opened, [...Array(opened.count).keys()]), { allowsSystemDisk: false });
}

async function write(name: string, text = ''): Promise<void> {
  await mkdir(dirname(join(root, name)), { recursive: true });
  await writeFile(join(root, name), text);
}

test('each disk finds its place, and one that is empty or dead gets a free one and no file', async () => {
  await found('a', 'b', 'c', 'd');
  await mkdir(join(root, 'empty'));
  await symlink('dead', join(root, 'dead'));
  const { disks, isFounding } = await open('d', 'empty', 'dead', 'b');
  expect(placeDisks(disks).map(({ path }) => path.slice(root.length + 1))).toEqual([
    'empty',
    'b',
    'dead',
    'd',
  ]);
  expect([isFounding, await readdir(join(root, 'empty'))]).toEqual([false, []]);
});

test('disks that are not those of one store are refused', async () => {
  await found('a', 'b');
  await found('x', 'y');
  await cp(join(root, 'a'), join(root, 'copy'), { recursive: true });
  await symlink('a', join(root, 'link'));
  await expect(open('a', 'y')).rejects.toThrow('belong to different stores');
  await expect(open('a', 'copy')).rejects.toThrow('hold the same disk');
  await expect(open('a', 'link')).rejects.toThrow('given twice');
  await expect(grow('a')).rejects.toThrow('made with 2 folders, but the line names 1');
});

test('the majority outvotes a folder of another store, which may stand in for a missing disk but never joins', async () => {
  await found('a', 'b', 'c');
  await found('x');
  const { disks } = rosterOf(await open('a', 'x', 'c'), [0, 1, 2]);
  expect(disks.map(({ state }) => state)).toEqual(['used', 'foreign', 'used']);
  await expect(grow('a', 'b', 'c', 'x')).rejects.toThrow('x holds a disk of another store');
});

test('only empty folders that exist join, and only beside all disks', async () => {
  await found('a', 'b');
  for (const name of ['new/lost+found', 'newer']) await mkdir(join(root, name), { recursive: true });
  await write('home/notes');
  expect((await grow('new', 'b', 'newer', 'a')).joining.map(({ path }) => basename(path))).toEqual([
    'new',
    'newer',
  ]);
  await expect(grow('a', 'b', 'new', 'typo')).rejects.toThrow("typo doesn't exist");
  await expect(grow('a', 'b', 'new', 'home')).rejects.toThrow('home has other files (notes)');
  await rm(join(root, 'b/.s3d.sys'), { recursive: true });
  expect(await grow('a', 'b', 'newer')).toMatchObject({
    joining: [],
    notes: [expect.stringMatching(/newer stays unused.*\/b,/)],
  });
  expect([await readdir(join(root, 'newer')), await readdir(root)]).toEqual([
    [],
    ['a', 'b', 'home', 'new', 'newer'],
  ]);
});

test.each([
  ['.s3d.sys/state/CURRENT', 'has the remains of a store'],
  ['.s3d.sys/store.json', 'has the remains of a store'],
  ['.s3d.sys', 'it may hold a store, so no new one is made'],
  ['config/server.toml', 's3d -config config/server.toml'],
  ['cluster.secret', "holds a store that 's3d init' made"],
  ['shards/stamp.json', "holds a store that 's3d init' made"],
])('no store is made beside %s', async (name, message) => {
  await write(`b/${name}`);
  await expect(open('a', 'b')).rejects.toThrow(message);
  expect(await readdir(root)).toEqual(['b']);
});

test("objects of MinIO don't pass for files of s3d", async () => {
  await write('a/.minio.sys/format.json');
  await write('a/config/server.toml/xl.meta');
  expect(await open('a')).toMatchObject({ isFounding: true, disks: [{ hasMinio: true }] });
});
