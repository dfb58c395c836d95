/** The other process is played by records in the owner file. tests/e2e/shared_volumes.test.ts has real ones. */
import { execFileSync } from 'node:child_process';
import { mkdir, mkdtemp, open, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { isOnLocalFileSystem } from '../files/local_file_system.ts';
import { LevelStore } from './level_store.ts';
import { DirectoryLockedError } from './lock_holder.ts';
import { outwaitOwners } from './outwait.ts';
import { OwnerFile, readOwnerOf, type OwnerRecord } from './owner_file.ts';

vi.mock('../files/local_file_system.ts', () => ({ isOnLocalFileSystem: vi.fn() }));
vi.mock('../files/exit_now.ts', () => ({
  exitNow: (): never => {
    throw new Error('the process has ended');
  },
}));

const stranger: OwnerRecord = { state: 'holds', claim: 'x', host: 'far', pid: 1, fd: 20, isLocal: false };
const key = Uint8Array.of(1);
const put = [{ type: 'put', key, value: key }] as const;
let directory: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-owner-'));
  vi.mocked(isOnLocalFileSystem).mockResolvedValue(false);
});
afterEach(async () => {
  vi.restoreAllMocks();
  await rm(directory, { recursive: true });
});

async function writeStranger(folder = directory): Promise<void> {
  const file = await OwnerFile.open(folder);
  await file.putBack(stranger).finally(() => file.close());
}

function own(): Promise<LevelStore> {
  return LevelStore.open(directory, { hasOwnerFile: true, rowCacheBytes: 1000 });
}

async function ownAndWrite(): Promise<LevelStore> {
  const store = await own();
  onTestFinished(() => store.close());
  await store.batch(put);
  await store.get(key);
  return store;
}

function endLease(): void {
  vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 5000);
}

test("a start that the system's lock refuses leaves the record of a paused owner", async () => {
  const paused = await LevelStore.open(directory);
  await writeStranger();
  await expect(own()).rejects.toThrow(DirectoryLockedError);
  await expect(outwaitOwners([directory])).rejects.toThrow(DirectoryLockedError);
  expect(await readOwnerOf(directory)).toEqual(stranger);
  await paused.close();
});

test('a start that the owner of one directory refuses gives the others back', async () => {
  const [answering, silent] = [join(directory, 'a'), join(directory, 'b')];
  for (const folder of [answering, silent]) await mkdir(folder).then(() => writeStranger(folder));
  const refused = expect(outwaitOwners([answering, silent])).rejects.toThrow('in use by process 1 on far');
  await expect.poll(() => readOwnerOf(answering), { interval: 5 }).toMatchObject({ state: 'asks' });
  await writeStranger(answering);
  await refused;
  expect(await readOwnerOf(silent)).toEqual(stranger);
});

test('no write is acknowledged after a takeover, even if the clocks have stood still', async () => {
  const store = await ownAndWrite();
  await writeStranger();
  await expect(store.batch(put)).rejects.toThrow('the process has ended');
});

test('no write is acknowledged once another disk with such a folder covers the directory', async () => {
  vi.mocked(isOnLocalFileSystem).mockResolvedValue(true);
  // A link stands for the mount point, and /proc for the other disk.
  const point = join(directory, 'point');
  const mount = (target: string): Promise<void> =>
    rm(point, { force: true }).then(() => symlink(target, point));
  await mkdir(join(directory, 'bare'));
  await mount('bare');
  const store = await LevelStore.open(join(point, 'sys'), { hasOwnerFile: true });
  onTestFinished(() => store.close());
  await store.batch(put);
  await mount('/proc');
  await expect(store.batch(put)).rejects.toThrow('the process has ended');
});

test.skipIf(process.getuid?.() !== 0)('nor once such a disk is mounted on top of its own', async () => {
  vi.mocked(isOnLocalFileSystem).mockResolvedValue(true);
  const mount = async (mounts: DisposableStack): Promise<void> => {
    execFileSync('mount', ['-t', 'tmpfs', 'disk', directory]);
    mounts.defer(() => void execFileSync('umount', ['--lazy', directory]));
    await mkdir(join(directory, 'level'));
  };
  using mounts = new DisposableStack();
  await mount(mounts);
  const store = await LevelStore.open(join(directory, 'level'), { hasOwnerFile: true });
  onTestFinished(() => store.close());
  await store.batch(put);
  await mount(mounts);
  await expect(store.batch(put)).rejects.toThrow('the process has ended');
});

test('no read is answered after a pause and a takeover', async () => {
  const store = await ownAndWrite();
  await writeStranger();
  endLease();
  await expect(store.get(key)).rejects.toThrow('the process has ended');
  await expect(store.iterate().all()).rejects.toThrow('the process has ended');
});

test("after a pause, a damaged record doesn't count as the own one", async () => {
  const store = await ownAndWrite();
  await writeFile(join(directory, 'OWNER'), 'damaged', { flag: 'r+' });
  endLease();
  const refused = expect(store.batch(put)).rejects.toThrow('the process has ended');
  await sleep(100);
  await writeStranger();
  await refused;
});

test('a record that cannot be read keeps the database closed', async () => {
  vi.mocked(isOnLocalFileSystem).mockResolvedValue(true);
  // Linux answers reads at the start of this file with EIO.
  await symlink('/proc/self/mem', join(directory, 'OWNER'));
  await expect(own()).rejects.toThrow();
  expect(await readdir(directory)).toEqual(['OWNER']);
});

test("a full disk doesn't let a start pass an owner that may be alive", async () => {
  await writeStranger();
  vi.spyOn(OwnerFile.prototype, 'putBack').mockRejectedValue(
    Object.assign(new Error('full'), { code: 'ENOSPC' }),
  );
  await expect(own()).rejects.toThrow('full');
  await rm(join(directory, 'OWNER'));
  await (await own()).close();
});

test.each([
  ['a silent owner', writeStranger],
  ['a damaged record', () => writeFile(join(directory, 'OWNER'), 'damaged')],
])("after %s, late files of LevelDB's threads overwrite nothing", async (_, leave) => {
  vi.mocked(isOnLocalFileSystem).mockResolvedValue(true);
  const old = await LevelStore.open(directory);
  await old.batch(put);
  await old.close();
  await using manifest = await open(
    join(directory, (await readFile(join(directory, 'CURRENT'), 'utf8')).trim()),
    'a',
  );
  await leave();
  const store = await own();
  await store.batch([{ type: 'put', key: Uint8Array.of(2), value: key }]);
  await manifest.write('late');
  for (let number = 4; number < 30; number++)
    for (const kind of ['ldb', 'log'])
      await writeFile(join(directory, `${String(number).padStart(6, '0')}.${kind}`), 'late');
  await store.close();
  const next = await LevelStore.open(directory, { check: {} });
  expect(await next.keys().all()).toHaveLength(2);
  await next.close();
});
