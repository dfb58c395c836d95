import { createHash } from 'node:crypto';
import { readlinkSync } from 'node:fs';
import {
  appendFile,
  cp,
  mkdir,
  mkdtemp,
  open as openFile,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  truncate,
  writeFile,
  type FileHandle,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { Disk } from '../../../base/files/free_space.ts';
import { unlessMissing } from '../../../base/system_errors.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { ArchiveFolder } from './archive_folder.ts';
import { auditHaltedKey } from '../../state/lineage.ts';
import { reserveOf } from '../disk_space.ts';
import { LocalState } from '../local_state.ts';
import { openMetadata } from '../metadata.ts';
import { flipBit, largestFile } from '../testing/damage.ts';
import { RecoveryNeededError } from './damage.ts';

const gib = 1024 ** 3;
const patience = { timeout: 20_000 };
let root: string;
let basePath: string;
let state: LocalState;
let disk: Disk;
let written: number;

const path = (...names: string[]): string => join(basePath, ...names);
const keyOf = (number: number): Buffer => Buffer.from(`key ${String(number).padStart(6, '0')}`);
const valueOf = (number: number): Buffer => createHash('sha512').update(String(number)).digest();
const copy = (from: string, to: string): Promise<void> => cp(from, to, { recursive: true });
const remove = (target: string): Promise<void> => rm(target, { recursive: true });

async function open(archive: { checkEveryMs?: number } = {}): Promise<void> {
  ({ state } = await openMetadata({
    basePath,
    logger: quietLogger,
    hasUsers: false,
    state: { memory: { writeBufferBytes: 256 * 1024 } },
    archive: { ...archive, measureDisk: async () => disk },
  }));
}

/** Writes rows, ten at a time. */
async function write(rounds: number, to = state): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    const numbers = Array.from({ length: 10 }, () => written++);
    const operations = numbers.map(
      (at) => ({ type: 'put', table: 'parts', key: keyOf(at), value: valueOf(at) }) as const,
    );
    await to.batch({ conditions: [], operations });
  }
}

async function expectRows(count = written): Promise<void> {
  const keys = await Array.fromAsync(state.listKeys('parts', new Uint8Array(0)), (key) =>
    String(Buffer.from(key)),
  );
  expect(keys).toEqual(Array.from({ length: count }, (_, at) => String(keyOf(at))));
}

async function halted(): Promise<string> {
  return String(Buffer.from((await state.get('state', auditHaltedKey)) ?? []));
}

async function newestJournal(): Promise<string> {
  const journals = (await readdir(path('archive.s3d/state'))).filter((name) => name.endsWith('.journal'));
  return path('archive.s3d/state', journals.toSorted().at(-1)!);
}

/** Goes on with the files as `kill -9` would leave them. */
async function crash(): Promise<void> {
  const left = await mkdtemp(join(root, 'crashed-'));
  await copy(basePath, left);
  await state.close();
  basePath = left;
}

/** Writes more than the journal may have before a new base is due. */
async function causeBase(): Promise<void> {
  const bases = async (): Promise<number> =>
    (await readdir(path('archive.s3d/state'))).filter((name) => name.endsWith('.base')).length;
  const before = await bases();
  for (let at = 0; at < 17; at++) await state.set('objects', keyOf(0), Buffer.alloc(1024 * 1024));
  await expect.poll(bases, patience).not.toBe(before);
}

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 's3d-mend-'));
  [basePath, written, disk] = [join(root, 'store'), 0, { freeBytes: 50 * gib, sizeBytes: 100 * gib }];
  // The second start puts the first rows into a table.
  await open();
  await write(10);
  await state.close();
  await open();
  await write(10);
});
afterEach(async () => {
  await state.close();
  await remove(root);
});

