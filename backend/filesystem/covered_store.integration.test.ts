/** The server ends soon after a mount over its folder. Until then, it must leave the store on that disk alone. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { cp, mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { once } from '../engine/testing/encrypted_objects.ts';
import { ArchiveFolder } from './archive/archive_folder.ts';
import { JournalWriter } from './archive/journal.ts';
import { FileDataStore } from './file_data_store.ts';

vi.mock('../../base/files/exit_now.ts', () => ({
  exitNow: (): never => {
    throw new Error('the process has ended');
  },
}));

let root: string;
let base: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 's3d-covered-'));
  await mkdir((base = join(root, 'store')));
});
afterEach(() => rm(root, { recursive: true }));

const files = () => String(execFileSync('find', [base, '-type', 'f', '-printf', '%P %s %T@\n']));

/** Puts a copy in the place of the store, so that all names fit. Returns its files. */
async function cover(): Promise<string> {
  await rename(base, join(root, 'covered'));
  await cp(join(root, 'covered'), base, { recursive: true });
  return files();
}

describe.skipIf(process.platform !== 'linux')('once another store has taken the place of its own', () => {
  test('no content is stored, removed or marked', async () => {
    const data = await FileDataStore.open(join(base, 'fs'));
    const write = (bytes: number) => data.write(randomBytes(32), once(randomBytes(bytes)), {});
    const { locator } = await write(10);
    const before = await cover();
    for (const call of [() => write(10), () => write(3e6), () => data.remove(locator), () => data.mark()])
      await expect(call()).rejects.toThrow('another folder has taken the place');
    expect(files()).toBe(before);
  });

  test('the archive changes no file', async () => {
    const folder = new ArchiveFolder(join(base, 'archive.s3d', 'state'), base);
    const position = { history: '00'.repeat(8), index: 1, term: 1, timeMs: 0 };
    const head = { chain: 1, run: 1, position, isClosed: false };
    await folder.prepare();
    await folder.writeHead(head);
    const before = await cover();
    for (const call of [
      () => folder.removeHead(),
      () => folder.writeHead(head),
      () => folder.writeBase((async function* () {})(), { chain: 1, position, admit: undefined }),
      () => new JournalWriter(folder, 1).append({ position, operations: [] }),
    ])
      await expect(call()).rejects.toThrow('the process has ended');
    expect(files()).toBe(before);
  });
});
