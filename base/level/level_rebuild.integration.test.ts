import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import {
  chmod,
  cp,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { LevelDamagedError } from './damage.ts';
import { openRebuilt, RebuildSpaceError, type RebuildProgress } from './level_rebuild.ts';
import { holdLevelLock, isWrittenSafely, LevelStore } from './level_store.ts';
import { forgetWriter, writeStaleRow } from './testing/plain_level.ts';

let parent: string;
let directory: string;

beforeEach(async () => {
  parent = await mkdtemp(join(tmpdir(), 's3d-rebuild-'));
  directory = join(parent, 'state');
});

afterEach(async () => {
  await rm(parent, { recursive: true });
});

const key = (i: number): Uint8Array => new Uint8Array(Buffer.from(`row/${String(i).padStart(6, '0')}`));

/** Writes a database like an older version. */
async function writeOld(rows = 500): Promise<void> {
  const store = await LevelStore.open(directory);
  for (let from = 0; from < rows; from += 500) {
    const puts = Array.from({ length: Math.min(500, rows - from) }, (_, i) => ({
      type: 'put' as const,
      key: key(from + i),
      value: new Uint8Array(200).fill(i),
    }));
    await store.batch(puts, { sync: false });
  }
  await store.close();
  await forgetWriter(directory);
}

/** Opens the database and expects all rows, and no other files next to it. Returns the reported progress. */
async function expectRebuilt(rows = 500): Promise<RebuildProgress[]> {
  const reports: RebuildProgress[] = [];
  const store = await openRebuilt(directory, LevelStore.open.bind(LevelStore), {
    onProgress: (progress) => reports.push(progress),
  });
  const found = await store.keys().all();
  await store.close();
  expect(found).toHaveLength(rows);
  expect(found.every((one, i) => Buffer.compare(one, key(i)) === 0)).toBe(true);
  expect(await isWrittenSafely(directory)).toBe(true);
  expect(await readdir(parent)).toEqual(['state']);
  return reports;
}

describe('openRebuilt', () => {
  it('rebuilds what an older version wrote, once', async () => {
    await writeOld();
    await chmod(directory, 0o700);
    const reports = await expectRebuilt();
    expect((await stat(directory)).mode & 0o777).toBe(0o700);
    expect(reports.at(-1)).toMatchObject({ rows: 500, ended: true });
    expect(await expectRebuilt()).toEqual([]);
  });

  it('leaves a new Level alone', async () => {
    const store = await openRebuilt(directory, LevelStore.open.bind(LevelStore));
    await store.close();
    expect(await expectRebuilt(0)).toEqual([]);
  });

  it('mends a row that reads as an older version', async () => {
    const { last } = await writeStaleRow(directory, key(1));
    const before = await LevelStore.open(directory);
    expect(Buffer.compare((await before.get(key(1)))!, last)).not.toBe(0);
    await before.close();
    const store = await openRebuilt(directory, LevelStore.open.bind(LevelStore));
    expect(Buffer.compare((await store.get(key(1)))!, last)).toBe(0);
    await store.close();
  });

  it('replaces the directory that a symbolic link names', async () => {
    await mkdir(join(parent, 'disk'));
    await symlink(join(parent, 'disk', 'state'), directory);
    directory = join(parent, 'disk', 'state');
    await writeOld();
    const link = join(parent, 'state');
    const store = await openRebuilt(link, LevelStore.open.bind(LevelStore));
    expect(await store.keys().all()).toHaveLength(500);
    await store.close();
    expect(await readdir(join(parent, 'disk'))).toEqual(['state']);
    expect(await isWrittenSafely(link)).toBe(true);
  });

  it('is refused while another has the Level open', async () => {
    await writeOld();
    const other = await LevelStore.open(directory);
    await expect(openRebuilt(directory, LevelStore.open.bind(LevelStore))).rejects.toMatchObject({
      code: 'log_locked',
    });
    await other.close();
    await expectRebuilt();
  });

  it('names the space that it needs, and changes nothing without it', async () => {
    await writeOld();
    const before = await readdir(directory);
    const opening = openRebuilt(directory, LevelStore.open.bind(LevelStore), {
      freeBytes: async () => 10 * 1024 * 1024,
    });
    await expect(opening).rejects.toThrow(RebuildSpaceError);
    await expect(opening).rejects.toThrow(/needs 65 MiB of free space; 10 MiB are free/);
    expect(await readdir(directory)).toEqual(before);
    expect(await readdir(parent)).toEqual(['state']);
    await expectRebuilt();
  });

  it('says so when the disk fills up meanwhile', async () => {
    await writeOld();
    let looks = 0;
    const opening = openRebuilt(directory, LevelStore.open.bind(LevelStore), {
      freeBytes: async () => (looks++ === 0 ? 2 ** 40 : 0),
      onProgress: () => {
        throw new Error('IO error: No space left on device');
      },
    });
    await expect(opening).rejects.toThrow(/0 MiB are free/);
    await expectRebuilt();
  });

  it('does not copy a damaged Level', async () => {
    await writeOld(5000);
    const store = await LevelStore.open(directory);
    await store.close();
    const table = join(
      directory,
      (await readdir(directory)).find((name) => name.endsWith('.ldb'))!,
    );
    const bytes = await readFile(table);
    bytes[100]! ^= 1;
    await writeFile(table, bytes);
    await expect(openRebuilt(directory, LevelStore.open.bind(LevelStore))).rejects.toThrow(LevelDamagedError);
    expect(await readdir(parent)).toEqual(['state']);
    expect(await readFile(table)).toEqual(bytes);
  });

  it('keeps the old Level when its copy can not be read back', async () => {
    await writeOld();
    const opening = openRebuilt(directory, LevelStore.open.bind(LevelStore), {
      onProgress: ({ ended }) => ended && rmSync(join(`${directory}.rebuilding`, 'CURRENT')),
    });
    await expect(opening).rejects.toThrow("can't be read back");
    await expectRebuilt();
  });
});

describe('a rebuild that was interrupted', () => {
  it('begins again when the copy was not whole', async () => {
    await writeOld();
    const copy = await LevelStore.open(`${directory}.rebuilding`);
    await copy.batch([{ type: 'put', key: key(9999), value: key(1) }]);
    await copy.close();
    await expectRebuilt();
  });

  it('begins again when the old Level was moved away and the new one had not taken its place', async () => {
    await writeOld();
    await rename(directory, `${directory}.old`);
    await LevelStore.open(`${directory}.rebuilding`).then((copy) => copy.close());
    await expectRebuilt();
  });

  it('only removes the old Level when the new one had taken its place', async () => {
    await writeOld();
    await cp(directory, `${directory}.old`, { recursive: true });
    await writeFile(join(directory, 'LEVELSTORE'), '');
    expect(await expectRebuilt()).toEqual([]);
  });

  it('only removes the lock when everything else was done', async () => {
    await writeOld();
    await expectRebuilt();
    const { release } = await holdLevelLock(`${directory}.rebuild-lock`);
    await release();
    expect(await expectRebuilt()).toEqual([]);
  });

  it('is refused when an older version wrote rows in between, and keeps both', async () => {
    await writeOld();
    await rename(directory, `${directory}.old`);
    await writeOld(3);
    await expect(openRebuilt(directory, LevelStore.open.bind(LevelStore))).rejects.toThrow('both hold rows');
    expect(await readdir(parent)).toEqual(['state', 'state.old']);
  });

  it('loses nothing, whenever the process is killed', { timeout: 120_000 }, async () => {
    await writeOld(20_000);
    const script = `
      const { openRebuilt } = await import(${JSON.stringify(new URL('level_rebuild.ts', import.meta.url).href)});
      const { LevelStore } = await import(${JSON.stringify(new URL('level_store.ts', import.meta.url).href)});
      process.stdout.write('begins');
      await openRebuilt(${JSON.stringify(directory)}, (place) => LevelStore.open(place));
      process.stdout.write('ended');
      setInterval(() => undefined, 1000);`;
    for (let delayMs = 0; delayMs < 1000; delayMs = delayMs * 2 + 20) {
      const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
        stdio: ['ignore', 'pipe', 'inherit'],
      });
      const exited = once(child, 'exit');
      await once(child.stdout, 'data');
      await sleep(delayMs);
      child.kill('SIGKILL');
      await exited;
    }
    await expectRebuilt(20_000);
  });
});