const faults: Record<string, () => Promise<void>> = {
  'a bit in the log': () => flipBit(path('state'), /\.log$/),
  'a bit in the last record of the log': () => flipBit(path('state'), /\.log$/, -9),
  'a bit in the MANIFEST': () => flipBit(path('state'), /^MANIFEST/, 0.2),
  'a bit at the end of the MANIFEST': () => flipBit(path('state'), /^MANIFEST/, -3),
  'a bit in CURRENT': () => flipBit(path('state'), /^CURRENT/),
  'a bit in a table': () => flipBit(path('state'), /\.ldb$/),
  'no table': async () => rm(await largestFile(path('state'), /\.ldb$/)),
  'no CURRENT': () => rm(path('state/CURRENT')),
  'a log that is cut short': async () => truncate(await largestFile(path('state'), /\.log$/), 2000),
};
const losses: Record<string, () => Promise<void>> = {
  'no log': async () => rm(await largestFile(path('state'), /\.log$/)),
  'no folder': () => remove(path('state')),
};

describe('a start', () => {
  test.each(Object.entries({ ...faults, ...losses }))('mends %s after a stop', async (_, damage) => {
    await state.close();
    await damage();
    await open();
    await expectRows();
    expect([await halted(), state.archive?.warning]).toEqual(['', undefined]);
  });

  test.each(Object.entries(faults))('mends %s after a crash', async (_, damage) => {
    await crash();
    await damage();
    await open();
    await expectRows();
    expect(await halted()).toBe('');
  });

  test.each(Object.entries(losses))('remembers that %s after a crash may be a loss', async (_, damage) => {
    await crash();
    await damage();
    await mkdir(path('fs/ab'), { recursive: true });
    await writeFile(path('fs/ab', `${'ab'.repeat(32)}-1`), 'newer');
    await open();
    await state.close();
    await open();
    await expectRows();
    expect(await halted()).toMatch(/may be lost; 1 file that the metadata doesn't know is kept/);
    expect(await readFile(path('kept-files.txt'), 'utf8')).toBe(`fs/ab/${'ab'.repeat(32)}-1\n`);
  });

  test.each([true, false])(
    "takes from LevelDB's log what a power cut took from the journal (at once: %s)",
    async (atOnce) => {
      await crash();
      await truncate(await newestJournal(), 3000);
      if (!atOnce) {
        await open();
        await state.close();
      }
      await flipBit(path('state'), /^CURRENT/);
      await open();
      await expectRows();
      expect(await halted()).toBe('');
      expect(
        (await readdir(path('archive.s3d/state'))).filter((name) => name.startsWith('0002')),
      ).toHaveLength(atOnce ? 3 : 0);
    },
  );

  test('keeps only the last two damaged databases', async () => {
    for (let round = 0; round < 3; round++) {
      await state.close();
      await rm(path('state/CURRENT'));
      await open();
    }
    const kept = (await readdir(path('state'))).filter((name) => name.startsWith('set-aside'));
    expect(kept.toSorted()).toEqual(['set-aside-2', 'set-aside-3']);
  });

  test.each(['draft-decided', 'draft-entering'])('finishes a replacement that ended at %s', async (name) => {
    await state.close();
    await copy(path('state'), join(root, name));
    await rename(join(root, name), path('state', name));
    await rm(path('state/CURRENT'));
    await remove(path('archive.s3d'));
    await open();
    await expectRows();
  });

  test('brings an older copy up to date', async () => {
    await state.close();
    await copy(path('state'), join(root, 'older'));
    await open();
    await write(3);
    await state.close();
    await remove(path('state'));
    await rename(join(root, 'older'), path('state'));
    await open();
    await expectRows();
  });

  test('refuses metadata that it has never archived, and changes no row of it', async () => {
    await state.close();
    await remove(path('state'));
    const other = await LocalState.open(path('state'));
    written = 0;
    await write(1, other);
    await other.close();
    await expect(open()).rejects.toThrow(
      /is not the metadata that this store has last served; run 's3d recover'/,
    );
    await remove(path('archive.s3d/state'));
    await open();
    await expectRows(10);
  });

  test('refuses damage without an archive, each time', async () => {
    await state.close();
    await remove(path('archive.s3d'));
    await flipBit(path('state'), /\.log$/);
    for (let round = 0; round < 2; round++)
      await expect(open()).rejects.toThrow(/no archive yet.*'s3d recover'/);
  });
});

describe('without an archive, a start halts deletion and keeps the files', () => {
  const cutLog = async (): Promise<void> => {
    const log = await largestFile(path('state'), /\.log$/);
    await truncate(log, (await stat(log)).size - 10);
  };

  test.each([
    ['a bit in the last record after a crash', crash, faults['a bit in the last record of the log']!],
    [
      'a bit in the last record after a stop',
      () => state.close(),
      faults['a bit in the last record of the log']!,
    ],
    ['a log that is cut short after a stop', () => state.close(), cutLog],
  ])('for %s', async (_, end, damage) => {
    await end();
    await remove(path('archive.s3d'));
    await damage();
    await mkdir(path('fs/ab'), { recursive: true });
    await writeFile(path('fs/ab', `${'ab'.repeat(32)}-1`), 'newer');
    await open();
    await expectRows(written - 10);
    expect(await halted()).toMatch(/last record.*was damaged|lacks writes that it had when it was stopped/);
    expect(await halted()).toContain("1 file that the metadata doesn't know is kept");
    await state.delete('state', auditHaltedKey);
    await crash();
    await open();
    expect(await halted()).toBe('');
  });

  test('but not for a write that a crash has torn', async () => {
    await crash();
    await remove(path('archive.s3d'));
    await cutLog();
    await open();
    expect(await halted()).toBe('');
  });
});

test('a bit in the last record halts deletion if a power cut took that write from the journal', async () => {
  await crash();
  await truncate(await newestJournal(), 3000);
  await flipBit(path('state'), /\.log$/, -9);
  await open();
  expect(await halted()).toContain('was damaged, so the last writes may be lost');
});

test("a late entry of a paused process doesn't take the place of the new owner's", async () => {
  const left = join(root, 'taken-over');
  await copy(basePath, left);
  const journal = await newestJournal();
  const { size } = await stat(journal);
  await state.set('parts', Buffer.from('late'), valueOf(0));
  const late = (await readFile(journal)).subarray(size);
  await state.close();
  basePath = left;
  const old = await newestJournal();
  await open();
  await write(2);
  await appendFile(old, late);
  await state.close();
  await remove(path('state'));
  await open();
  await expectRows();
});

describe('after a release without the archive has written', () => {
  beforeEach(async () => {
    await state.close();
    await copy(path('state'), join(root, 'before'));
    const old = await LocalState.open(path('state'));
    await write(5, old);
    await old.close();
    await mkdir(path('fs'));
    await writeFile(path('fs/run'), '1\n');
  });

  test('the archive is not replayed', async () => {
    await rm(path('state/CURRENT'));
    await expect(open()).rejects.toThrow(RecoveryNeededError);
  });

  test('the archive begins again, and notices a copy from before', async () => {
    await open();
    await state.close();
    await remove(path('state'));
    await rename(join(root, 'before'), path('state'));
    await open();
    await expectRows();
  });
});

describe('while it runs', () => {
  test.each([/\.rows$/, /\.base$/, /\.journal$/, /^head$/])(
    'a bit in the archive %s is mended',
    async (name) => {
      await state.close();
      await flipBit(path('archive.s3d/state'), name);
      await open({ checkEveryMs: 50 });
      await expect
        .poll(() => readdir(path('archive.s3d/state')), patience)
        .toContainEqual(expect.stringMatching(/^0002.*base$/));
      await state.close();
      await remove(path('state'));
      await open();
      await expectRows();
    },
  );

  test('an archive that cannot be checked is no reason for confidence', async () => {
    await state.close();
    await open({ checkEveryMs: 50 });
    const unreadable = vi.spyOn(ArchiveFolder.prototype, 'isIntact').mockRejectedValue(new Error('EMFILE'));
    onTestFinished(() => unreadable.mockRestore());
    await expect.poll(() => state.archive?.warning, patience).toMatch(/could not be checked: EMFILE/);
  });

  test('a bit in a table is found and mended', async () => {
    await state.close();
    await open({ checkEveryMs: 50 });
    await flipBit(path('state'), /\.ldb$/);
    await expect.poll(() => readdir(path('state')), patience).toContain('set-aside-1');
    await expect.poll(() => state.failure, patience).toBeUndefined();
    await write(1);
    await expectRows();
    expect(await state.isChecked()).toBe(true);
  });

  test('damage that a read finds is remembered if it cannot be mended', async () => {
    await state.close();
    disk = { ...disk, freeBytes: 0 };
    await remove(path('archive.s3d'));
    await open();
    await flipBit(path('state'), /\.ldb$/);
    await expect(expectRows()).rejects.toThrow('the metadata is damaged');
    await expect.poll(() => state.failure, patience).toBeInstanceOf(RecoveryNeededError);
    expect(await state.isChecked()).toBe(false);
    await state.close();
    await expect(open()).rejects.toThrow('was found damaged');
  });

  test('the archive yields to a full disk, is not replayed then, and comes back', async () => {
    disk = { ...disk, freeBytes: 1000 };
    await write(1);
    await expect.poll(() => state.archive?.warning, patience).toMatch(/is not archived.*too full/);
    await write(1);
    await state.close();
    await rename(path('state'), join(root, 'away'));
    await expect(open()).rejects.toThrow('its archive may be outdated');
    await remove(path('state'));
    await rename(join(root, 'away'), path('state'));
    await open({ checkEveryMs: 50 });
    disk = { ...disk, freeBytes: gib };
    await expect.poll(() => state.archive?.warning, patience).toBeUndefined();
    await state.close();
    await remove(path('state'));
    await open();
    await expectRows();
  });

  test('an outdated archive is deleted only if that makes room', async () => {
    await state.set('objects', keyOf(0), Buffer.alloc(1024 * 1024));
    await state.close();
    await (await LocalState.open(path('state'))).close();
    await rm(path('archive.s3d/state/head'));
    const files = await readdir(path('archive.s3d/state'));
    disk = { ...disk, freeBytes: 0 };
    await open();
    await state.close();
    expect(await readdir(path('archive.s3d/state'))).toEqual(files);
    disk = { ...disk, freeBytes: reserveOf(disk) };
    await open();
    expect(await readdir(path('archive.s3d/state'))).not.toContain(files[0]);
  });

  test('older files go when space is scarce, and the rest is enough', async () => {
    await state.close();
    await open({ checkEveryMs: 50 });
    await causeBase();
    disk = { ...disk, freeBytes: 400 * 1024 ** 2 };
    const first = async (): Promise<unknown> =>
      unlessMissing(stat(path('archive.s3d/state/0001-000000000000.journal')));
    await expect.poll(first, patience).toBeUndefined();
    await write(1);
    await crash();
    await rm(path('state/CURRENT'));
    await open();
    await expectRows();
  });

  test.each([
    ['archive.s3d/state', 'state'],
    ['state', 'archive.s3d/state'],
  ])('a copy that lists %s first and reads later has all earlier writes', async (...folders) => {
    await state.close();
    await open({ checkEveryMs: 50 });
    await write(5);
    const [before, target] = [written, join(root, 'copy')];
    for (const folder of folders) {
      const names = await readdir(path(folder));
      await write(5);
      await causeBase();
      await mkdir(join(target, folder), { recursive: true });
      for (const name of names) await unlessMissing(cp(path(folder, name), join(target, folder, name)));
    }
    await state.close();
    basePath = target;
    await open();
    for (let at = 0; at < before; at++) expect(await state.exists('parts', keyOf(at))).toBe(true);
  });
});

test.skipIf(process.platform !== 'linux')(
  'a start syncs the journal of a killed process, so that a power cut leaves no gap',
  async () => {
    await crash();
    const journal = await newestJournal();
    await using sample = await openFile(journal);
    const synced: string[] = [];
    const spy = vi.spyOn(Object.getPrototypeOf(sample) as FileHandle, 'datasync');
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(async function (this: FileHandle) {
      synced.push(readlinkSync(`/proc/self/fd/${this.fd}`));
    });
    await open();
    expect(synced.find((name) => name.endsWith('.journal'))).toBe(journal);
  },
);
