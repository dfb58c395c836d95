import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { canMountDisks, Disk } from '../../../tests/harness/disks.ts';
import { holdLevelLock, LevelStore, type LevelOperation } from '../level_store.ts';
import { DirectoryLockedError } from '../lock_holder.ts';
import { isolateDisks } from './disk_threads.ts';

const bytes = (text: string): Buffer => Buffer.from(text);
const text = (value: Uint8Array | undefined): string | undefined => value && Buffer.from(value).toString();
const put = (key: string, value: string): LevelOperation => ({
  type: 'put',
  key: bytes(key),
  value: bytes(value),
});

describe.skipIf(!canMountDisks)('Level databases on the threads of their disks (needs root)', () => {
  const shared: string[] = [];
  let root: string;
  let first: Disk;
  let second: Disk;

  beforeAll(async () => {
    isolateDisks({ onSharedLibrary: (reason) => shared.push(reason) });
    root = await mkdtemp(join(tmpdir(), 's3d-threads-'));
    first = await Disk.mount(join(root, 'first'));
    second = await Disk.mount(join(root, 'second'));
  });
  afterEach(() => first.resume());
  afterAll(async () => {
    await first.close();
    await second.close();
    await rm(root, { recursive: true });
  });

  it('are read and written like the others', async () => {
    const store = await LevelStore.open(join(first.path, 'rows'));
    expect(() => store.getSync(bytes('a'))).toThrow('another thread');
    await store.batch([put('a', '1'), put('b', ''), put('c', '3'), put('d', '4')]);
    const before = store.iterate({ gte: bytes('b') });
    await store.batch([{ type: 'del', key: bytes('c') }]);
    await store.compact(bytes('a'), bytes('z'));
    expect((await store.getMany(['a', 'b', 'c'].map(bytes))).map(text)).toEqual(['1', '', undefined]);
    expect((await before.all()).flat().map(text)).toEqual(['b', '', 'c', '3', 'd', '4']);
    expect((await store.keys({ lt: bytes('d'), reverse: true, limit: 1 }).all()).map(text)).toEqual(['b']);
    const keys = store.keys();
    keys.seek(bytes('c'));
    expect((await keys.nextv(5)).map(text)).toEqual(['d']);
    await store.close();
    await keys.close();
    await expect(store.get(bytes('a'))).rejects.toMatchObject({ code: 'LEVEL_DATABASE_NOT_OPEN' });
  });

  it('keep their locks and the codes of their errors', async () => {
    const directory = join(first.path, 'lock');
    const lock = await holdLevelLock(directory);
    await expect(holdLevelLock(directory)).rejects.toThrow(DirectoryLockedError);
    // The same inode number on another disk is another file.
    await (await holdLevelLock(join(second.path, 'lock'))).release();
    await lock.release();
    await writeFile(join(directory, 'CURRENT'), 'no line');
    await expect(LevelStore.open(directory)).rejects.toMatchObject({ cause: { code: 'LEVEL_CORRUPTION' } });
  });

  it('go on while the compaction of another disk hangs and holds the mutex of its database', async () => {
    const options = { writeBufferBytes: 64 * 1024 };
    const hung = await LevelStore.open(join(first.path, 'hung'), options);
    const healthy = await LevelStore.open(join(second.path, 'healthy'), options);
    const write = (store: LevelStore): Promise<void> =>
      store.batch([put('a', ''), { type: 'put', key: bytes('z'), value: randomBytes(70_000) }], {
        sync: false,
      });
    // Each write moves the one before it to a table. Reads that pass through two tables make LevelDB compact them.
    for (let count = 0; count < 3; count += 1) await write(hung);
    const tables = async (): Promise<number> =>
      (await readdir(join(first.path, 'hung'))).filter((name) => /\.(?:ldb|log)$/.test(name)).length;
    await expect.poll(tables).toBe(3);
    await first.hang();
    const compacting = hung.getMany(Array.from({ length: 200 }, () => bytes('m')));
    for (let count = 0; count < 10; count += 1) await write(healthy);
    let isWritten = false;
    const writing = write(hung).then(() => (isWritten = true));
    const reads = Promise.all(Array.from({ length: 100 }, () => hung.get(bytes('a'))));
    for (let count = 0; count < 20; count += 1) await write(healthy);
    await healthy.close();
    expect({ isWritten, shared }).toEqual({ isWritten: false, shared: [] });
    await first.resume();
    expect((await reads).map(text)).toEqual(Array(100).fill(''));
    await Promise.all([compacting, writing]);
    await hung.close();
  });
});
